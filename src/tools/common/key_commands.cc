#include "tools/common/key_commands.h"

#include <string_view>

#include "base/assert.h"
#include "base/text.h"
#include "rdb/payload.h"
#include "rdb/value_writer.h"
#include "resp/command_writer.h"
#include "store/collections/elements.h"
#include "store/collections/hash/hash_value.h"
#include "store/collections/packed_element.h"
#include "store/collections/zset/score.h"
#include "types/type_module.h"

namespace quoris::tools {

namespace {

using store::Entry;
using store::Type;

// Of a large collection in one command.
constexpr size_t kPieceBytes = size_t{128} << 10;

// More than this in one transaction comes near to what `client-query-buffer-limit` may allow.
constexpr size_t kTransactionMax = size_t{64} << 20;

std::string_view command_of(Type type) {
  switch (type) {
    case Type::list:
      return "RPUSH";
    case Type::set:
      return "SADD";
    case Type::zset:
      return "ZADD";
    default:
      QUORIS_ASSERT(type == Type::hash);
      return "HSET";
  }
}

class KeyWriter {
 public:
  KeyWriter(const Entry& entry, ByteChain& out) : entry_(entry), out_(out) {}

  size_t write() {
    if (entry_.type() == Type::string) {
      write_string();
      return out_.commands();
    }
    const types::TypeModule* const type = types::find_type(entry_.type());
    const size_t growth = type != nullptr ? type->restore.growth : 1;
    const bool is_transaction = !entry_.is_large() || entry_.memory() * growth <= kTransactionMax;
    if (is_transaction) out_.command({"MULTI"});
    out_.command({"DEL", entry_.key()});
    if (type != nullptr) {
      write_record_value(type->restore);
    } else {
      write_collection();
    }
    if (entry_.has_expiry()) out_.command({"PEXPIREAT", entry_.key(), expiry()});
    if (is_transaction) out_.command({"EXEC"});
    return out_.commands();
  }

 private:
  void write_string() {
    char digits[kInt64TextMax + 1] = {};
    const std::string_view value = entry_.string().text(digits);
    if (entry_.has_expiry()) {
      out_.command({"SET", entry_.key(), value, "PXAT", expiry()});
    } else {
      out_.command({"SET", entry_.key(), value});
    }
  }

  void write_record_value(const types::RestoreCommands& commands) {
    if (commands.write != nullptr) return commands.write(entry_, out_);
    std::string payload;
    rdb::append_value(payload, entry_, [](size_t /*count*/) {});
    rdb::append_footer(payload);
    out_.command({"RESTORE", entry_.key(), "0", payload});
  }

  void write_collection() {
    store::for_each_piece(entry_, kPieceBytes, [this](std::string_view elements, size_t count) {
      write_elements(elements, count);
    });
  }

  // Fields and members come with their values and scores; ZADD wants the score first.
  void write_elements(std::string_view elements, size_t count) {
    const Type type = entry_.type();
    const bool is_paired = type == Type::hash || type == Type::zset;
    out_.begin(2 + (is_paired ? 2 * count : count));
    out_.word(command_of(type));
    out_.word(entry_.key());
    const std::string_view all = elements;
    while (!elements.empty()) {
      const store::StringView element = next(elements);
      if (type == Type::zset) {
        char score[kDoubleTextMax + 1];
        const size_t size = format_double(store::score_of(next(elements)), score);
        out_.word({score, size});
      }
      char digits[kInt64TextMax + 1] = {};
      out_.word(element.text(digits));
      if (entry_.has_field_times()) {
        out_.word(next(elements).text(digits));
        next(elements);
      }
    }
    if (entry_.has_field_times()) write_times(all);
  }

  // Of fields that expire.
  void write_times(std::string_view elements) {
    while (!elements.empty()) {
      const store::StringView field = next(elements);
      next(elements);
      const store::StringView time = next(elements);
      if (store::time_of(time) == store::kNoExpiry) continue;
      char field_digits[kInt64TextMax + 1] = {};
      char time_digits[kInt64TextMax + 1] = {};
      out_.command({"HPEXPIREAT", entry_.key(), time.text(time_digits), "FIELDS", "1",
                    field.text(field_digits)});
    }
  }

  static store::StringView next(std::string_view& elements) {
    const store::packed::Decoded element = store::packed::decode(elements.data());
    elements.remove_prefix(element.size);
    return element.value;
  }

  std::string_view expiry() { return {expiry_, format_int64(entry_.expire_at_ms(), expiry_)}; }

  const Entry& entry_;
  resp::CommandWriter out_;
  char expiry_[kInt64TextMax + 1] = {};
};

}  // namespace

size_t write_key(const Entry& entry, ByteChain& out) { return KeyWriter(entry, out).write(); }

}  // namespace quoris::tools
