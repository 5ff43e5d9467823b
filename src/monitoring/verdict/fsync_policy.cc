#include "monitoring/verdict/fsync_policy.h"

#include <utility>

#include "base/conditions/table.h"
#include "monitoring/verdict/cache_losses.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

constexpr std::string_view kFsyncSetting = "appendfsync";

// Returns an empty string under the default, and for a cache.
std::string describe_weak_policy(const SettingValues& values, bool is_in_memory) {
  if (tolerates_loss(values)) return {};
  if (is_in_memory)
    return "the data directory is in memory (tmpfs), so a reboot loses all its data";
  if (!values.appendonly) return "with `appendonly no`, a crash can lose acknowledged writes";
  if (values.appendfsync == AppendFsync::always) return {};
  return "with `appendfsync " + format_setting(*find_setting(kFsyncSetting), values) +
         "`, a power cut can lose acknowledged writes";
}

void report_possible_loss(Runtime& runtime, persistence::DataDirectory& directory) {
  if (!directory.has_possible_loss() || runtime.conditions().has(Condition::possible_loss)) return;
  if (tolerates_loss(runtime.values())) {
    // The log's own conditions report a disk that fails.
    if (!runtime.is_sealed()) static_cast<void>(directory.acknowledge_loss());
    return;
  }
  constexpr std::string_view kLoss =
      "this node may have lost acknowledged writes: its log was cut short, or a power cut or a "
      "remount came while `appendfsync` was not `always`";
  runtime.conditions().raise(Condition::possible_loss, std::string(kLoss));
  runtime.log().write(LogLevel::warning, "{}. {}", kLoss,
                      condition_row(Condition::possible_loss).remedy);
}

}  // namespace

void FsyncPolicyWatch::tick(NodeView& node) {
  if (!node.storage.durability().is_ready()) return;
  persistence::DataDirectory& directory = *node.storage.durability().directory();
  if (!is_in_memory_) is_in_memory_ = node.runtime.env().disk.is_in_memory(directory.path());
  const std::string policy = describe_weak_policy(node.runtime.values(), *is_in_memory_);
  node.runtime.conditions().set(Condition::not_durable, policy);
  if (std::exchange(logged_policy_, policy) != policy && !policy.empty()) {
    node.runtime.log().write(LogLevel::notice, "{}. {}", policy,
                             condition_row(Condition::not_durable).remedy);
  }
  if (node.runtime.cluster() == nullptr) report_possible_loss(node.runtime, directory);
}

}  // namespace quoris::server
