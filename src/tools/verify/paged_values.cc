#include "tools/verify/paged_values.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

class ValuePager {
 public:
  ValuePager(Client& server, std::string_view key) : server_(server), key_(key) {}

  [[nodiscard]] const Status& status() const { return status_; }

  void read_string(const PartVisitor& visit) {
    for (uint64_t at = 0; status_; at += kValuePartBytes) {
      const resp::Value page =
          call({"GETRANGE", key_, std::to_string(at), std::to_string(at + kValuePartBytes - 1)});
      if (status_) status_ = visit({.bytes = page.text});
      if (page.text.size() < kValuePartBytes) return;
    }
  }

  void read_list(const PartVisitor& visit) {
    const auto length = static_cast<uint64_t>(call({"LLEN", key_}).integer);
    for (uint64_t at = 0; at < length;) {
      const resp::Value page =
          call_for_page({"LRANGE", key_, std::to_string(at), std::to_string(at + count_ - 1)});
      if (page.items.empty()) return;
      at += page.items.size();
      rdb::Value part;
      part.type = store::Type::list;
      for (const resp::Value& item : page.items) part.elements.push_back(item.text);
      status_ = visit({.value = &part});
    }
  }

  void scan(std::string_view command, store::Type type, const PartVisitor& visit) {
    std::string cursor = "0";
    do {
      const resp::Value page =
          call_for_page({command, key_, cursor, "COUNT", std::to_string(count_)});
      if (page.items.size() != 2) return;
      cursor = page.items[0].text;
      rdb::Value part;
      part.type = type;
      for (const resp::Value& item : page.items[1].items) {
        if (type == store::Type::zset && part.scores.size() < part.elements.size()) {
          part.scores.push_back(parse_double(item.text).value_or(0));
        } else {
          part.elements.push_back(item.text);
        }
      }
      if (type == store::Type::zset) part.scores.resize(part.elements.size());
      if (type == store::Type::hash) read_field_times(part);
      if (status_ && !part.elements.empty()) status_ = visit({.value = &part});
    } while (cursor != "0");
  }

  void read_stream(Fingerprint& out) {
    const std::string last_id = field_of(call({"XINFO", "STREAM", key_}), "last-generated-id").text;
    if (last_id.empty()) return;
    out.add_header(last_id);
    for_each_by_id({"XRANGE", key_, "-", last_id, "COUNT"}, 2, [&out](const auto& entry) {
      ++out.size;
      out.add_ordered(entry.front().text);
      for (const resp::Value& word : entry.back().items) out.add_ordered(word.text);
    });
    const resp::Value groups = call({"XINFO", "GROUPS", key_});
    for (const resp::Value& group : groups.items) {
      const std::string name = field_of(group, "name").text;
      out.add_group(name, field_of(group, "last-delivered-id").text);
      const resp::Value consumers = call({"XINFO", "CONSUMERS", key_, name});
      for (const resp::Value& consumer : consumers.items) {
        out.add_consumer(name, field_of(consumer, "name").text);
      }
      // After XSETID, a pending ID can be above the stream's last one.
      const resp::Value summary = call({"XPENDING", key_, name});
      if (summary.items.size() < 3 || summary.items[0].integer == 0) continue;
      const std::string& highest = summary.items[2].text;
      for_each_by_id({"XPENDING", key_, name, "-", highest}, 3, [&](const auto& pending) {
        out.add_pending(name, pending[0].text, pending[1].text,
                        static_cast<uint64_t>(pending.back().integer));
      });
    }
  }

  void read_bloom_filter(Fingerprint& out) {
    for (int64_t iterator = 0;;) {
      const resp::Value chunk = call({"BF.SCANDUMP", key_, std::to_string(iterator)});
      if (chunk.items.size() != 2 || chunk.items[0].integer == 0) return;
      if (std::exchange(iterator, chunk.items[0].integer) == 0) {
        out.add_header(chunk.items[1].text);
      } else {
        out.add({.bytes = chunk.items[1].text});
      }
    }
  }

 private:
  using Words = std::vector<std::string_view>;

  static constexpr uint64_t kPageCountMax = 2'048;

