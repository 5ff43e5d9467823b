#include "monitoring/verdict/kept_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/append_format.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/losses.h"
#include "monitoring/parts.h"
#include "monitoring/verdict/verdict.h"
#include "persistence/cut_tail.h"
#include "persistence/paths.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "switchover/diverged_tail.h"

namespace quoris::server {
namespace {

// Disk lists no directories, so `damaged-<n>` is looked for until so many in a row are missing.
constexpr unsigned kMissingDamagedMax = 8;

constexpr size_t kNamedFilesMax = 3;

std::map<std::string, std::string> find_only_copies(Disk& disk, const std::string& directory,
                                                    bool has_loss) {
  std::map<std::string, std::string> found;
  if (const auto names = disk.list(directory)) {
    for (const std::string& name : *names) {
      if (name.starts_with(kDivergedTailPrefix) || (has_loss && persistence::parse_cut_name(name)))
        found[name] = persistence::join(directory, name);
    }
  }
  for (unsigned number = 1, last = 0; number <= last + kMissingDamagedMax; ++number) {
    const std::string name = fmt::format("damaged-{}", number);
    const std::string path = persistence::join(directory, name);
    const auto names = disk.list(path);
    if (!names || names->empty()) continue;
    found[name] = persistence::join(path, names->front());
    last = number;
  }
  return found;
}

std::string describe_only_copies(const std::map<std::string, std::string>& files) {
  if (files.empty()) return {};
  std::string text;
  size_t named = 0;
  for (auto file = files.begin(); file != files.end() && named < kNamedFilesMax; ++file) {
    append_format(text, "{}{}", named++ == 0 ? "" : ", ", file->first);
  }
  if (named < files.size()) append_format(text, " and {} more", files.size() - named);
  return text + " in the data directory may hold the only copy of acknowledged writes";
}

bool has_open_loss(MonitoringParts& node) {
  const member::Member* const cluster = node.runtime.cluster();
  return cluster != nullptr ? topology::has_unacknowledged_loss(cluster->map())
                            : node.storage.durability().directory()->has_possible_loss();
}

bool needs_disk_space(Runtime& runtime) {
  if (runtime.cluster() == nullptr) return false;
  return runtime.conditions().has(Condition::disk_low) ||
         runtime.conditions().has(Condition::disk_full) ||
         closed_for(runtime.cluster()->map(), runtime.cluster()->number()) == topology::kLacksDisk;
}

bool has_all_data_replicated(MonitoringParts& node) {
  if (QUORIS_PLANTED("verdict: old files expire while data is in doubt")) return true;
  if (has_open_loss(node)) return false;
  if (node.runtime.cluster() == nullptr) return true;
  constexpr std::array kDoubts = {Condition::not_settled,      Condition::member_down,
                                  Condition::member_silent,    Condition::keys_unavailable,
                                  Condition::too_few_replicas, Condition::replicas_not_in_sync,
                                  Condition::history_diverged, Condition::files_damaged,
                                  Condition::no_majority,      Condition::no_lease};
  const Verdict verdict = verdict_of(node);
  return std::ranges::none_of(kDoubts, [&verdict](Condition one) { return verdict.has(one); });
}

}  // namespace

void KeptFiles::tick(MonitoringParts& node) {
  const persistence::DataDirectory* const directory = node.storage.durability().directory();
  if (directory == nullptr) return;
  update_notice(node, directory->path());
  expire(node, directory->path());
}

// Listing blocks, so it happens only at the start and after a change. The writer of a new file
// raises the notice without a detail.
void KeptFiles::update_notice(MonitoringParts& node, const std::string& directory) {
  Disk& disk = node.runtime.env().disk;
  RaisedConditions& conditions = node.runtime.conditions();
  const auto raised = conditions.all().find(Condition::writes_set_aside);
  const bool has_new_file = raised != conditions.all().end() && raised->second.empty();
  const auto is_deleted = [&disk](const auto& file) { return disk.is_lost(file.second, 0); };
  // A start cuts its log before it reports a loss.
  const bool has_loss = has_open_loss(node) && !node.storage.is_loading();
  if (std::exchange(listed_with_loss_, has_loss) == has_loss && !has_new_file &&
      std::ranges::none_of(named_, is_deleted)) {
    return;
  }
  named_ = find_only_copies(disk, directory, has_loss);
  conditions.set(Condition::writes_set_aside, describe_only_copies(named_));
}

void KeptFiles::expire(MonitoringParts& node, const std::string& directory) {
  Runtime& runtime = node.runtime;
  if (runtime.is_newcomer() || node.storage.is_loading()) return;
  if (runtime.cluster() != nullptr && !runtime.cluster()->map().shares_data()) return;
  const uint64_t now_ns = runtime.env().clock.monotonic_ns();
  if (!expiring_) expiring_.emplace(runtime.env().disk, runtime.log(), directory, now_ns);
  expiring_->tick(
      {.now_ns = now_ns,
       .retention_ns = static_cast<uint64_t>(runtime.values().restore_retention_s) * kNsPerSecond,
       .is_disk_short = needs_disk_space(runtime),
       .is_data_safe = [&node] { return has_all_data_replicated(node); }});
}

}  // namespace quoris::server
