#include "tools/backup/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "tools/backup/metadata.h"
#include "tools/common/replies.h"
#include "tools/common/site.h"

namespace quoris::tools {

namespace {

// Stands for the cluster id of a Redis that has lost its data. No server has it.
constexpr std::string_view kEmptiedSource = "emptied";

}  // namespace

std::vector<std::string> KnownMembers::identities() const {
  std::vector<std::string> all = ids;
  if (!ids.empty() && !cluster_id.empty()) all.insert(all.begin(), cluster_id);
  return all;
}

BackupSource::BackupSource(const BackupEnvironment& environment, const BackupOptions& options)
    : client(options.server.client), env_(environment), options_(options) {
  client.patience_us = 0;  // a mistyped address fails at once
  for (const HostPort& address : client.addresses) known_.from.push_back(format_host_port(address));
}

void BackupSource::resume(const KnownMembers& earlier) {
  if (QUORIS_PLANTED("loss: a restarted backup follows any source")) return;
  known_.ids = earlier.ids;
  known_.cluster_id = earlier.cluster_id;
  if (earlier.from != known_.from) return;
  known_.addresses = earlier.addresses;
  for (const std::string& text : known_.addresses) {
    const Result<HostPort> address = parse_host_port(text);
    if (address && is_fallback(*address)) try_last(*address);
  }
}

Status BackupSource::check_empty_history() {
  if (is_accepted_ || !known_.ids.empty()) return ok();
  if (known_.cluster_id.empty()) known_.cluster_id = kEmptiedSource;
  if (known_.cluster_id != kEmptiedSource) return ok();
  return Error{Errc::io, "the source has a new history without keys"};
}

bool BackupSource::is_fallback(const HostPort& address) const {
  return std::ranges::count(options_.server.client.addresses, address) == 0;
}

Result<HostPort> BackupSource::read_metadata(Manifest& manifest,
                                             const std::function<void()>& on_wait) {
  manifest = {};
  // An address of an earlier run may belong to another server by now, whose refusal is not final.
  // So a resumed backup tries one address at a time, to know which one has refused.
  const bool is_resuming = members_.empty() && !known_.ids.empty();
  Client server(env_.edge, is_resuming ? client.at(client.addresses.front()) : client, on_wait);
  const Status read = read_metadata_of(server, manifest);
  if (read) return server.address();
  if (is_resuming && is_fallback(server.address())) return Error{Errc::io, read.error().message};
  return read.error();
}

Status BackupSource::read_metadata_of(Client& server, Manifest& manifest) {
  if (const Status whole = refuse_one_shard(server); !whole) return whole.error();
  if (const Status read = read_libraries(server, manifest); !read) return read.error();
  if (!options_.is_data_only) {
    if (const Status read = read_users_and_settings(server, env_.settings, manifest); !read) {
      return Error{read.error().code,
                   read.error().message + "\n--data-only leaves out users and settings"};
    }
  }
  const Result<resp::Value> info = server.call({"INFO", "replication"});
  if (!info) return info.error();
  if (std::string missing = info_field(*info, "master_missing_data"); !missing.empty())
    manifest.missing_data.push_back(std::move(missing));
  Status read = read_stream(server, *info);
  if (read) read = read_members(server);
  if (read) read = read_clock(server);
  manifest.began_s = static_cast<uint64_t>(now_ms() / kMsPerSecond);
  return read;
}

Status BackupSource::refresh(Client& server) {
  const Result<resp::Value> info = server.call({"INFO", "replication"});
  if (!info) return info.error();
  const Status read = read_stream(server, *info);
  return read ? read_clock(server) : read;
}

Status BackupSource::read_stream(Client& server, const resp::Value& replication) {
  const bool has_stream = info_number(replication, "repl_backlog_active") == 1;
  stream_id_ = has_stream ? info_field(replication, "master_replid") : "";
  stream_offset_ = info_number(replication, "master_repl_offset");
  Result<std::string> state = read_restored_state(server, replication);
  if (!state && state.error().code == Errc::io) return state.error();
  restored_from_ = state ? std::move(state).value() : "";
  return ok();
}

Status BackupSource::read_clock(Client& server) {
  const Result<resp::Value> info = server.call({"INFO", "server"});
  if (!info) return info.error();
  std::optional<int64_t> time_us = parse_int64(info_field(*info, "server_time_usec"));
  if (!time_us) {
    const Result<resp::Value> time = server.call({"TIME"});
    if (!time) return time.error();
    if (time->items.size() != 2) return ok();
    time_us = parse_int64(time->items[0].text).value_or(0) * kUsPerSecond +
              parse_int64(time->items[1].text).value_or(0);
  }
  clock_lead_us_ = *time_us - static_cast<int64_t>(env_.edge.monotonic_us());
  return ok();
}

int64_t BackupSource::now_ms() const {
  if (!clock_lead_us_) return env_.edge.wall_ms();
  return (static_cast<int64_t>(env_.edge.monotonic_us()) + *clock_lead_us_) / kUsPerMs;
}

// An address may lead to another server: behind a tunnel or a mapped port, or after a total loss.
// Node ids decide where a cluster id is missing, as for a standalone node or a user without INFO.
Status BackupSource::check_identity(Client& server, const resp::Value& nodes) {
  const Result<resp::Value> info = server.call({"INFO", "cluster"});
  if (!info) return info.error();
  const std::string cluster_id = info_field(*info, "cluster_id");
  const auto is_known = [this](const resp::Value& node) {
    const std::string id = field_of(node, "id").text;
    return members_.contains(id) || std::ranges::count(known_.ids, id) > 0;
  };
  const bool is_first = known_.ids.empty() && known_.cluster_id.empty();
  const bool is_same = cluster_id.empty() || known_.cluster_id.empty()
                           ? std::ranges::any_of(nodes.items, is_known)
                           : cluster_id == known_.cluster_id;
  if (is_first || is_same) {
    if (!cluster_id.empty()) known_.cluster_id = cluster_id;
    return ok();
  }
  const std::string address = format_host_port(server.address());
  std::string id = cluster_id;
  if (id.empty() && !nodes.items.empty()) id = field_of(nodes.items.front(), "id").text;
  if (id.empty()) {
    const Result<resp::Value> about = server.call({"INFO", "server"});
    if (!about) return about.error();
    id = info_field(*about, "run_id");
  }
  if (id.empty()) id = address;
  const bool continues = !restored_from_.empty() && restored_from_ == newest_state();
  if (continues || id == options_.new_source) {
    members_.clear();
    is_continuation_ = continues;
    is_accepted_ = true;
    known_ = {.from = known_.from, .cluster_id = cluster_id};
    return ok();
  }
  const std::string refusal =
      known_.cluster_id == kEmptiedSource
          ? "the source has restarted without keys, and may have lost its data"
          : address + " is not a member of the cluster at which the backup began";
  if (!options_.follows) return Error{Errc::invalid_argument, refusal};
  // The server raises the alert. A learnt address may belong to somebody else's server by now.
  if (!is_fallback(server.address()))
    static_cast<void>(server.call({"REPLCONF", "backup-refused", "1"}));
  // The error is not final, because the right source may answer later or at another address.
  return Error{
      Errc::io,
      fmt::format(
          "{}. To follow it, and let the old data expire, restart the backup with --new-source {}",
          refusal, id)};
}

// Learns the fallback addresses. A standalone node, or a user without NODES, yields none.
Status BackupSource::read_members(Client& server) {
  const Result<resp::Value> nodes = server.call({"NODES", "FULL"});
  if (!nodes) return nodes.error();
  if (Status same = check_identity(server, *nodes); !same || nodes->items.empty()) return same;
  // A continuous backup outlives the nodes, and each dead address would delay its reconnects.
  std::erase_if(client.addresses, [&](const HostPort& address) {
    const auto has_address = [&address](const resp::Value& node) {
      const Result<HostPort> own = parse_host_port(field_of(node, "client-address").text);
      return own && *own == address;
    };
    return address != server.address() && std::ranges::none_of(nodes->items, has_address) &&
           is_fallback(address);
  });
  known_.ids.clear();
  known_.addresses.clear();
  for (const resp::Value& node : nodes->items) {
    known_.ids.push_back(field_of(node, "id").text);
    known_.addresses.push_back(field_of(node, "client-address").text);
    members_.insert(known_.ids.back());
    const Result<HostPort> address = parse_host_port(known_.addresses.back());
    if (address && std::ranges::count(client.addresses, *address) == 0) {
      client.addresses.push_back(*address);
    }
  }
  return ok();
}

void BackupSource::try_last(HostPort address) {
  std::erase(client.addresses, address);
  client.addresses.push_back(std::move(address));
}

Status add_to_manifest(const Download& download, Manifest& manifest) {
  if (!download.status) return download.status;
  if (download.unsupported_keys > 0) {
    return Error{Errc::unsupported,
                 fmt::format("the source has {} that this release could not restore",
                             counted(download.unsupported_keys, "key"))};
  }
  manifest.keys = download.keys;
  manifest.databases = download.databases;
  set_indexes(manifest, download.summary.indexes);
  return ok();
}

}  // namespace quoris::tools
