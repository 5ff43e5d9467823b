# redis-rb writes at the master and reads at a replica, before and after the master is killed:
# ruby sentinel_replicas.rb <sentinel port> ...
require "redis"

def connect(role)
  sentinels = ARGV.map { |port| {host: "127.0.0.1", port: port.to_i} }
  Redis.new(url: "redis://mymaster", sentinels: sentinels, role: role)
end

def with_retries(left = 300)
  yield
rescue Redis::BaseError
  raise if (left -= 1).zero?
  sleep 0.1
  retry
end

def check(master, readers, value)
  with_retries { master.set("key", value) }
  readers << connect(:slave)
  readers.each { |reader| raise "a stale read" if with_retries { reader.get("key") } != value }
  roles = [master, readers.last].map { |client| client.call("ROLE").first }
  raise "wrong roles: #{roles}" if roles != %w[master slave]
end

master = connect(:master)
readers = []
check(master, readers, "before")
puts "middle"
$stdout.flush
$stdin.gets
check(master, readers, "after")
