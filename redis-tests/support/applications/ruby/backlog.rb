# Sidekiq with a large backlog, for test_cluster_values.py: the worker's job, and the producer.
# Usage: ruby backlog.rb QUEUE FIRST LAST BYTES
require "sidekiq"

class PaddedJob
  include Sidekiq::Job

  def perform(number, _padding)
    File.write(ENV.fetch("RUNS"), "#{number}\n", mode: "a")
  end
end

unless Sidekiq.server?
  queue = ARGV.shift
  first, last, bytes = ARGV.map(&:to_i)
  (first..last).each { |number| PaddedJob.set(queue: queue).perform_async(number, "x" * bytes) }
end
