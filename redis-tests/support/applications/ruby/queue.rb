# The application of queue_load.py with redis-rb:
# ruby queue.rb <name> sentinel|direct|recipe|slow <host:port> ...
require "redis"

PACE_S = 0.02
RETRY_S = 0.01

name, mode, *addresses = ARGV
places = addresses.map { |each| each.split(":") }.map { |host, port| {host:, port: port.to_i} }
options = mode == "direct" ? places.first : {name: "mymaster", sentinels: places}
connect = -> { mode == "recipe" ? follow_recipe : Redis.new(**options) }
keys = ["#{name}:writes", "#{name}:jobs"]
$stdout.sync = true

def follow_recipe
  eval(ENV.fetch("RECIPE"))
end

def until_done
  yield
rescue Redis::BaseError, RedisClient::Error => error
  $stdout.write("error #{error.message}\n")
  sleep RETRY_S
  retry
end

def report_timeout
  yield
rescue Redis::TimeoutError, RedisClient::TimeoutError => error
  puts error.message
end

def make_slow_calls(redis, name, slow_s)
  report_timeout { redis.call("BLPOP", "#{name}:none", slow_s) }
  report_timeout do
    redis.pipelined do |batch|
      batch.incr("#{name}:count")
      batch.call("WAIT", 9, slow_s * 1000)
    end
  end
end

if mode == "slow"
  make_slow_calls(follow_recipe, name, ENV.fetch("SLOW_S").to_i)
  exit
end

if mode == "recipe"
  Thread.new do
    redis = connect.call
    $stdout.write("woken #{until_done { redis.blpop("#{name}:rare", timeout: 0) }.last}\n")
  end
end

producer = Thread.new do
  redis = connect.call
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

redis = connect.call
while (job = until_done { redis.blpop(keys.last, timeout: 1) }) || producer.alive?
  $stdout.write("popped #{job.last}\n") if job
end
producer.join
