// Resolver: looks up host names without blocking the event loop.
//
// getaddrinfo() can hang for half a minute and cannot be cancelled, so each lookup runs on a
// detached thread of its own. A lookup that hangs therefore delays neither other names, nor libuv's
// thread pool (which runs the disk jobs), nor the exit of the process.
//
// Limits: requests for the same name share a lookup. At most `lookups_max` lookups run at a time;
// further names wait for a free one. Invariant: a callback is never called from within resolve().
#pragma once

#include <netdb.h>
#include <sys/socket.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "base/result.h"
#include "net/event_loop.h"
#include "net/uv_handle.h"

namespace quoris::net {

struct RemoteAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
};

struct ResolverOptions {
  // Half of these are reserved for names that have no running lookup, so that retries of hanging
  // names cannot starve other names. Each lookup costs one thread.
  size_t lookups_max = 128;
  // A request starts another lookup if the name's latest one has hung for this long. Shorter: a
  // name that resolves again is noticed sooner. Longer: fewer threads hang.
  uint64_t retry_after_ms = 2'000;
  // Times retry_after_ms, this covers libc's default worst case of 30 s.
  size_t lookups_per_name_max = 16;
  // Tests replace it. Called on the lookup's thread.
  decltype(&::getaddrinfo) get_addresses = &::getaddrinfo;
};

// Held by shared_ptr, because a callback may drop the last owner.
class Resolver : public std::enable_shared_from_this<Resolver> {
 public:
  enum class RequestId : uint64_t {};
  using Done = std::function<void(Result<std::vector<RemoteAddress>>)>;

  // REQUIRES: `loop` outlives this.
  Resolver(EventLoop& loop, const ResolverOptions& options);
  // Abandons the running lookups without waiting for them.
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // Calls `done` once, unless the request is cancelled. Errors: not_found.
  [[nodiscard]] RequestId resolve(const HostPort& target, Done done);

  // Does nothing if the request is unknown or finished.
  void cancel(RequestId id);

 private:
  struct Mailbox;
  struct Lookup;

  struct Request {
    HostPort target;
    Done done;
  };

  static void* run_lookup(void* argument);

  [[nodiscard]] size_t count_lookups(const std::string& host) const;
  [[nodiscard]] bool may_start(const std::string& host) const;
  void start(const std::string& host);
  void collect();
  void deliver(const Lookup& lookup);

  EventLoop& loop_;
  ResolverOptions options_;
  UvPtr<uv_async_t> wakeup_;
  std::shared_ptr<Mailbox> mailbox_;              // shared with threads that may outlive this
  std::vector<std::unique_ptr<Lookup>> lookups_;  // oldest first
  std::map<RequestId, Request> requests_;
  uint64_t last_id_ = 0;
};

}  // namespace quoris::net
