#include "command/bitmaps/bitmap_commands.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "command/bitmaps/bits.h"
#include "command/strings/string_access.h"
#include "command/strings/string_errors.h"
#include "command/value_access.h"

namespace quoris::command {

namespace {

// BYTE or BIT.
struct Unit {
  bool is_bit = false;
};

Parsed<Unit> unit_argument(std::string_view text) {
  if (is(text, "BIT")) return Unit{.is_bit = true};
  if (is(text, "BYTE")) return Unit{};
  return std::string(errors::kSyntax);
}

// Start and end, negative ones counted from the end, as bits of a string of `size` bytes. Nothing:
// the range is empty.
std::optional<BitRange> range_of_bits(size_t size, int64_t start, int64_t end, Unit unit) {
  const auto total = static_cast<int64_t>(unit.is_bit ? size * 8 : size);
  if (start < 0) start = std::max<int64_t>(0, start + total);
  if (end < 0) end = std::max<int64_t>(0, end + total);
  end = std::min(end, total - 1);
  if (start > end) return std::nullopt;
  const auto first = static_cast<uint64_t>(start);
  const auto last = static_cast<uint64_t>(end);
  if (unit.is_bit) return BitRange{first, last};
  return BitRange{first * 8, last * 8 + 7};
}

// Nothing: the word names no operation.
std::optional<BitOperation> operation_argument(std::string_view text) {
  if (is(text, "AND")) return BitOperation::all_of;
  if (is(text, "OR")) return BitOperation::any_of;
  if (is(text, "XOR")) return BitOperation::odd_of;
  if (is(text, "NOT")) return BitOperation::none_of;
  if (is(text, "ONE")) return BitOperation::one_of;
  if (is(text, "DIFF")) return BitOperation::first_only;
  if (is(text, "DIFF1")) return BitOperation::others_only;
  if (is(text, "ANDOR")) return BitOperation::first_and_other;
  return std::nullopt;
}

}  // namespace

Parsed<uint64_t> bit_offset_argument(const DataContext& context, std::string_view text,
                                     unsigned width) {
  const uint64_t limit = std::min(context.settings().proto_max_bulk_len, store::kLengthMax);
  const bool counts_fields = width > 0 && text.starts_with('#');
  const uint64_t step = counts_fields ? width : 1;
  const auto highest = static_cast<int64_t>((limit * 8 - 1) / step);
  const auto number =
      integer_argument(text.substr(counts_fields ? 1 : 0), 0, highest, errors::kBadBitOffset);
  if (!number) return number.error();
  return static_cast<uint64_t>(*number) * step;
}

void handle_setbit(DataContext& context) {
  const auto offset = bit_offset_argument(context, context.argument(2));
  if (!offset) return context.reply().error(offset.error());
  const auto bit = integer_argument(context.argument(3), 0, 1, errors::kBadBit);
  if (!bit) return context.reply().error(bit.error());
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::string)) return;
  char scratch[21];
  const std::string_view bytes = entry == nullptr ? "" : entry->string().text(scratch);
  const auto before = static_cast<int64_t>(read_bits(bytes, *offset, 1));
  if (before != *bit || *offset / 8 >= bytes.size()) {
    if (!require_string_memory(context, entry, *offset / 8 + 1)) return;
    const std::string changed = bytes_with_bits(bytes, *offset, 1, static_cast<uint64_t>(*bit));
    write_range(context, key, entry, *offset / 8, changed);
    context.notify(store::EventClass::string, "setbit", key.bytes);
  }
  context.reply().integer(before);
}

void handle_getbit(DataContext& context) {
  const auto offset = bit_offset_argument(context, context.argument(2));
  if (!offset) return context.reply().error(offset.error());
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::string)) return;
  if (entry == nullptr) return context.reply().integer(0);
  char scratch[21];
  const uint64_t bit = read_bits(entry->string().text(scratch), *offset, 1);
  context.reply().integer(static_cast<int64_t>(bit));
}

