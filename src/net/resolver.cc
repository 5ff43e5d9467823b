#include "net/resolver.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <pthread.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <utility>

#include "base/assert.h"
#include "base/units.h"

namespace quoris::net {

namespace {

// Further addresses of a name are ignored.
constexpr size_t kAddressesMax = 8;

constexpr size_t kLookupStackBytes = size_t{1} << 20;

void set_port(RemoteAddress& address, uint16_t port) {
  if (address.storage.ss_family == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(&address.storage)->sin6_port = htons(port);
  } else {
    reinterpret_cast<sockaddr_in*>(&address.storage)->sin_port = htons(port);
  }
}

// Not std::thread: it frees its state on the new thread, and used_memory counts per thread.
bool start_detached_thread(void* (*run)(void*), void* argument) {
  pthread_attr_t attributes;
  if (pthread_attr_init(&attributes) != 0) return false;
  pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
  pthread_attr_setstacksize(&attributes, kLookupStackBytes);
  pthread_t thread{};
  const int status = pthread_create(&thread, &attributes, run, argument);
  pthread_attr_destroy(&attributes);
  return status == 0;
}

}  // namespace

struct Resolver::Mailbox {
  std::mutex mutex;
  std::condition_variable thread_started;
  uv_async_t* wakeup = nullptr;  // null once the resolver is gone
};

// The resolver owns a lookup. If the resolver is destroyed first, the lookup's thread takes over.
struct Resolver::Lookup {
  std::shared_ptr<Mailbox> mailbox;
  decltype(&::getaddrinfo) get_addresses = nullptr;
  std::string host;
  uint64_t started_ns = 0;
  bool has_thread_started = false;  // guarded by the mailbox's mutex
  // The thread writes the result, and then sets is_done under the mailbox's mutex.
  int status = EAI_AGAIN;
  std::array<RemoteAddress, kAddressesMax> addresses{};
  size_t address_count = 0;
  bool is_done = false;

