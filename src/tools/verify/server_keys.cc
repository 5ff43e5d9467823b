#include "tools/verify/server_keys.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "rdb/value_writer.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"
#include "tools/verify/paged_values.h"

namespace quoris::tools {

namespace {

Status receive_payload(Connection& connection, uint64_t length, const KeyRead& key) {
  std::string& payload = *key.payload;
  for (payload.clear(); payload.size() < length + 2;) {
    const Result<std::string_view> bytes = connection.read_some(length + 2 - payload.size());
    if (!bytes) return bytes.error();
    payload += *bytes;
  }
  payload.resize(length);
  key.out->type = "payload";
  return ok();
}

// Parses the reply while it arrives, because the value may be far larger than expected.
Status receive_dump(Connection& connection, const KeyRead& key) {
  const Result<std::string_view> line = connection.read_first_line();
  if (!line) return line.error();
  *key.out = {};
  if (line->starts_with('-')) return check_read_reply(line->substr(1));
  if (*line == "$-1") return ok();
  const auto length = line->starts_with('$') ? parse_uint64(line->substr(1)) : std::nullopt;
  if (!length) return Error{Errc::corrupt, "DUMP has an unexpected reply"};
  if (key.payload != nullptr) return receive_payload(connection, *length, key);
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

void accept_string(std::string_view value, const KeyRead& key) {
  *key.out = {.type = "string"};
  if (key.payload == nullptr) return key.out->add({.bytes = value});
  key.payload->assign(1, static_cast<char>(rdb::ValueType::string));
  rdb::append_length(*key.payload, value.size());
  key.payload->append(value);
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

}  // namespace

Result<std::set<DbIndex>> ServerKeys::discover() {
  // A cluster node's INFO may count only its own keys.
  constexpr uint16_t kClusterDatabases = 16;
  const Result<resp::Value> info = site_.masters().front()->query({"INFO"});
  if (!info) return info.error();
  if (info_field(*info, "redis_mode") == "sentinel" ||
      info_field(*info, "server_mode") == "sentinel") {
    return Error{Errc::invalid_argument, "a sentinel port has no keys; give the master's address"};
  }
  std::set<DbIndex> databases{DbIndex{0}};
  const bool is_quoris = !info_field(*info, "quoris_version").empty();
  const bool is_redis_cluster = describes_redis_cluster(*info);
  if (is_redis_cluster) {
    if (const Status found = site_.discover(); !found) return found.error();
  }
  if (Status relaxed = site_.masters().front()->relax_order(*info); !relaxed)
    return relaxed.error();
  if (is_quoris || is_redis_cluster) {
    for (uint16_t db = 0; db < kClusterDatabases; ++db) databases.insert(DbIndex{db});
  }
  for (const std::string_view line : info_lines(*info, "db")) {
    const auto db = parse_uint64(line.substr(0, line.find(':')));
    if (db && *db < UINT16_MAX) databases.insert(static_cast<DbIndex>(*db));
  }
  if (is_redis_cluster) return databases;
  // Where the server has this command, the comparison leaves its eviction order alone.
  const auto reply = site_.masters().front()->call({"CLIENT", "NO-TOUCH", "ON"});
  if (!reply) return reply.error();
  return databases;
}

Status ServerKeys::select(DbIndex db) {
  const Status selected = site_.select(db);
  has_database_ = selected.has_value();
  return selected || selected.error().message.starts_with("ERR") ? ok() : selected;
}

Status ServerKeys::scan(DbIndex db, const PageVisitor& visit, std::string_view type) {
  for (const Client* shard : site_.masters()) {
    std::string cursor = "0";
    do {
      if (Status selected = select(db); !selected || !has_database_) return selected;
      // The scan of a node ends when that node is no master any more.
      const std::string start = std::exchange(cursor, "0");
      std::vector<std::string> names;
      Status done = site_.for_each_master([&](Client& master) -> Status {
        if (&master != shard) return ok();
        Result<resp::Value> page =
            type.empty() ? master.query({"SCAN", start, "COUNT", "1000"})
                         : master.query({"SCAN", start, "COUNT", "1000", "TYPE", type});
        if (!page) return page.error();
        if (page->items.size() != 2) return Error{Errc::corrupt, "SCAN has an unexpected reply"};
        cursor = page->items[0].text;
        for (resp::Value& name : page->items[1].items) names.push_back(std::move(name.text));
        return ok();
      });
      if (done) done = visit(names);
      if (!done) return done;
    } while (cursor != "0");
  }
  return ok();
}

Status ServerKeys::keep_missing(std::vector<std::string>& names) {
  if (!has_database_) return ok();
  const auto replies =
      site_.call_each({"EXISTS"}, std::vector<std::string_view>(names.begin(), names.end()));
  if (!replies) return replies.error();
  std::vector<std::string> missing;
  for (size_t i = 0; i < names.size(); ++i) {
    if ((*replies)[i].integer == 0) missing.push_back(std::move(names[i]));
  }
  names = std::move(missing);
  return ok();
}

Status ServerKeys::estimate_sizes(std::span<KeyRead> keys) {
  // For a server without MEMORY USAGE.
  constexpr uint64_t kGuessedBytes = uint64_t{16} << 10;
  if (!has_database_) return ok();
  std::vector<std::string_view> unknown;
  for (const KeyRead& key : keys) {
    if (!key.size) unknown.push_back(key.name);
  }
  const auto replies = site_.call_each({"MEMORY", "USAGE"}, unknown);
  if (!replies) return replies.error();
  auto reply = replies->begin();
  for (KeyRead& key : keys) {
    if (key.size) continue;
    key.size = reply->text.empty() ? static_cast<uint64_t>(reply->integer) : kGuessedBytes;
    ++reply;
  }
  return ok();
}

Status ServerKeys::read(std::span<KeyRead> keys) {
  std::vector<std::string_view> names;
  for (const KeyRead& key : keys) {
    *key.out = {};
    names.push_back(key.name);
  }
  if (Status sized = estimate_sizes(keys); !sized || !has_database_) return sized;
  return site_.for_each_shard(names, [&](Client& shard, std::span<const size_t> positions) {
    std::vector<KeyRead> own;
    for (const size_t i : positions) own.push_back(keys[i]);
    return read_shard(shard, own);
  });
}

Status ServerKeys::read_shard(Client& shard, std::vector<KeyRead>& keys) {
  constexpr uint64_t kPipelineBytes = 4 * kValuePartBytes;
  // A payload is consistent and restores faster than pages, so it may be larger.
  constexpr uint64_t kPayloadBytes = 8 * kValuePartBytes;
  Status done = ok();
  std::vector<KeyRead> small;
  uint64_t bytes = 0;
  for (size_t i = 0; i < keys.size() && done; ++i) {
    if (keys[i].size > (keys[i].payload != nullptr ? kPayloadBytes : kValuePartBytes)) {
      done = read_large(shard, keys[i]);
      continue;
    }
    small.push_back(keys[i]);
    bytes += keys[i].size.value_or(0);
    if (bytes < kPipelineBytes) continue;
    done = read_small(shard, std::exchange(small, {}));
    bytes = 0;
  }
  if (done) done = read_small(shard, std::move(small));
  return done ? read_expiry(shard, keys) : done;
}

Status ServerKeys::read_small(Client& shard, std::vector<KeyRead> keys) {
  // Longer strings gain from the compression of DUMP.
  constexpr uint64_t kStringBytesMax = 1'024;
  if (!tries_mget_ || site_.is_redis_cluster()) return read_dumps(shard, keys);
  const auto is_short = [](const KeyRead& key) { return key.size.value_or(0) <= kStringBytesMax; };
  std::vector<std::string_view> words{"MGET"};
  for (const KeyRead& key : keys) {
    if (is_short(key)) words.push_back(key.name);
  }
  if (words.size() == 1) return read_dumps(shard, keys);
  const Result<resp::Value> values = shard.call(words);
  if (!values) return values.error();
  // A proxy may refuse keys of several slots.
  tries_mget_ = values->items.size() == words.size() - 1;
  if (!tries_mget_) return read_dumps(shard, keys);
  size_t asked = 0;
  size_t left = 0;
  for (const KeyRead& key : keys) {
    const resp::Value* const value = is_short(key) ? &values->items[asked++] : nullptr;
    if (value != nullptr && value->kind == resp::Value::Kind::bulk) {
      accept_string(value->text, key);
    } else {
      keys[left++] = key;
    }
  }
  return read_dumps(shard, std::span(keys).first(left));
}

Status ServerKeys::read_large(Client& shard, const KeyRead& key) {
  const Result<resp::Value> type = shard.call({"TYPE", key.name});
  if (!type) return type.error();
  if (Status allowed = check_read_reply(resp::error_in(*type)); !allowed) return allowed;
  *key.out = {.type = type->text};
  if (key.payload != nullptr) {
    key.payload->clear();
    return type_with_pages(type->text) ? ok() : read_dumps(shard, {&key, 1});
  }
  const Result<bool> is_read = read_paged_value(shard, key.name, *key.out);
  if (!is_read) return is_read.error();
  return *is_read ? ok() : read_dumps(shard, {&key, 1});
}

Status ServerKeys::read_expiry(Client& shard, std::span<const KeyRead> keys) {
  const auto replies = shard.pipeline(keys.size(), [&](Connection& connection) {
    for (const KeyRead& key : keys) {
      connection.send({has_pexpiretime_ ? "PEXPIRETIME" : "PTTL", key.name});
      connection.drain();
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
