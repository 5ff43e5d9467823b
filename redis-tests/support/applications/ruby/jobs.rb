# Sidekiq's jobs and where their server is, for its worker and for ask.rb. PORTS: one of a node
# alone, or those of a cluster's nodes, found by way of Sentinel.
require "sidekiq"

places = ENV.fetch("PORTS").split.map { |port| {host: "127.0.0.1", port: port.to_i} }
server = places.one? ? places.first : {url: "redis://mymaster", sentinels: places, role: :master}

Sidekiq.configure_client { |config| config.redis = server }
Sidekiq.configure_server do |config|
  config.redis = server
  options = config.respond_to?(:options) ? config.options : config # Sidekiq 6 or 7
  options[:poll_interval_average] = 0.5 # seconds between looks at what is due
end

def keep(name, result)
  Sidekiq.redis { |redis| redis.hset("results", name, result) }
end

class Square
  include Sidekiq::Job

  def perform(number)
    keep(number, number**2)
  end
end

class Moody
  include Sidekiq::Job

  def perform
    raise "not yet" if Sidekiq.redis { |redis| redis.incr("tries") } == 1
    keep("moody", "at last")
  end
end

# Goes on until the file is there; before that it says that it has begun.
class Hold
  include Sidekiq::Job

  def perform(path)
    File.write("#{path}.begun", "")
    sleep 0.01 until File.exist?(path)
    keep("hold", "held")
  end
end
