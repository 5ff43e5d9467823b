#include "store/render/command_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

#include "base/assert.h"
#include "base/large_bytes.h"
#include "base/text.h"
#include "store/journal/unportable_commands.h"

namespace quoris::store {

namespace {

constexpr std::string_view kUnitOpening = "*1\r\n$5\r\nMULTI\r\n";
constexpr std::string_view kUnitClosing = "*1\r\n$4\r\nEXEC\r\n";
constexpr size_t kLengthLineMax = 1 + kInt64TextMax + 2;

char* put_line_end(char* at) {
  *at++ = '\r';
  *at++ = '\n';
  return at;
}

char* put_length_line(char* at, char type, size_t length) {
  *at++ = type;
  if (length >= 100) return put_line_end(std::to_chars(at, at + kInt64TextMax, length).ptr);
  if (length >= 10) *at++ = static_cast<char>('0' + length / 10);
  *at++ = static_cast<char>('0' + length % 10);
  return put_line_end(at);
}

bool is_global_command(std::string_view name) {
  return name == "FLUSHDB" || name == "FLUSHALL" || name == "SWAPDB";
}

}  // namespace

std::string select_command(DbIndex number) {
  const std::string digits = std::to_string(raw(number));
  return "*2\r\n$6\r\nSELECT\r\n$" + std::to_string(digits.size()) + "\r\n" + digits + "\r\n";
}

size_t CommandText::end_unit() {
  if (open_.commands == 0) return ended_.size();
  const bool is_transaction = open_.commands > 1 && open_.is_atomic;
  if (is_transaction) append(kUnitClosing);
  ended_.push_back({.unit = open_.unit,
                    .begin = open_.begin + (is_transaction ? 0 : kUnitOpening.size()),
                    .end = size_});
  open_.commands = 0;
  return ended_.size();
}

size_t CommandText::join_units() {
  const size_t units = end_unit();
  if (size_ > kUncheckedTextBytes && size_check_ && !size_check_(size_)) [[unlikely]] {
    for (EndedUnit& ended : ended_) ended.unit.is_lost = true;
  }
  if (units < 2 || size_ > kLargeItemBytes) return units;
  const auto is_plain = [](const TextUnit& one) { return !one.is_global && !one.is_lost; };
  auto last = ended_.begin();
  for (const EndedUnit& next : std::span(ended_).subspan(1)) {
    if (next.unit.partition != last->unit.partition || next.unit.first_db != last->unit.last_db ||
        !is_plain(next.unit) || !is_plain(last->unit)) {
      *++last = next;
      continue;
    }
    std::memmove(bytes_.data() + last->end, bytes_.data() + next.begin, next.end - next.begin);
    last->end += next.end - next.begin;
    last->unit.last_db = next.unit.last_db;
    last->unit.unportable += next.unit.unportable;
  }
  ended_.erase(last + 1, ended_.end());
  return ended_.size();
}

TextUnit CommandText::unit(size_t index) const {
  const EndedUnit& ended = ended_[index];
  TextUnit unit = ended.unit;
  if (!unit.is_lost) unit.text = {bytes_.data() + ended.begin, ended.end - ended.begin};
  return unit;
}

void CommandText::truncate(const Mark& mark) {
  QUORIS_ASSERT(mark.bytes <= size_);
  if (mark.bytes == 0) return clear();
  size_ = mark.bytes;
  ended_.resize(mark.units);
  open_ = mark.open;
}

void CommandText::clear() {
  constexpr size_t kKeptBytes = size_t{128} << 10;
  size_ = 0;
  open_.commands = 0;
  ended_.clear();
  if (bytes_.size() <= kKeptBytes) return;
  std::string().swap(bytes_);
  ended_.shrink_to_fit();
}

bool CommandText::begin_effect(DbIndex keyspace) {
  if (layout_ && !layout_->holds_keys(keyspace) && !layout_->is_workspace(keyspace)) return false;
  if (substitutions_ > 0 && !is_expiring_) {
    ++substituted_effects_;
    return false;
  }
  partition_ = layout_ ? layout_->partition_of(keyspace) : PartitionIndex{0};
  db_ = number_of(keyspace);
  return true;
}

void CommandText::begin(std::string_view name, size_t arguments) {
  TextUnit& unit = open_.unit;
  if (unit.partition != partition_) end_unit();
  if (open_.commands == 0) {
    open_ = {.unit = {.partition = partition_, .first_db = db_, .last_db = db_}, .begin = size_};
    append(kUnitOpening);
  } else if (unit.last_db != db_) {
    unit.last_db = db_;
    append(select_command(db_));
  }
  ++open_.commands;
  open_.is_atomic |= !is_expiring_;
  unit.is_global |= is_global_command(name);
  unit.unportable += is_unportable_command(name) ? 1 : 0;
  char* const at = reserve(kLengthLineMax);
  if (at == nullptr) return;
  size_ += static_cast<size_t>(put_length_line(at, '*', 1 + arguments) - at);
  word(name);
}

void CommandText::word(std::string_view word) {
  char* const at = reserve(kLengthLineMax + word.size() + 2);
  if (at == nullptr) return;
  char* const content = put_length_line(at, '$', word.size());
  copy_bytes(content, word);
  size_ += static_cast<size_t>(put_line_end(content + word.size()) - at);
}

char* CommandText::reserve(size_t bytes) {
  const size_t size = size_ + bytes;
  if (size > bytes_.size()) [[unlikely]] {
    bool& is_lost = open_.unit.is_lost;
    is_lost = is_lost || (size > kUncheckedTextBytes && size_check_ && !size_check_(size));
    if (is_lost) return nullptr;
    grow(bytes);
  }
  return bytes_.data() + size_;
}

void CommandText::grow(size_t bytes) {
  constexpr size_t kSpareBytes = size_t{16} << 10;
  grow_in_slices(bytes_, size_ + bytes + kSpareBytes - bytes_.size());
}

void CommandText::append(std::string_view bytes) {
  if (size_ + bytes.size() > bytes_.size()) grow(bytes.size());
  copy_bytes(bytes_.data() + size_, bytes);
  size_ += bytes.size();
}

}  // namespace quoris::store