  [[nodiscard]] Result<std::vector<RemoteAddress>> result(uint16_t port) const {
    if (status != 0) {
      return Error{Errc::not_found,
                   fmt::format("cannot look up {}: {}", host, gai_strerror(status))};
    }
    std::vector<RemoteAddress> found(addresses.data(), addresses.data() + address_count);
    for (RemoteAddress& address : found) set_port(address, port);
    return found;
  }
};

Resolver::Resolver(EventLoop& loop, const ResolverOptions& options)
    : loop_(loop),
      options_(options),
      wakeup_(make_uv_handle<uv_async_t>()),
      mailbox_(std::make_shared<Mailbox>()) {
  // This cannot fail: all async handles of a loop share the descriptor that the loop opened.
  const int status = uv_async_init(loop_.raw(), wakeup_.get(), [](uv_async_t* wakeup) {
    static_cast<Resolver*>(wakeup->data)->shared_from_this()->collect();
  });
  QUORIS_ASSERT(status == 0);
  wakeup_->data = this;
  uv_unref(as_handle(wakeup_.get()));
  mailbox_->wakeup = wakeup_.get();
}

Resolver::~Resolver() {
  std::unique_lock lock(mailbox_->mutex);
  // The process may exit next. A thread that is still starting then holds memory on a stack that
  // the leak checker doesn't know yet. This never waits for a lookup itself.
  for (const std::unique_ptr<Lookup>& lookup : lookups_) {
    mailbox_->thread_started.wait(lock,
                                  [&] { return lookup->has_thread_started || lookup->is_done; });
  }
  mailbox_->wakeup = nullptr;
  for (std::unique_ptr<Lookup>& lookup : lookups_) {
    // NOLINTNEXTLINE(bugprone-unused-return-value): run_lookup() deletes it
    if (!lookup->is_done) static_cast<void>(lookup.release());
  }
}

Resolver::RequestId Resolver::resolve(const HostPort& target, Done done) {
  const RequestId id{++last_id_};
  requests_.emplace(id, Request{.target = target, .done = std::move(done)});
  // Only requests keep the loop alive; abandoned lookups do not.
  uv_ref(as_handle(wakeup_.get()));
  if (may_start(target.host)) start(target.host);
  return id;
}

void Resolver::cancel(RequestId id) {
  requests_.erase(id);
  if (requests_.empty()) uv_unref(as_handle(wakeup_.get()));
}

size_t Resolver::count_lookups(const std::string& host) const {
  return static_cast<size_t>(std::ranges::count(lookups_, host, &Lookup::host));
}

bool Resolver::may_start(const std::string& host) const {
  const size_t running = count_lookups(host);
  if (running == 0) return lookups_.size() < options_.lookups_max;
  if (running >= options_.lookups_per_name_max) return false;
  if (lookups_.size() >= options_.lookups_max / 2) return false;
  const uint64_t now_ns = uv_hrtime();
  return std::ranges::none_of(lookups_, [&](const std::unique_ptr<Lookup>& lookup) {
    return lookup->host == host && now_ns - lookup->started_ns < options_.retry_after_ms * kNsPerMs;
  });
}

void Resolver::start(const std::string& host) {
  QUORIS_ASSERT(lookups_.size() < options_.lookups_max);
  Lookup& lookup = *lookups_.emplace_back(std::make_unique<Lookup>());
  lookup.mailbox = mailbox_;
  lookup.get_addresses = options_.get_addresses;
  lookup.host = host;
  lookup.started_ns = uv_hrtime();
  if (start_detached_thread(&run_lookup, &lookup)) return;
  lookup.is_done = true;
  uv_async_send(wakeup_.get());
}

void* Resolver::run_lookup(void* argument) {
  auto* const lookup = static_cast<Lookup*>(argument);
  const std::shared_ptr<Mailbox> mailbox = lookup->mailbox;
  {
    const std::scoped_lock lock(mailbox->mutex);
    lookup->has_thread_started = true;
  }
  mailbox->thread_started.notify_one();
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  lookup->status = lookup->get_addresses(lookup->host.c_str(), nullptr, &hints, &list);
  if (lookup->status == 0) {
    for (const addrinfo* at = list; at != nullptr; at = at->ai_next) {
      if (lookup->address_count == kAddressesMax) break;
      RemoteAddress& address = lookup->addresses[lookup->address_count++];
      address.length = at->ai_addrlen;
      std::memcpy(&address.storage, at->ai_addr, at->ai_addrlen);
    }
    freeaddrinfo(list);
  }
  const std::scoped_lock lock(mailbox->mutex);
  if (mailbox->wakeup == nullptr) {
    delete lookup;
  } else {
    lookup->is_done = true;
    uv_async_send(mailbox->wakeup);
  }
  return nullptr;
}

void Resolver::collect() {
  std::vector<std::unique_ptr<Lookup>> finished;
  {
    const std::scoped_lock lock(mailbox_->mutex);
    for (std::unique_ptr<Lookup>& lookup : lookups_) {
      if (lookup->is_done) finished.push_back(std::move(lookup));
    }
  }
  std::erase(lookups_, nullptr);
  for (const std::unique_ptr<Lookup>& lookup : finished) deliver(*lookup);
  for (const auto& [id, request] : requests_) {
    if (lookups_.size() >= options_.lookups_max) break;
    if (count_lookups(request.target.host) == 0) start(request.target.host);
  }
  loop_.request_turn();
}

void Resolver::deliver(const Lookup& lookup) {
  const auto is_newer = [&](const std::unique_ptr<Lookup>& other) {
    return other->host == lookup.host && other->started_ns > lookup.started_ns;
  };
  // A newer lookup of the same name may still succeed.
  if (lookup.status != 0 && std::ranges::any_of(lookups_, is_newer)) return;
  // Callbacks may add and cancel requests.
  std::vector<RequestId> ids;
  for (const auto& [id, request] : requests_) {
    if (request.target.host == lookup.host) ids.push_back(id);
  }
  for (const RequestId id : ids) {
    const auto found = requests_.find(id);
    if (found == requests_.end()) continue;
    const Request request = std::move(found->second);
    cancel(id);
    request.done(lookup.result(request.target.port));
  }
}

}  // namespace quoris::net