  // Returns null after an error.
  resp::Value call(const Words& words) {
    if (!status_) return {};
    Result<resp::Value> reply = server_.call(words);
    if (reply && reply->kind != resp::Value::Kind::error) return std::move(reply).value();
    const bool lacks_field_ttls =
        reply && words[0] == "HPEXPIRETIME" && reply->text.starts_with("ERR");
    if (!lacks_field_ttls) status_ = reply ? check_read_reply(reply->text) : Status(reply.error());
    return {};
  }

  static uint64_t bytes_of(const resp::Value& reply) {
    uint64_t bytes = reply.text.size() + 1;
    for (const resp::Value& item : reply.items) bytes += bytes_of(item);
    return bytes;
  }

  // Sizes the next page by the bytes of this one.
  resp::Value call_for_page(const Words& words) {
    resp::Value page = call(words);
    count_ = std::clamp<uint64_t>(count_ * kValuePartBytes / bytes_of(page), 1,
                                  std::min(8 * count_, kPageCountMax));
    return page;
  }

  // `words` lack the count at their end, and have the first and the last ID from `start_at` on.
  template <class Visit>
  void for_each_by_id(const Words& words, size_t start_at, const Visit& visit) {
    for (std::string start(words[start_at]);;) {
      const std::string count = std::to_string(count_);
      Words command = words;
      command[start_at] = start;
      command.push_back(count);
      const resp::Value page = call_for_page(command);
      if (page.items.empty()) return;
      for (const resp::Value& item : page.items) {
        if (item.items.size() < 2) return;
        visit(item.items);
      }
      const std::string& id = page.items.back().items.front().text;
      if (id == words[start_at + 1]) return;
      start = "(" + id;
    }
  }

  void read_field_times(rdb::Value& hash) {
    const size_t fields = hash.elements.size() / 2;
    if (fields == 0) return;
    const std::string count = std::to_string(fields);
    Words words{"HPEXPIRETIME", key_, "FIELDS", count};
    for (size_t i = 0; i < fields; ++i) words.push_back(hash.elements[2 * i]);
    const resp::Value times = call(words);
    if (times.items.size() != fields) return;
    for (const resp::Value& time : times.items) {
      // A field that has just gone counts as expired.
      hash.times.push_back(time.integer < store::kNoExpiry ? 0 : time.integer);
    }
  }

  Client& server_;
  std::string_view key_;
  uint64_t count_ = 4;
  Status status_ = ok();
};

}  // namespace

Result<bool> read_paged_value(Client& server, std::string_view key, Fingerprint& out) {
  using store::Type;
  const auto is = [&out](Type type) { return out.type == store::type_name(type); };
  ValuePager pager(server, key);
  if (const std::optional<Type> type = type_with_pages(out.type)) {
    const Status read = read_value_pages(server, key, *type, out.visitor());
    if (!read) return read.error();
  } else if (is(Type::stream)) {
    pager.read_stream(out);
  } else if (is(Type::bloom)) {
    pager.read_bloom_filter(out);
  } else {
    return false;
  }
  if (!pager.status()) return pager.status().error();
  return true;
}

std::optional<store::Type> type_with_pages(std::string_view name) {
  using store::Type;
  for (const Type type : {Type::string, Type::list, Type::set, Type::zset, Type::hash}) {
    if (name == store::type_name(type)) return type;
  }
  return std::nullopt;
}

Status read_value_pages(Client& server, std::string_view key, store::Type type,
                        const PartVisitor& visit) {
  using store::Type;
  ValuePager pager(server, key);
  if (type == Type::string) {
    pager.read_string(visit);
  } else if (type == Type::list) {
    pager.read_list(visit);
  } else {
    pager.scan(type == Type::set ? "SSCAN" : type == Type::zset ? "ZSCAN" : "HSCAN", type, visit);
  }
  return pager.status();
}

Status check_read_reply(std::string_view error) {
  for (const std::string_view change :
       {"WRONGTYPE", "NOGROUP", "ERR no such key", "ERR not found"}) {
    if (error.starts_with(change)) return ok();
  }
  if (error.empty()) return ok();
  if (resp::passes(error)) return Error{Errc::io, std::string(error)};
  const bool is_denied = error.starts_with("NOPERM") || error.starts_with("ERR unknown command");
  return Error{is_denied ? Errc::unsupported : Errc::invalid_argument, std::string(error)};
}

}  // namespace quoris::tools
