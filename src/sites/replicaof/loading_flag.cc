#include "sites/replicaof/loading_flag.h"

#include <fmt/format.h>

#include <utility>

#include "cluster/member/member.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

bool is_loading_from_source(const topology::ClusterMap& map) {
  return map.has(kSourceLoadingSetting) && source_in(map);
}

topology::GuardedSetting while_loading_unchanged(const topology::ClusterMap& map, std::string name,
                                                 std::optional<std::string> value) {
  return {.name = std::move(name),
          .value = std::move(value),
          .guard = std::string(kSourceLoadingSetting),
          .seen = map.copy_setting(kSourceLoadingSetting)};
}

std::string LoadingFlag::own_value() const {
  return fmt::format("{} {}", runtime_.upstream().generation(), removals_);
}

bool LoadingFlag::is_committed() const {
  return runtime_.cluster()->map().get(kSourceLoadingSetting) == own_value();
}

void LoadingFlag::request(bool is_loading) {
  member::Member& cluster = *runtime_.cluster();
  const topology::ClusterMap& map = cluster.map();
  const bool is_done = is_loading ? is_committed() : !map.has(kSourceLoadingSetting);
  if (is_done || is_proposing_ || source_in(map) != runtime_.upstream().source) return;
  if (!is_loading) ++removals_;
  const std::string name(kSourceLoadingSetting);
  is_proposing_ = true;
  cluster.propose(is_loading ? while_source_unchanged(map, name, own_value())
                             : while_loading_unchanged(map, name, std::nullopt),
                  [this](const member::ProposalResult& /*result*/) { is_proposing_ = false; });
}

}  // namespace quoris::server
