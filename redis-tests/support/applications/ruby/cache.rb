# The cache of Rails: ruby cache.rb, with PORTS as jobs.rb has it. Says "middle" when it is half
# through, and waits for a line.
require "active_support"
require "active_support/core_ext/numeric/time"
require "redis"

places = ENV.fetch("PORTS").split.map { |port| {host: "127.0.0.1", port: port.to_i} }
server = places.one? ? places.first : {url: "redis://mymaster", sentinels: places, role: :master}
# A cache answers nothing when its server is away; here that is no answer.
$problem = nil
CACHE = ActiveSupport::Cache::RedisCacheStore.new(
  **server, namespace: "shop", error_handler: ->(exception:, **) { $problem = exception }
)
PATIENCE_S = 60
USERS = 200

def ask
  finish = Time.now + PATIENCE_S
  loop do
    $problem = nil
    value = yield CACHE
    return value unless $problem
    abort "not within #{PATIENCE_S} s: #{$problem}" if Time.now > finish
    sleep 0.01
  end
end

def check(what, wanted, &question)
  found = ask(&question)
  abort "#{what}: #{found.inspect}, not #{wanted.inspect}" if found != wanted
end

page = {title: "café", parts: [1, 2.5, nil], text: "x" * 200_000}
ask { |cache| cache.write("page", page, expires_in: 10.minutes) }
USERS.times { |number| ask { |cache| cache.write("user/#{number}", number) } }
check("a value that is computed once", 1) { |cache| cache.fetch("once") { 1 } }
check("the same again", 1) { |cache| cache.fetch("once") { 2 } }

$stdout.puts "middle"
$stdout.flush
$stdin.gets
check("a page", page) { |cache| cache.read("page") }
check("several values", {"user/7" => 7, "user/8" => 8}) do |cache|
  cache.read_multi("user/7", "user/8", "nobody")
end
ask { |cache| cache.write("visits", 5, raw: true) }
check("a counter", "5") { |cache| cache.read("visits", raw: true) }
check("one more", 6) { |cache| cache.increment("visits") }
ask { |cache| cache.delete_matched("user/1*") }
left = (0...USERS).count { |number| ask { |cache| cache.exist?("user/#{number}") } }
abort "#{left} users are left" if left != (0...USERS).count { |number| !number.to_s.start_with?("1") }
ask(&:clear)
check("nothing", nil) { |cache| cache.read("page") }