void handle_bitcount(DataContext& context) {
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::string)) return;
  if (entry == nullptr) return context.reply().integer(0);
  char scratch[21];
  const std::string_view bytes = entry->string().text(scratch);
  const size_t count = context.count();
  if (count == 2) return context.reply().integer(static_cast<int64_t>(count_bits(bytes)));
  if (count != 4 && count != 5) return context.reply().error(errors::kSyntax);
  const auto start = integer_argument(context.argument(2));
  if (!start) return context.reply().error(start.error());
  const auto end = integer_argument(context.argument(3));
  if (!end) return context.reply().error(end.error());
  if (*start < 0 && *end < 0 && *start > *end) return context.reply().integer(0);
  const auto unit = count == 5 ? unit_argument(context.argument(4)) : Parsed<Unit>(Unit{});
  if (!unit) return context.reply().error(unit.error());
  const auto range = range_of_bits(bytes.size(), *start, *end, *unit);
  context.reply().integer(range ? static_cast<int64_t>(count_bits(bytes, *range)) : 0);
}

void handle_bitpos(DataContext& context) {
  const auto bit = integer_argument(context.argument(2));
  if (!bit) return context.reply().error(bit.error());
  if (*bit != 0 && *bit != 1) return context.reply().error(errors::kNoBit);
  const bool is_set = *bit == 1;
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (entry == nullptr) return context.reply().integer(is_set ? -1 : 0);
  if (!check_type(context, entry, store::Type::string)) return;
  const size_t count = context.count();
  if (count > 6) return context.reply().error(errors::kSyntax);
  const Parsed<int64_t> whole = int64_t{0};
  const auto start = count > 3 ? integer_argument(context.argument(3)) : whole;
  if (!start) return context.reply().error(start.error());
  const auto unit = count > 5 ? unit_argument(context.argument(5)) : Parsed<Unit>(Unit{});
  if (!unit) return context.reply().error(unit.error());
  const bool has_end = count > 4;
  const auto end = has_end ? integer_argument(context.argument(4)) : Parsed<int64_t>(int64_t{-1});
  if (!end) return context.reply().error(end.error());
  char scratch[21];
  const std::string_view bytes = entry->string().text(scratch);
  const auto range = range_of_bits(bytes.size(), *start, *end, *unit);
  if (!range) return context.reply().integer(-1);
  const auto found = find_bit(bytes, is_set, *range);
  if (found) return context.reply().integer(static_cast<int64_t>(*found));
  // Without an end the range goes on, with zeros.
  const bool goes_on = !is_set && !has_end;
  context.reply().integer(goes_on ? static_cast<int64_t>(bytes.size() * 8) : -1);
}

void handle_bitop(DataContext& context) {
  struct Digits {
    char bytes[21];
  };

  const auto operation = operation_argument(context.argument(1));
  if (!operation) return context.reply().error(errors::kSyntax);
  constexpr size_t kFirstSource = 3;
  const size_t count = context.count() - kFirstSource;
  if (*operation == BitOperation::none_of && count != 1) {
    return context.reply().error(errors::kNotTakesOneKey);
  }
  if (compares_first(*operation) && count < 2) {
    return context.reply().error(errors::bitop_needs_two_keys(to_upper(context.argument(1))));
  }
  std::vector<std::string_view> sources(count);
  std::vector<Digits> digits(count);
  for (size_t i = 0; i < count; ++i) {
    const store::Entry* entry = context.find_for_read(context.key(kFirstSource + i));
    if (!check_type(context, entry, store::Type::string)) return;
    if (entry != nullptr) sources[i] = entry->string().text(digits[i].bytes);
  }
  const store::HashedKey key = context.key(2);
  ResultSize size;
  size.add(std::ranges::max(sources, {}, &std::string_view::size).size());
  // The result is built outside the store, by some operations from two strings.
  if (!require_memory_at(context, key, size, 2 * size.logged)) return;
  const std::string result = combine_bits(*operation, sources);
  if (!result.empty()) {
    const std::optional<store::Type> before = context.writer().type_for_events(key);
    context.writer().put_string(key, {.bytes = result}, store::kNoExpiry);
    context.writer().notify_overwritten(key.bytes, before, store::Type::string);
    context.notify(store::EventClass::string, "set", key.bytes);
  } else if (delete_key(context, key)) {
    context.notify(store::EventClass::generic, "del", key.bytes);
  }
  context.reply().integer(static_cast<int64_t>(result.size()));
}

}  // namespace quoris::command
