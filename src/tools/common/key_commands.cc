#include "tools/common/key_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "rdb/payload.h"
#include "rdb/value_writer.h"
#include "resp/command_writer.h"
#include "store/render/element_commands.h"
#include "types/bloom/chunk_commands.h"
#include "types/stream/restore_commands.h"
#include "types/type_module.h"

namespace quoris::tools {

namespace {

// `value` begins with its type byte.
void write_restore_of(const SourceKey& key, std::string value, resp::CommandWriter& out) {
  rdb::append_footer(value);
  out.command({"RESTORE", key.name, std::to_string(std::max<int64_t>(key.expire_at_ms, 0)), value,
               "REPLACE", "ABSTTL"});
}

class KeyCommands {
 public:
  KeyCommands(const SourceKey& key, ByteChain& out, const std::function<Status(size_t)>& flush)
      : key_(key), type_(key.outline.type), bytes_(out), out_(out), flush_(flush) {}

  Result<size_t> write() {
    const Status done = type_ == Type::string ? write_string()
                        : type_ == Type::json ? write_document()
                                              : write_collection();
    if (!done) return done.error();
    return out_.commands();
  }

 private:
  using Type = store::Type;

  // More than this comes near to what `client-query-buffer-limit` may allow.
  static constexpr size_t kMultiBytesMax = size_t{64} << 20;

  Status for_each_part(const std::function<void(const ValuePart&)>& write) {
    return key_.for_each_part([&](const ValuePart& part) {
      write(part);
      return flush_ ? flush_(type_ == Type::string ? 0 : out_.commands()) : ok();
    });
  }

  Status write_string() {
    const bool expires = key_.expire_at_ms >= 0;
    out_.begin("SET", expires ? 4 : 2);
    out_.word(key_.name);
    bytes_.append(fmt::format("${}\r\n", key_.outline.size));
    Status done = for_each_part([this](const ValuePart& part) { bytes_.append(part.bytes); });
    bytes_.append("\r\n");
    if (expires) {
      out_.word("PXAT");
      out_.word(std::to_string(key_.expire_at_ms));
    }
    return done;
  }

  Status write_document() {
    return for_each_part([this](const ValuePart& part) {
      const rdb::ModuleCodec& codec = types::find_type(type_)->rdb.module;
      std::string value(1, static_cast<char>(rdb::ValueType::module));
      rdb::append_length(value, rdb::encode_module_id(codec.name, codec.version));
      rdb::append_length(value, raw(rdb::ModuleItem::string));
      rdb::append_string(value, json_text_of(*part.value));
      rdb::append_length(value, raw(rdb::ModuleItem::end));
      write_restore_of(key_, std::move(value), out_);
    });
  }

  Status write_collection() {
    // The server queues each element with a header, and each stream entry as a command.
    const size_t growth = type_ == Type::stream ? 32 : 8;
    const bool is_transaction = key_.outline.size <= kMultiBytesMax / growth;
    if (is_transaction) out_.command({"MULTI"});
    out_.command({"DEL", key_.name});
    Status done = write_content();
    if (key_.expire_at_ms >= 0) {
      out_.command({"PEXPIREAT", key_.name, std::to_string(key_.expire_at_ms)});
    }
    if (is_transaction) out_.command({"EXEC"});
    return done;
  }

  Status write_content() {
    if (type_ == Type::stream) return write_stream();
    if (type_ == Type::bloom) return write_bloom_filter();
    if (store::is_record_type(type_)) {
      return Error{Errc::unsupported, "no commands can build the key " + quote_key(key_.name)};
    }
    return for_each_part([this](const ValuePart& part) { write_elements(*part.value); });
  }

  Status write_stream() {
    Status done = ok();
    const auto entries = [&](const store::StreamValue::Visit& visit) {
      done = for_each_part([&visit](const ValuePart& part) {
        stream_of(*part.value).forward(store::kNoStreamId, store::kStreamIdMax, visit);
      });
    };
    types::stream::write_stream(key_.name, *key_.outline.stream, entries, out_);
    return done;
  }

  Status write_bloom_filter() {
    types::bloom::ChunkCommands chunks(key_.name, key_.outline.bloom_header, out_);
    return for_each_part([&chunks](const ValuePart& part) {
      chunks.add(part.bytes);
      chunks.flush();
    });
  }

  void write_elements(const rdb::Value& value) {
    const auto& elements = value.elements;
    const auto read = [&](size_t at, const auto& put) {
      if (type_ == Type::zset) put(format_double(value.scores[at]));
      if (type_ == Type::hash) put(elements[at++]);
      put(elements[at]);
      return at + 1;
    };
    store::write_element_commands(store::add_command_of(type_), key_.name, size_t{0},
                                  elements.size(), read, out_);
    for (size_t i = 0; i < value.times.size(); ++i) {
      if (value.times[i] == store::kNoExpiry) continue;
      out_.command({"HPEXPIREAT", key_.name, std::to_string(value.times[i]), "FIELDS", "1",
                    elements[2 * i]});
    }
  }

  const SourceKey& key_;
  Type type_;
  ByteChain& bytes_;
  resp::CommandWriter out_;
  const std::function<Status(size_t)>& flush_;
};

}  // namespace

bool fits_restore(const SourceKey& key) {
  // Redis uses Valkey's type byte for another format.
  return key.outline.is_whole && key.outline.type != store::Type::string &&
         key.rdb_type != raw(rdb::ValueType::hash_valkey);
}

void write_restore(const SourceKey& key, ByteChain& out) {
  resp::CommandWriter writer(out);
  write_restore_of(key, static_cast<char>(key.rdb_type) + key.bytes, writer);
}

Result<size_t> write_commands(const SourceKey& key, ByteChain& out,
                              const std::function<Status(size_t)>& flush) {
  return KeyCommands(key, out, flush).write();
}

}  // namespace quoris::tools
