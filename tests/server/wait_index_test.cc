// The queue of a key's blocked clients, compared with a std::map.
#include "server/exec/wait_index.h"

#include <catch2/catch.hpp>
#include <map>
#include <vector>

#include "base/hash.h"

namespace quoris::server {

TEST_CASE("wait queue: waiters stay in ticket order, wherever they join and leave", "[server]") {
  WaitQueue queue;
  std::map<uint64_t, SessionId> model;
  for (uint64_t step = 1; step <= 5'000; ++step) {
    const uint64_t ticket = 1 + step / 20 + mix_bits(step) % 40;
    const bool is_draining = step % 500 > 300;
    if (!model.empty() && (is_draining || step % 3 == 0)) {
      auto leaving = model.lower_bound(ticket);
      if (leaving == model.end()) leaving = model.begin();
      queue.remove(leaving->first);
      model.erase(leaving);
    } else {
      const bool is_new = model.emplace(ticket, SessionId{step}).second;
      REQUIRE(queue.add({ticket, SessionId{step}}) == is_new);
    }
    REQUIRE(queue.empty() == model.empty());
    const auto behind = model.upper_bound(ticket);
    REQUIRE(queue.next(ticket).value_or(KeyWaiter()).ticket ==
            (behind == model.end() ? 0 : behind->first));
    std::vector<SessionId> sessions;
    queue.for_each([&](SessionId session) { sessions.push_back(session); });
    REQUIRE(
        std::ranges::equal(sessions, model, {}, {}, [](const auto& one) { return one.second; }));
  }
}

}  // namespace quoris::server
