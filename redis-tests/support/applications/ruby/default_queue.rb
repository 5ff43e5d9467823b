# Sidekiq with its default settings, for job_applications.py: the worker's job, and the producer.
require "sidekiq"
require "sidekiq/api"

class RecordRun
  include Sidekiq::Job

  def perform(number)
    File.write(ENV.fetch("RUNS"), "#{number}\n", mode: "a")
  end
end

unless Sidekiq.server?
  $stdout.sync = true
  $stdin.each_line do |line|
    RecordRun.perform_async(line.to_i)
    puts line
  end
  sleep 0.02 until Sidekiq::Queue.new.size + Sidekiq::RetrySet.new.size == 0
end
