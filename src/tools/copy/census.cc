#include "tools/copy/census.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/planted.h"
#include "tools/common/replies.h"

namespace quoris::tools::copying {

namespace {

constexpr auto kUnannouncedCommands = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"flushall", "was flushed"},
    {"flushdb", "was flushed"},
    {"sflush", "was flushed"},
    {"cluster|flushslot", "was flushed"},
    {"pfdebug", "may have converted a HyperLogLog"},
    {"swapdb", "has swapped databases"},
    {"restore-asking", "has moved keys between shards"},
});

const MasterReport* same_master(const Census& census, const MasterReport& master) {
  const auto found =
      std::ranges::find(census.masters, master.incarnation(), &MasterReport::incarnation);
  return found == census.masters.end() ? nullptr : &*found;
}

uint64_t calls_of(const MasterReport& master, std::string_view command) {
  const std::string line = info_field(master.info, "cmdstat_" + std::string(command));
  return parse_uint64(info_attribute(line, "calls")).value_or(0);
}

uint64_t total_keys(const std::map<DbIndex, uint64_t>& databases) {
  uint64_t keys = 0;
  for (const auto& each : databases) keys += each.second;
  return keys;
}

}  // namespace

std::string MasterReport::incarnation() const {
  const bool is_member = !info_field(info, "cluster_id").empty();
  return info_field(info, "run_id") + " " +
         info_field(info, is_member ? "cluster_current_epoch" : "master_replid");
}

std::map<DbIndex, uint64_t> Census::databases() const {
  std::map<DbIndex, uint64_t> all;
  for (const MasterReport& master : masters) {
    for (const auto& [db, count] : master.keys) all[db] += count;
  }
  return all;
}

uint64_t Census::keys() const { return total_keys(databases()); }

std::string Census::field(const std::string& name) const {
  return masters.empty() ? "" : info_field(masters.front().info, name);
}

uint64_t Census::sum(const std::string& name) const {
  uint64_t total = 0;
  for (const MasterReport& master : masters) total += info_number(master.info, name);
  return total;
}

bool Census::is_older_than(uint64_t major, uint64_t minor) const {
  const std::string version = field("redis_version");
  const size_t dot = version.find('.');
  const auto first = parse_uint64(version.substr(0, dot));
  const auto second = parse_uint64(version.substr(dot + 1, version.find('.', dot + 1) - dot - 1));
  return first && second && std::pair(*first, *second) < std::pair(major, minor);
}

std::map<std::string, uint64_t> Census::calls() const {
  std::map<std::string, uint64_t> all;
  for (const MasterReport& master : masters) {
    for (const std::string_view line : info_lines(master.info, "cmdstat_")) {
      const std::string_view name = line.substr(0, line.find(':'));
      if (const uint64_t count = calls_of(master, name); count > 0) all[to_lower(name)] += count;
    }
  }
  return all;
}

bool Census::has_command_statistics() const {
  return std::ranges::none_of(masters, [](const MasterReport& master) {
    return info_lines(master.info, "cmdstat_").empty();
  });
}

std::string_view Census::gap_since(const Census& before) const {
  if (masters.size() != before.masters.size()) return "has other masters";
  for (const MasterReport& master : masters) {
    const MasterReport* const earlier = same_master(before, master);
    if (earlier == nullptr) return "has restarted or failed over";
    if (QUORIS_PLANTED("copy: only the feeds tell of changes")) continue;
    // Each census calls INFO itself.
    const uint64_t infos = calls_of(*earlier, "info");
    if (infos > 0 && calls_of(master, "info") <= infos) return "has reset its statistics";
    for (const auto& [command, gap] : kUnannouncedCommands) {
      if (calls_of(master, command) != calls_of(*earlier, command)) return gap;
    }
  }
  return {};
}

bool Census::has_lost_keys_since(const Census& before) const {
  uint64_t at_risk = 0;
  for (const MasterReport& master : before.masters) {
    if (same_master(*this, master) == nullptr) at_risk += total_keys(master.keys);
  }
  if (QUORIS_PLANTED("copy: the loss of one shard is measured against all"))
    at_risk = before.keys();
  return at_risk > 0 && keys() + at_risk / 2 < before.keys();
}

bool Census::has_run_since(const Census& before, std::string_view command) const {
  return std::ranges::any_of(masters, [&](const MasterReport& master) {
    const MasterReport* const earlier = same_master(before, master);
    return earlier != nullptr && calls_of(master, command) != calls_of(*earlier, command);
  });
}

bool Census::has_evicted_since(const Census& before) const {
  return std::ranges::any_of(masters, [&before](const MasterReport& master) {
    const MasterReport* const earlier = same_master(before, master);
    return earlier != nullptr &&
           info_number(master.info, "evicted_keys") > info_number(earlier->info, "evicted_keys");
  });
}

}  // namespace quoris::tools::copying
