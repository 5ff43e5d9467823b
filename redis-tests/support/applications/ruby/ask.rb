# An application that gives Sidekiq work and looks at the results: ruby ask.rb <a path for Hold>.
# Says "middle" when the worker is in the middle of a job, and waits for a line.
require_relative "jobs"
require "sidekiq/api"

JOBS = 50
PATIENCE_S = 60
CLIENT_ERROR = defined?(Redis::BaseError) ? Redis::BaseError : RedisClient::Error # Sidekiq 6 or 7

# What was not done because the server was away is done again.
def wait_for(what)
  finish = Time.now + PATIENCE_S
  begin
    value = yield
    return value if value
    problem = nil
  rescue CLIENT_ERROR => error
    problem = error
  end while Time.now < finish && sleep(0.01)
  abort "not within #{PATIENCE_S} s: #{what} #{problem}"
end

gate = ARGV.fetch(0)
Hold.perform_async(gate)
Moody.perform_async
Square.perform_in(3, 1000)
JOBS.times { |number| Square.perform_async(number) }
wait_for("the worker has begun") { File.exist?("#{gate}.begun") }

$stdout.puts "middle"
$stdout.flush
$stdin.gets
wait_for("a job is queued") { Square.perform_async(JOBS) }
File.write(gate, "")

retries = Sidekiq::RetrySet.new
wait_for("a job has failed") { retries.size == 1 }
retries.retry_all

wanted = {"1000" => "1000000", "moody" => "at last", "hold" => "held"}
(0..JOBS).each { |number| wanted[number.to_s] = (number**2).to_s }
wait_for("all jobs are finished") { Sidekiq.redis { |redis| redis.hlen("results") } == wanted.size }
results = Sidekiq.redis { |redis| redis.hgetall("results") }
abort "other results: #{results}" if results != wanted
wait_for("nothing is left") do
  Sidekiq::Queue.new.size + retries.size + Sidekiq::ScheduledSet.new.size == 0
end
