// BITFIELD: integers of any width within a string.
#include <algorithm>
#include <limits>
#include <optional>
#include <vector>

#include "command/bitmaps/bitmap_commands.h"
#include "command/bitmaps/bits.h"
#include "command/strings/string_access.h"

namespace quoris::command {

namespace {

enum class Overflow : uint8_t { wrap, saturate, fail };

enum class FieldAction : uint8_t { get, set, count };

// i1 to i64, u1 to u63.
struct FieldType {
  bool is_signed = false;
  unsigned width = 1;

  [[nodiscard]] int64_t highest() const {
    const unsigned bits = is_signed ? width - 1 : width;
    return static_cast<int64_t>((uint64_t{1} << bits) - 1);
  }

  [[nodiscard]] int64_t lowest() const { return is_signed ? -highest() - 1 : 0; }

  // The lowest `width` bits as a number.
  [[nodiscard]] int64_t value_of(uint64_t bits) const {
    const unsigned unused = 64 - width;
    if (is_signed) return static_cast<int64_t>(bits << unused) >> unused;
    return static_cast<int64_t>(bits << unused >> unused);
  }
};

struct FieldOperation {
  FieldAction action = FieldAction::get;
  FieldType type;
  uint64_t offset = 0;
  int64_t number = 0;  // that is set or added
  Overflow overflow = Overflow::wrap;
};

Parsed<FieldType> type_argument(std::string_view text) {
  const bool is_signed = text.starts_with('i');
  if (!is_signed && !text.starts_with('u')) return std::string(errors::kBadFieldType);
  const auto width =
      integer_argument(text.substr(1), 1, is_signed ? 64 : 63, errors::kBadFieldType);
  if (!width) return width.error();
  return FieldType{is_signed, static_cast<unsigned>(*width)};
}

std::optional<Overflow> overflow_argument(std::string_view text) {
  if (is(text, "WRAP")) return Overflow::wrap;
  if (is(text, "SAT")) return Overflow::saturate;
  if (is(text, "FAIL")) return Overflow::fail;
  return std::nullopt;
}

// The action that the word names, if enough arguments follow.
std::optional<FieldAction> action_argument(std::string_view word, size_t following) {
  if (is(word, "GET") && following >= 2) return FieldAction::get;
  if (is(word, "SET") && following >= 3) return FieldAction::set;
  if (is(word, "INCRBY") && following >= 3) return FieldAction::count;
  return std::nullopt;
}

Parsed<std::vector<FieldOperation>> field_operations(const DataContext& context) {
  std::vector<FieldOperation> operations;
  Overflow overflow = Overflow::wrap;
  for (size_t index = 2; index < context.count();) {
    const std::string_view word = context.argument(index);
    const size_t following = context.count() - index - 1;
    if (is(word, "OVERFLOW") && following >= 1) {
      const auto chosen = overflow_argument(context.argument(index + 1));
      if (!chosen) return std::string(errors::kBadOverflow);
      overflow = *chosen;
      index += 2;
      continue;
    }
    const auto action = action_argument(word, following);
    if (!action) return std::string(errors::kSyntax);
    const auto type = type_argument(context.argument(index + 1));
    if (!type) return type.error();
    const auto offset = bit_offset_argument(context, context.argument(index + 2), type->width);
    if (!offset) return offset.error();
    FieldOperation operation{*action, *type, *offset, 0, overflow};
    index += 3;
    if (*action != FieldAction::get) {
      const auto number = integer_argument(context.argument(index++));
      if (!number) return number.error();
      operation.number = *number;
    }
    operations.push_back(operation);
  }
  return operations;
}

// What the field holds afterwards. Nothing: it does not fit, and that is to fail.
std::optional<int64_t> next_value(const FieldOperation& operation, int64_t before) {
  const FieldType& type = operation.type;
  int64_t next = operation.number;
  bool above = false;
  bool below = false;
  if (operation.action == FieldAction::count) {
    if (__builtin_add_overflow(before, operation.number, &next)) {
      above = operation.number > 0;
      below = !above;
    }
  } else if (!type.is_signed && next < 0) {
    above = true;  // as Redis has it: the number without its sign
  }
  if (!above && !below) {
    above = next > type.highest();
    below = next < type.lowest();
  }
  if (!above && !below) return next;
  if (operation.overflow == Overflow::fail) return std::nullopt;
  if (operation.overflow == Overflow::saturate) return above ? type.highest() : type.lowest();
  return type.value_of(static_cast<uint64_t>(next));
}

// The fields of one key, while operations change them.
class Fields {
 public:
  Fields(DataContext& context, const store::HashedKey& key, store::Entry* entry)
      : context_(context), key_(key), entry_(entry) {}

