// Convergence: WAITCONVERGED in a cluster: all copies are in line, and have what their primaries
// had when the command came.
//
// Each primary is asked by a read at level ALL: that is answered once every copy has all before it.
// With it comes whether the copies are in line. Where they aren't, one partition is asked again and
// again, and the others once that one is well. The connection's next command waits, and no other
// client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "server/connection/replies.h"

namespace quoris::server {

class Connections;
class Router;
class Runtime;
class SharedData;

class Convergence {
 public:
  Convergence(Runtime& runtime, Connections& connections, SharedData& shared, Router& router)
      : runtime_(runtime), connections_(connections), shared_(shared), router_(router) {}

  // Answers 1 once it is so, or 0 when the time is up. 0 ms: never. An error if a primary can't
  // tell.
  void wait(Session& session, int64_t timeout_ms);

 private:
  struct Waiter {
    SlotId slot;
    std::vector<PartitionIndex> left;  // not known to have converged
    bool is_answered = false;
  };

  using Shared = std::shared_ptr<Waiter>;

  // Asks so many of those that are left.
  void ask(const Shared& waiter, size_t count);
  void answer(Waiter& waiter, std::string_view reply);

  Runtime& runtime_;
  Connections& connections_;
  SharedData& shared_;
  Router& router_;
};

}  // namespace quoris::server
