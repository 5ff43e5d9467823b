#include "program/tls_defaults.h"

#include <fmt/format.h>

#include <string_view>
#include <vector>

#include "base/join_strings.h"
#include "cluster/control/bootstrap/node_file.h"
#include "net/files.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"

namespace quoris::program {
namespace {

constexpr std::string_view kTlsMarkerName = "quoris.tls";

}  // namespace

bool apply_tls_defaults(server::Settings& settings) {
  const server::SettingValues& values = settings.values();
  const auto has_file = [&values](std::string_view name) {
    return net::exists(persistence::join(values.data_dir, name));
  };
  const bool is_marked = has_file(kTlsMarkerName);
  if (values.tls_port == 0 || (values.port != 0 && !is_marked)) return false;
  const bool is_member = has_file(control::kNodeFileName);
  const bool applies = is_marked || (!is_member && !has_file(persistence::kIdentityName));
  std::vector<std::string_view> names{"tls-replication"};
  if (is_member || values.cluster_port != 0 || !values.seeds.empty())
    names.emplace_back("tls-cluster");
  if (values.sentinel_port != 0) names.emplace_back("tls-sentinel");
  if (values.http_port != 0 || applies) names.emplace_back("tls-http");
  std::erase_if(names, [&settings](std::string_view name) { return settings.is_given(name); });
  if (applies) {
    for (const std::string_view name : names) {
      static_cast<void>(settings.take_over(*server::find_setting(name), "yes"));
    }
  } else if (!names.empty()) {
    settings.add_warning(fmt::format(
        "port is 0, but these settings are off, so their links are not encrypted: {}. Set each to "
        "yes or no on all nodes, because a new node defaults to yes (see docs/security.md)",
        join_strings(names, ", ")));
  }
  return applies;
}

Status keep_tls_defaults(Disk& disk, const std::string& directory) {
  if (net::exists(persistence::join(directory, kTlsMarkerName))) return ok();
  if (!net::is_writable_directory(directory)) return ok();
  return persistence::replace_record(disk, directory, kTlsMarkerName, "marker", {});
}

}  // namespace quoris::program