  // Makes room for the field that ends last, as Redis does before the first operation.
  // Returns false after an error reply.
  [[nodiscard]] bool grow(const std::vector<FieldOperation>& operations) {
    uint64_t needed = 0;
    uint64_t logged = 0;  // each change repeats the key
    for (const FieldOperation& operation : operations) {
      if (operation.action == FieldAction::get) continue;
      needed = std::max(needed, (operation.offset + operation.type.width - 1) / 8 + 1);
      logged += key_.bytes.size();
    }
    if (!context_.require_memory({.logged = logged})) return false;
    if (needed <= bytes().size()) return true;
    if (!require_string_memory(context_, entry_, needed)) return false;
    has_grown_ = true;
    ++written_;
    entry_ = &write_range(context_, key_, entry_, needed - 1, std::string_view("\0", 1));
    return true;
  }

  void run(const FieldOperation& operation) {
    const FieldType& type = operation.type;
    const int64_t before = type.value_of(read_bits(bytes(), operation.offset, type.width));
    if (operation.action == FieldAction::get) return context_.reply().integer(before);
    const auto next = next_value(operation, before);
    if (!next) return context_.reply().null();
    if (has_grown_ || *next != before) ++changes_;
    if (*next != before) {
      ++written_;
      const std::string changed =
          bytes_with_bits(bytes(), operation.offset, type.width, static_cast<uint64_t>(*next));
      entry_ = &write_range(context_, key_, entry_, operation.offset / 8, changed);
    }
    context_.reply().integer(operation.action == FieldAction::set ? before : *next);
  }

  // True if a field was changed. Each operation that did so counts, however it was written.
  [[nodiscard]] bool finish() {
    for (; written_ < changes_; ++written_) context_.writer().count_change();
    if (written_ > changes_) context_.writer().count_as_one(written_ - changes_ + 1);
    return changes_ > 0;
  }

 private:
  std::string_view bytes() {
    return entry_ == nullptr ? std::string_view() : entry_->string().text(scratch_);
  }

  DataContext& context_;
  const store::HashedKey& key_;
  store::Entry* entry_;
  char scratch_[21] = {};
  bool has_grown_ = false;
  uint64_t written_ = 0;  // changes of the string
  uint64_t changes_ = 0;  // of fields, as Redis counts them
};

void run_fields(DataContext& context, bool may_write) {
  const auto operations = field_operations(context);
  if (!operations) return context.reply().error(operations.error());
  const bool writes = std::ranges::any_of(*operations, [](const FieldOperation& operation) {
    return operation.action != FieldAction::get;
  });
  if (writes && !may_write) return context.reply().error(errors::kOnlyGet);
  const store::HashedKey key = context.key(1);
  store::Entry* entry = writes ? context.find_for_write(key) : context.find_for_read(key);
  if (!check_type(context, entry, store::Type::string)) return;
  Fields fields(context, key, entry);
  if (!fields.grow(*operations)) return;
  context.reply().array(operations->size());
  for (const FieldOperation& operation : *operations) fields.run(operation);
  if (fields.finish()) context.notify(store::EventClass::string, "setbit", key.bytes);
}

}  // namespace

void handle_bitfield(DataContext& context) { run_fields(context, true); }

void handle_bitfield_ro(DataContext& context) { run_fields(context, false); }

}  // namespace quoris::command
