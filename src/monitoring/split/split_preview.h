// SplitPreview: the part of CLUSTER PLAN SPLIT that concerns traffic and key groups.
//
// The client's node asks all nodes three times: to begin sampling, for their samples, and for the
// largest of the groups that it then proposes. A node that misses a query is reported as silent.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "server/exec/node_context.h"

namespace quoris::member {
struct Notification;
}

namespace quoris::server {

class Fields;
struct NodeView;

class SplitPreview {
 public:
  static constexpr int64_t kSecondsDefault = 2;
  static constexpr int64_t kSecondsMax = 600;
  // Each holds the samples of all nodes.
  static constexpr size_t kRunsMax = 4;

  using WritePlan = std::function<void(Fields&)>;

  explicit SplitPreview(NodeView& node) : node_(node) {}

  // Returns true if the client may run HOTKEYS and read all keys: the reply shows key names.
  [[nodiscard]] static bool is_permitted(ContextOf<NodeView> context);

  // Blocks the client, and then replies with the fields of `write_plan` and its own.
  // REQUIRES: may_await_members().
  void start(ContextOf<NodeView> context, int64_t seconds, WritePlan write_plan);

  // Answers a query of this node or another.
  void answer(const member::Notification& question);

 private:
  class Run;

  NodeView& node_;
  std::array<std::weak_ptr<Run>, kRunsMax> runs_;  // each belongs to its blocked client
  uint32_t started_ = 0;
  std::array<std::shared_ptr<void>, kRunsMax> censuses_;  // a further one cancels the oldest
  size_t counted_ = 0;
};

}  // namespace quoris::server
