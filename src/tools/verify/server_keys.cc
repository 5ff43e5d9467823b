#include "tools/verify/server_keys.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/text.h"
#include "cluster/topology/slot.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"
#include "tools/verify/paged_values.h"

namespace quoris::tools {

namespace {

// Parses the reply while it arrives, because the value may be far larger than expected.
Status receive_dump(Connection& connection, const KeyRead& key) {
  const Result<std::string_view> line = connection.read_line();
  if (!line) return line.error();
  *key.out = {};
  if (line->starts_with('-')) return check_read_reply(line->substr(1));
  if (*line == "$-1") return ok();
  const auto length = line->starts_with('$') ? parse_uint64(line->substr(1)) : std::nullopt;
  if (!length) return Error{Errc::corrupt, "DUMP has an unexpected reply"};
  uint64_t left = *length + 2;
  const ByteSource source = [&]() -> Result<std::string_view> {
    if (left == 0) return std::string_view();
    Result<std::string_view> bytes = connection.read_some(left);
    if (bytes) left -= bytes->size();
    return bytes;
  };
  ByteInput input(source);
  const uint8_t type = rdb::ByteReader(input.take(1)).byte();
  input.release();
  key.out->finish(split_value(type, input, {.visit = key.out->visitor()}));
  if (!input.is_good()) *key.out = {.type = "a value in an unknown format", .is_supported = false};
  while (left > 0) {
    if (const auto bytes = source(); !bytes) return bytes.error();
  }
  return ok();
}

Status read_dumps(Client& shard, std::span<const KeyRead> keys) {
  return shard.retry([&](Connection& connection) {
    for (const KeyRead& key : keys) connection.send({"DUMP", key.name});
    for (; !keys.empty(); keys = keys.subspan(1)) {
      if (Status read = receive_dump(connection, keys.front()); !read) {
        connection.close(read.error().message);
        return read;
      }
      shard.note_progress();
    }
    return ok();
  });
}

Status estimate_sizes(Client& shard, std::vector<KeyRead>& keys) {
  // For a server without MEMORY USAGE.
  constexpr uint64_t kGuessedBytes = uint64_t{16} << 10;
  std::vector<KeyRead*> unknown;
  for (KeyRead& key : keys) {
    if (!key.size) unknown.push_back(&key);
  }
  const auto replies = shard.pipeline(unknown.size(), [&unknown](Connection& connection) {
    for (const KeyRead* key : unknown) connection.send({"MEMORY", "USAGE", key->name});
  });
  if (!replies) return replies.error();
  for (size_t i = 0; i < unknown.size(); ++i) {
    const resp::Value& reply = (*replies)[i];
    unknown[i]->size = reply.text.empty() ? static_cast<uint64_t>(reply.integer) : kGuessedBytes;
  }
  return ok();
}

}  // namespace

Result<std::set<DbIndex>> ServerKeys::discover() {
  // A cluster node's INFO may count only its own keys.
  constexpr uint16_t kClusterDatabases = 16;
  const Result<resp::Value> info = client_.query({"INFO"});
  if (!info) return info.error();
  std::set<DbIndex> databases{DbIndex{0}};
  const bool is_quoris = !info_field(*info, "quoris_version").empty();
  const bool is_redis_cluster = !is_quoris && info_field(*info, "cluster_enabled") == "1";
  if (is_redis_cluster) {
    if (const Status found = discover_shards(); !found) return found.error();
  }
  if (is_quoris || is_redis_cluster) {
    for (uint16_t db = 0; db < kClusterDatabases; ++db) databases.insert(DbIndex{db});
  }
  for (const std::string_view line : info_lines(*info, "db")) {
    const auto db = parse_uint64(line.substr(0, line.find(':')));
    if (db && *db < UINT16_MAX) databases.insert(static_cast<DbIndex>(*db));
  }
  for (Client* shard : shards_) {
    // Where the server has this command, the comparison leaves its eviction order alone.
    if (const auto reply = shard->call({"CLIENT", "NO-TOUCH", "ON"}); !reply) return reply.error();
  }
  return databases;
}

Status ServerKeys::discover_shards() {
  const Result<resp::Value> ranges = client_.query({"CLUSTER", "SLOTS"});
  if (!ranges) return ranges.error();
  shards_.clear();
  slots_.resize(topology::kSlots);
  for (const resp::Value& range : ranges->items) {
    if (range.items.size() < 3 || range.items[2].items.size() < 2) continue;
    const std::vector<resp::Value>& primary = range.items[2].items;
    const HostPort address{
        .host = primary[0].text.empty() ? client_.address().host : primary[0].text,
        .port = static_cast<uint16_t>(primary[1].integer)};
    auto shard = std::ranges::find(primaries_, address, &Client::address);
    if (shard == primaries_.end()) {
      shard = primaries_.emplace(shard, client_.edge(), client_.options().at(address), [] {});
      shards_.push_back(&*shard);
    }
    const size_t last = std::min(static_cast<size_t>(range.items[1].integer), slots_.size() - 1);
    for (auto slot = static_cast<size_t>(range.items[0].integer); slot <= last; ++slot) {
      slots_[slot] = &*shard;
    }
  }
  if (std::ranges::count(slots_, nullptr) == 0) return ok();
  return Error{Errc::not_found, "some slots of the Redis Cluster have no primary"};
}

Client& ServerKeys::shard_of(std::string_view key) const {
  return slots_.empty() ? client_ : *slots_[raw(topology::slot_of(key))];
}

Status ServerKeys::select(DbIndex db) {
  has_database_ = true;
  for (Client* shard : shards_) {
    Status selected = shard->select(db);
    if (selected) continue;
    if (!selected.error().message.starts_with("ERR")) return selected;
    has_database_ = false;
  }
  return ok();
}

Status ServerKeys::scan(DbIndex db, const PageVisitor& visit) {
  for (Client* shard : shards_) {
    std::string cursor = "0";
    do {
      if (Status selected = select(db); !selected || !has_database_) return selected;
      Result<resp::Value> page = shard->query({"SCAN", cursor, "COUNT", "1000"});
      if (!page) return page.error();
      if (page->items.size() != 2) return Error{Errc::corrupt, "SCAN has an unexpected reply"};
      cursor = page->items[0].text;
      std::vector<std::string> names;
      for (resp::Value& name : page->items[1].items) names.push_back(std::move(name.text));
      if (Status visited = visit(names); !visited) return visited;
    } while (cursor != "0");
  }
  return ok();
}

Status ServerKeys::keep_missing(std::vector<std::string>& names) {
  if (!has_database_) return ok();
  std::vector<std::string> missing;
  for (Client* shard : shards_) {
    std::vector<std::string_view> own;
    std::ranges::copy_if(names, std::back_inserter(own),
                         [&](const std::string& name) { return &shard_of(name) == shard; });
    const auto replies = shard->pipeline(own.size(), [&own](Connection& connection) {
      for (const std::string_view name : own) connection.send({"EXISTS", name});
    });
    if (!replies) return replies.error();
    for (size_t i = 0; i < own.size(); ++i) {
      if ((*replies)[i].integer == 0) missing.emplace_back(own[i]);
    }
  }
  names = std::move(missing);
  return ok();
}

Status ServerKeys::read(std::span<const KeyRead> keys) {
  for (const KeyRead& key : keys) *key.out = {};
  if (!has_database_) return ok();
  for (Client* shard : shards_) {
    std::vector<KeyRead> own;
    std::ranges::copy_if(keys, std::back_inserter(own),
                         [&](const KeyRead& key) { return &shard_of(key.name) == shard; });
    if (Status done = read_shard(*shard, own); !done) return done;
  }
  return ok();
}

Status ServerKeys::read_shard(Client& shard, std::vector<KeyRead>& keys) {
  constexpr uint64_t kPipelineBytes = 4 * kValuePartBytes;
  Status done = estimate_sizes(shard, keys);
  std::vector<KeyRead> small;
  uint64_t bytes = 0;
  for (size_t i = 0; i < keys.size() && done; ++i) {
    if (keys[i].size > kValuePartBytes) {
      done = read_large(shard, keys[i]);
      continue;
    }
    small.push_back(keys[i]);
    bytes += keys[i].size.value_or(0);
    if (bytes < kPipelineBytes) continue;
    done = read_dumps(shard, std::exchange(small, {}));
    bytes = 0;
  }
  if (done) done = read_dumps(shard, small);
  return done ? read_expiry(shard, keys) : done;
}

Status ServerKeys::read_large(Client& shard, const KeyRead& key) {
  const Result<resp::Value> type = shard.call({"TYPE", key.name});
  if (!type) return type.error();
  if (Status allowed = check_read_reply(resp::error_in(*type)); !allowed) return allowed;
  key.out->type = type->text;
  const Result<bool> is_read = read_paged_value(shard, key.name, *key.out);
  if (!is_read) return is_read.error();
  return *is_read ? ok() : read_dumps(shard, {&key, 1});
}

Status ServerKeys::read_expiry(Client& shard, std::span<const KeyRead> keys) {
  const auto replies = shard.pipeline(keys.size(), [&](Connection& connection) {
    for (const KeyRead& key : keys) {
      connection.send({has_pexpiretime_ ? "PEXPIRETIME" : "PTTL", key.name});
    }
  });
  if (!replies) return replies.error();
  const int64_t base_ms = has_pexpiretime_ ? 0 : shard.edge().wall_ms();
  for (size_t i = 0; i < keys.size(); ++i) {
    const resp::Value& reply = (*replies)[i];
    if (Status allowed = check_read_reply(resp::error_in(reply)); !allowed) {
      return std::exchange(has_pexpiretime_, false) ? read_expiry(shard, keys) : allowed;
    }
    if (reply.integer < store::kNoExpiry) *keys[i].out = {};
    if (reply.integer < 0) continue;
    keys[i].out->expire_at_ms = base_ms + std::min(reply.integer, INT64_MAX - base_ms);
  }
  return ok();
}

}  // namespace quoris::tools
