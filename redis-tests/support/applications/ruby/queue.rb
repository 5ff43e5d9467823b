# The application of queue_load.py with redis-rb:
# ruby queue.rb <name> sentinel|direct <host:port> ...
require "redis"

PACE_S = 0.02
RETRY_S = 0.01

name, mode, *addresses = ARGV
places = addresses.map { |each| each.split(":") }.map { |host, port| {host:, port: port.to_i} }
options = mode == "direct" ? places.first : {name: "mymaster", sentinels: places}
keys = ["#{name}:writes", "#{name}:jobs"]
$stdout.sync = true

def until_done
  yield
rescue Redis::BaseError, RedisClient::Error => error
  $stdout.write("error #{error.message}\n")
  sleep RETRY_S
  retry
end

producer = Thread.new do
  redis = Redis.new(**options)
  (0..).each do |number|
    break if IO.select([$stdin], nil, nil, PACE_S)
    push_both = proc { |batch| keys.each { |key| batch.rpush(key, number) } }
    case number % 3
    when 0 then keys.each { |key| until_done { redis.rpush(key, number) } }
    when 1 then until_done { redis.pipelined(&push_both) }
    else until_done { redis.multi(&push_both) }
    end
    $stdout.write("pushed #{number}\n")
  end
end

redis = Redis.new(**options)
while (job = until_done { redis.blpop(keys.last, timeout: 1) }) || producer.alive?
  $stdout.write("popped #{job.last}\n") if job
end
producer.join
