#include "cluster/control/bootstrap/node_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/cluster_map.h"
#include "persistence/record_file.h"

namespace quoris::control {

namespace {

constexpr std::string_view kKind = "cluster";

// Numbers of the file; false: out of range.
template <class T>
[[nodiscard]] bool take(const persistence::Record& record, std::string_view name, T& out) {
  uint64_t value = 0;
  if (!record.get(name, value)) return false;
  out = static_cast<T>(value);
  return static_cast<uint64_t>(out) == value;
}

void take(const persistence::Record& record, std::string_view name, std::string& out) {
  if (const std::string* value = record.find(name)) out = *value;
}

// Raft's files begin after the node file.
Status check_is_no_cluster(Disk& disk, const std::string& directory) {
  const Result<std::vector<std::string>> names = disk.list(directory);
  if (!names) return names.error();
  for (const std::string_view name : {raft::kStateName, raft::kLogName, raft::kSnapshotName}) {
    if (std::ranges::find(*names, name) == names->end()) continue;
    return Error{
        Errc::corrupt,
        fmt::format("{}/{} is missing, but {} exists: this directory belongs to a cluster node, "
                    "which cannot start without that file. Start it with --seed and an empty data "
                    "directory; it replaces the old node once that is marked DOWN",
                    directory, kNodeFileName, name)};
  }
  return ok();
}

}  // namespace

void NodeFile::add_contact(const HostPort& contact) {
  if (std::ranges::find(contacts, contact) == contacts.end()) contacts.push_back(contact);
}

Result<std::optional<NodeFile>> read_node_file(Disk& disk, const std::string& directory) {
  const std::string path = directory + "/" + kNodeFileName;
  const Result<persistence::Record> record = persistence::read_record(disk, path, kKind);
  if (!record) {
    if (record.error().code != Errc::not_found) return record.error();
    if (Status alone = check_is_no_cluster(disk, directory); !alone) return alone.error();
    return std::optional<NodeFile>();
  }
  NodeFile file;
  take(*record, "cluster-name", file.cluster_name);
  take(*record, "cluster-id", file.cluster_id);
  take(*record, "node-id", file.name);
  take(*record, "secret", file.secret);
  take(*record, "announce-host", file.announce_host);
  take(*record, "rack", file.rack);
  take(*record, "promised-to", file.promised_to);
  uint16_t number = 0;
  uint64_t boot = 0;
  const bool good = take(*record, "number", number) && take(*record, "boot", boot) &&
                    take(*record, "weight", file.weight) &&
                    take(*record, "port", file.client_port) &&
                    take(*record, "cluster-port", file.cluster_port) &&
                    take(*record, "replication-factor", file.replication_factor) &&
                    take(*record, "partitions", file.partitions);
  if (!good) return Error{Errc::corrupt, path + ": a number is missing or out of range"};
  file.number = NodeNumber{number};
  file.boot = BootNumber{boot};
  if (take(*record, "doubtful-boot", boot)) file.doubtful_boot = BootNumber{boot};
  if (!take(*record, "rejoined-at", file.rejoined_at_s)) file.rejoined_at_s = 0;
  file.has_old_files = record->find("old-files") != nullptr;
  file.is_lone_founder = record->find("lone-founder") != nullptr;
  for (const auto& [name, value] : record->fields) {
    if (name == "token") file.tokens.push_back(parse_uint64(value).value_or(0));
    if (name != "contact") continue;
    Result<HostPort> contact = parse_host_port(value);
    if (!contact) return Error{Errc::corrupt, path + ": " + contact.error().message};
    file.contacts.push_back(std::move(contact).value());
  }
  return std::optional(std::move(file));
}

Status write_node_file(Disk& disk, const std::string& directory, const NodeFile& file) {
  persistence::Record record;
  const auto add = [&record](std::string_view name, const std::string& value) {
    if (!value.empty()) record.add(name, value);
  };
  add("cluster-name", file.cluster_name);
  add("cluster-id", file.cluster_id);
  add("node-id", file.name);
  add("secret", file.secret);
  add("announce-host", file.announce_host);
  add("rack", file.rack);
  if (!file.is_member()) add("promised-to", file.promised_to);
  record.add("number", uint64_t{raw(file.number)});
  record.add("boot", raw(file.boot));
  record.add("weight", uint64_t{file.weight});
  record.add("port", uint64_t{file.client_port});
  record.add("cluster-port", uint64_t{file.cluster_port});
  record.add("replication-factor", uint64_t{file.replication_factor});
  record.add("partitions", uint64_t{file.partitions});
  for (const HostPort& contact : file.contacts) record.add("contact", format_host_port(contact));
  for (const uint64_t token : file.tokens) record.add("token", token);
  if (raw(file.doubtful_boot) != 0) record.add("doubtful-boot", raw(file.doubtful_boot));
  if (file.rejoined_at_s != 0) record.add("rejoined-at", file.rejoined_at_s);
  if (file.has_old_files) add("old-files", "yes");
  if (file.is_lone_founder) add("lone-founder", "yes");
  return persistence::replace_record(disk, directory, kNodeFileName, kKind, record);
}

std::string draw_cluster_id(Rng& rng) {
  std::array<std::byte, topology::kIdSize / 2> bytes{};
  rng.secret_bytes(bytes);
  std::string id;
  for (const std::byte byte : bytes) id += fmt::format("{:02x}", static_cast<unsigned>(byte));
  return id;
}

}  // namespace quoris::control
