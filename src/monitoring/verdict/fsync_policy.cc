#include "monitoring/verdict/fsync_policy.h"

#include <utility>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "monitoring/verdict/cache_losses.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

constexpr std::string_view kFsyncSetting = "appendfsync";

// Returns an empty string under the default, and for a cache.
std::string describe_weak_policy(const SettingValues& values) {
  if (tolerates_loss(values)) return {};
  if (!values.appendonly) return "with `appendonly no`, a crash can lose acknowledged writes";
  if (values.appendfsync == AppendFsync::always) return {};
  return "with `appendfsync " + format_setting(*find_setting(kFsyncSetting), values) +
         "`, a power cut can lose acknowledged writes";
}

// Returns null unless the node is standalone, and has loaded its data.
persistence::DataDirectory* standalone_directory(NodeView& node) {
  const Durability& durability = node.storage.durability();
  const bool is_standalone = node.runtime.cluster() == nullptr && !node.runtime.is_newcomer();
  return is_standalone && durability.is_ready() ? durability.directory() : nullptr;
}

}  // namespace

void FsyncPolicyWatch::record(NodeView& node) {
  persistence::DataDirectory* const directory = standalone_directory(node);
  if (directory == nullptr || node.runtime.is_sealed()) return;
  const SettingValues& values = node.runtime.values();
  const bool defers =
      values.appendonly && values.appendfsync != AppendFsync::always && !tolerates_loss(values);
  if (defers) directory->watch_mount();
  if (defers == directory->defers_fsync()) return deferred_end_.reset();
  if (const persistence::AppendLog* const log = node.storage.durability().log(); !defers && log) {
    if (!deferred_end_) deferred_end_ = log->appended();
    if (log->synced() < *deferred_end_ &&
        !QUORIS_PLANTED("loss: a standalone node counts as durable before its fsync")) {
      return;
    }
  }
  // The log's own conditions report a disk that fails.
  static_cast<void>(directory->set_defers_fsync(defers));
}

void FsyncPolicyWatch::tick(NodeView& node) {
  if (!node.storage.durability().is_ready()) return;
  record(node);
  RaisedConditions& conditions = node.runtime.conditions();
  const std::string policy = describe_weak_policy(node.runtime.values());
  conditions.set(Condition::not_durable, policy);
  if (std::exchange(logged_policy_, policy) != policy && !policy.empty()) {
    node.runtime.log().write(LogLevel::notice, "{}. {}", policy,
                             condition_row(Condition::not_durable).remedy);
  }
  const persistence::DataDirectory* const directory = standalone_directory(node);
  if (directory == nullptr || !directory->has_possible_loss() ||
      conditions.has(Condition::possible_loss)) {
    return;
  }
  constexpr std::string_view kLoss =
      "a power cut or a remount may have lost acknowledged writes, because `appendfsync` was not "
      "`always`";
  conditions.raise(Condition::possible_loss, std::string(kLoss));
  node.runtime.log().write(LogLevel::warning, "{}. {}", kLoss,
                           condition_row(Condition::possible_loss).remedy);
}

}  // namespace quoris::server
