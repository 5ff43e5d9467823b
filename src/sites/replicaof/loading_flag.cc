#include "sites/replicaof/loading_flag.h"

#include <fmt/format.h>

#include <utility>

#include "cluster/member/member.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

bool is_loading_from_source(const topology::ClusterMap& map) {
  return map.find_setting(kSourceLoadingSetting) != nullptr && source_in(map);
}

topology::GuardedSetting while_loading_unchanged(const topology::ClusterMap& map, std::string name,
                                                 std::optional<std::string> value) {
  const std::string* const flag = map.find_setting(kSourceLoadingSetting);
  return {.name = std::move(name),
          .value = std::move(value),
          .guard = std::string(kSourceLoadingSetting),
          .seen = flag == nullptr ? std::nullopt : std::optional(*flag)};
}

std::string LoadingFlag::own_value() const {
  return fmt::format("{} {}", runtime_.upstream().generation(), removals_);
}

bool LoadingFlag::is_committed() const {
  const topology::ClusterMap& map = runtime_.cluster()->map();
  const std::string* const value = map.find_setting(kSourceLoadingSetting);
  return value != nullptr && *value == own_value();
}

void LoadingFlag::request(bool is_loading) {
  member::Member& cluster = *runtime_.cluster();
  const topology::ClusterMap& map = cluster.map();
  const bool is_done =
      is_loading ? is_committed() : map.find_setting(kSourceLoadingSetting) == nullptr;
  if (is_done || is_proposing_ || source_in(map) != runtime_.upstream().source) return;
  if (!is_loading) ++removals_;
  const std::string name(kSourceLoadingSetting);
  is_proposing_ = true;
  cluster.propose(is_loading ? while_source_unchanged(map, name, own_value())
                             : while_loading_unchanged(map, name, std::nullopt),
                  [this](const member::ProposalResult& /*result*/) { is_proposing_ = false; });
}

}  // namespace quoris::server
