#include "switchover/role_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/join_strings.h"
#include "base/planted.h"
#include "base/text.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr std::string_view kRoleFileName = "quoris.role";
constexpr std::string_view kRoleFileKind = "role";

std::string replicaof_text(const HostPort& address) {
  return address.host.empty() ? "" : fmt::format("{} {}", address.host, address.port);
}

void watch_role_file(Disk& disk, Durability& durability, const persistence::Record& record) {
  durability.files().keep(kRoleFileName, [&disk, path = durability.directory()->path(), record] {
    return persistence::replace_record(disk, path, kRoleFileName, kRoleFileKind, record);
  });
}

}  // namespace

Status check_not_standby(Disk& disk, const std::string& directory) {
  const auto record =
      persistence::read_record(disk, persistence::join(directory, kRoleFileName), kRoleFileKind);
  if (!record && record.error().code == Errc::not_found) return ok();
  if (!record) return record.error();
  const std::string* const role = record->find("role");
  if (role == nullptr || *role != "replica") return ok();
  return Error{Errc::invalid_argument,
               fmt::format("the data directory {} belongs to a standby, which would accept writes "
                           "as a new cluster. To get a standby cluster, start it with empty "
                           "directories and send it REPLICAOF. To promote this node, start it "
                           "without cluster-port and send REPLICAOF NO ONE",
                           directory)};
}

Result<std::optional<SourceSetting>> RoleFile::load() {
  std::optional<SourceSetting> source;
  configured_ = replicaof_text(runtime_.values().replicaof);
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (directory == nullptr || QUORIS_PLANTED("roles: a restart forgets the role")) return source;
  const std::string path = persistence::join(directory->path(), kRoleFileName);
  const auto record = persistence::read_record(runtime_.env().disk, path, kRoleFileKind);
  if (!record && record.error().code == Errc::not_found) return source;
  if (!record) return record.error();
  const auto field = [&record](std::string_view name) {
    const std::string* const value = record->find(name);
    return value == nullptr ? std::string() : *value;
  };
  stored_ = persistence::record_text(kRoleFileKind, *record);
  watch_role_file(runtime_.env().disk, storage_.durability(), *record);
  peer_ = field("peer");
  is_plain_ = field("plain") == "yes";
  const std::string followed = field("role") == "replica" ? peer_ : "";
  if (!configured_.empty() && configured_ != followed && configured_ != field("configured")) {
    return source;
  }
  if (!runtime_.settings().take_over(*find_setting("replicaof"), followed)) {
    return Error{Errc::corrupt, path + " has an invalid address"};
  }
  if (followed != configured_) {
    runtime_.log().write(LogLevel::notice,
                         "this node keeps its last role (REPLICAOF {}) from {}, instead of the "
                         "configured one. Send REPLICAOF to change it",
                         followed.empty() ? "NO ONE" : followed, path);
  }
  if (followed.empty()) return source;
  source = SourceSetting{.address = runtime_.values().replicaof,
                         .handover_id = field("handover"),
                         .is_handover_forced = field("forced") == "yes",
                         .is_unconfirmed = field("unconfirmed") == "yes"};
  for (const std::string& word :
       split_arguments(field("members")).value_or(std::vector<std::string>())) {
    if (const Result<HostPort> address = parse_host_port(word))
      source->other_addresses.push_back(*address);
  }
  return source;
}

void RoleFile::note_config_rewrite() {
  const HostPort& address = runtime_.values().replicaof;
  if (!address.host.empty()) configured_ = replicaof_text(address);
}

Status RoleFile::store(const std::optional<SourceSetting>& source) {
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (directory == nullptr) return ok();
  const std::optional<SourceSetting>& last = source ? source : runtime_.upstream().source;
  if (last) peer_ = replicaof_text(last->address);
  persistence::Record record;
  record.add("role", source ? "replica" : "master");
  if (!peer_.empty()) record.add("peer", peer_);
  if (!configured_.empty()) record.add("configured", configured_);
  if (source && !source->handover_id.empty()) {
    record.add("handover", source->handover_id);
    record.add("forced", source->is_handover_forced ? "yes" : "no");
  }
  if (source && is_plain_) record.add("plain", "yes");
  if (source && source->is_unconfirmed) record.add("unconfirmed", "yes");
  if (source && !source->other_addresses.empty()) {
    std::vector<std::string> members(source->other_addresses.size());
    std::ranges::transform(source->other_addresses, members.begin(), format_host_port);
    record.add("members", join_strings(members, " "));
  }
  std::string text = persistence::record_text(kRoleFileKind, record);
  if (text == stored_) return ok();
  Status written = persistence::replace_record(runtime_.env().disk, directory->path(),
                                               kRoleFileName, kRoleFileKind, record);
  // After an error the file may hold either role, so the next call must write it.
  stored_ = written ? std::move(text) : "unknown";
  if (written) watch_role_file(runtime_.env().disk, storage_.durability(), record);
  if (written || source || !configured_.empty()) return written;
  // A full disk must not prevent a promotion. Without the file, this node starts as a master.
  storage_.durability().files().forget(kRoleFileName);
  Disk& disk = runtime_.env().disk;
  if (!disk.remove(persistence::join(directory->path(), kRoleFileName))) return written;
  return disk.sync_directory(directory->path());
}

}  // namespace quoris::server
