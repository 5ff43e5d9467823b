#include "net/resolver.h"

#include <atomic>
#include <catch2/catch.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "net/socket_address.h"
#include "tests/net/edge_fixture.h"

namespace quoris::net::resolver_test {
namespace {

using testing::pump;
using testing::pump_until;

std::atomic<bool> is_dns_down = false;  // for lookups that start now
std::atomic<bool> is_released = false;  // hanging lookups fail
std::atomic<int> hanging = 0;

// Names that start with "slow" hang while DNS is down. All others resolve to the loopback address.
int fake_getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                     addrinfo** found) {
  if (!is_dns_down || !std::string_view(name).starts_with("slow")) {
    return ::getaddrinfo("127.0.0.1", service, hints, found);
  }
  ++hanging;
  is_released.wait(false);
  --hanging;
  return EAI_AGAIN;
}

class Fixture {
 public:
  explicit Fixture(ResolverOptions options = {}) {
    is_dns_down = true;
    is_released = false;
    options.get_addresses = &fake_getaddrinfo;
    resolver = std::make_shared<Resolver>(*edge.loop, options);
  }

  ~Fixture() {
    release();
    while (hanging > 0) pump(*edge.loop);
  }

  Fixture(const Fixture&) = delete;
  Fixture& operator=(const Fixture&) = delete;

  Resolver::RequestId resolve(const std::string& host, uint16_t port = 80) {
    return resolver->resolve({host, port}, [this](Result<std::vector<RemoteAddress>> found) {
      results.push_back(found ? SocketAddress::from(found->front().get()).text()
                              : found.error().message);
    });
  }

  void wait_for_results(size_t count) {
    pump_until(*edge.loop, [&] { return results.size() == count; });
  }

  void wait_for_hanging(int count) {
    pump_until(*edge.loop, [&] { return hanging == count; });
  }

  static void release() {
    is_released = true;
    is_released.notify_all();
  }

  testing::Edge edge;
  std::shared_ptr<Resolver> resolver;
  std::vector<std::string> results;
};

}  // namespace

TEST_CASE("resolver: hanging names delay no other name, and requests share a lookup", "[net]") {
  Fixture fixture({.retry_after_ms = 3'600'000});
  for (int i = 0; i < 100; ++i) fixture.resolve("slow" + std::to_string(i % 10));
  fixture.wait_for_hanging(10);
  fixture.resolve("fast", 7001);
  fixture.wait_for_results(1);
  CHECK(fixture.results[0] == "127.0.0.1:7001");
  CHECK(hanging == 10);
  Fixture::release();
  fixture.wait_for_results(101);
  CHECK(fixture.results.back().starts_with("cannot look up slow"));
}

TEST_CASE("resolver: names beyond the limit wait for a free lookup", "[net]") {
  Fixture fixture({.lookups_max = 2});
  for (const char* host : {"slow1", "slow2"}) fixture.resolver->cancel(fixture.resolve(host));
  fixture.resolve("fast");
  fixture.wait_for_hanging(2);
  pump(*fixture.edge.loop);
  CHECK(fixture.results.empty());
  Fixture::release();
  fixture.wait_for_results(1);
  CHECK(fixture.results[0] == "127.0.0.1:80");
}

TEST_CASE("resolver: retries of hanging names leave room for other names", "[net]") {
  Fixture fixture({.lookups_max = 8, .retry_after_ms = 0, .lookups_per_name_max = 3});
  for (int i = 0; i < 20; ++i) fixture.resolve("slow1");
  fixture.wait_for_hanging(3);
  for (int i = 0; i < 20; ++i) fixture.resolve("slow2");
  fixture.resolve("fast");
  fixture.wait_for_results(1);
  fixture.wait_for_hanging(4);
}

TEST_CASE("resolver: a name that resolves again does not wait for its hanging lookup", "[net]") {
  Fixture fixture({.retry_after_ms = 0});
  fixture.resolve("slow", 1);
  fixture.wait_for_hanging(1);
  is_dns_down = false;
  fixture.resolve("slow", 2);
  fixture.wait_for_results(2);
  CHECK(fixture.results == std::vector<std::string>{"127.0.0.1:1", "127.0.0.1:2"});
}

TEST_CASE("resolver: the loop ends while a lookup hangs", "[net]") {
  Fixture fixture;
  auto loop = EventLoop::open();
  REQUIRE(loop);
  auto resolver =
      std::make_shared<Resolver>(**loop, ResolverOptions{.get_addresses = &fake_getaddrinfo});
  const auto id = resolver->resolve({"slow", 1}, [](const auto& /*found*/) { FAIL("cancelled"); });
  fixture.wait_for_hanging(1);
  resolver->cancel(id);
  (*loop)->run();
  resolver.reset();
  loop->reset();
  CHECK(hanging == 1);
}

}  // namespace quoris::net::resolver_test
