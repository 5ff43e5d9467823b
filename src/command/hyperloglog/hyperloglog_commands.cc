#include "command/hyperloglog/hyperloglog_commands.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <memory>
#include <optional>

#include "command/args.h"
#include "command/hyperloglog/registers.h"
#include "command/strings/string_access.h"
#include "store/render/scopes.h"

namespace quoris::command {

namespace {

// False, and an error is the reply, if the entry is there and holds no HyperLogLog.
bool check_value(DataContext& context, const store::Entry* entry) {
  if (!check_type(context, entry, store::Type::string)) return false;
  if (entry == nullptr) return true;
  const store::StringView text = entry->string();
  if (!text.is_integer && hll::is_value(text.bytes)) return true;
  context.reply().error(errors::kNoHyperLogLog);
  return false;
}

std::string value_of(const store::Entry* entry) {
  return entry == nullptr ? hll::empty_value() : std::string(entry->string().bytes);
}

// Where two strings begin to differ; the shorter one's size if they don't.
size_t first_difference(std::string_view a, std::string_view b) {
  constexpr size_t kBlock = 256;
  const size_t size = std::min(a.size(), b.size());
  size_t index = 0;
  while (index + kBlock <= size && a.substr(index, kBlock) == b.substr(index, kBlock)) {
    index += kBlock;
  }
  while (index < size && a[index] == b[index]) ++index;
  return index;
}

// Writes what differs from the value that is there. Counts as a change even if nothing does.
void write_value(DataContext& context, const store::HashedKey& key, store::Entry* entry,
                 std::string_view value) {
  store::Writer& writer = context.writer();
  if (entry == nullptr) {
    writer.put_string(key, {.bytes = value}, store::kNoExpiry);
    return;
  }
  const std::string_view before = entry->string().bytes;
  if (value.size() < before.size()) {
    writer.put_string(key, {.bytes = value}, entry->expire_at_ms());
    return;
  }
  const size_t first = first_difference(before, value);
  if (first == value.size()) return writer.count_change();
  size_t end = value.size();
  if (end == before.size()) {
    while (before[end - 1] == value[end - 1]) --end;
  }
  // SETRANGE would leave the count that a Redis follower has cached in the value.
  store::Substitution substitution(writer);
  writer.set_range(key, *entry, first, value.substr(first, end - first));
  substitution.finish({"SET", key.bytes, value, "KEEPTTL"});
}

// Adds elements to a dense value, of which each changes two bytes. True if one did.
bool add_to_dense(DataContext& context, const store::HashedKey& key, store::Entry* entry) {
  const auto write = [&](const hll::Patch& patch) {
    if (patch.bytes.empty()) return false;
    entry = &context.writer().set_range(key, *entry, patch.at, patch.bytes);
    return true;
  };
  bool is_changed = false;
  for (const std::string_view element : context.arguments().subspan(2)) {
    is_changed |= write(hll::raise_dense(entry->string().bytes, hll::register_of(element)));
  }
  if (is_changed && write(hll::forget_estimate(entry->string().bytes))) {
    context.writer().count_as_one(2);
  }
  return is_changed;
}

// The same for a sparse one, or one that is to be made; nothing, and an error is the reply, if it
// is corrupt.
std::optional<bool> add_to_sparse(DataContext& context, const store::HashedKey& key,
                                  store::Entry* entry) {
  std::string value = value_of(entry);
  size_t changes = entry == nullptr ? 1 : 0;
  for (const std::string_view element : context.arguments().subspan(2)) {
    const hll::Raised raised =
        hll::raise(value, hll::register_of(element), context.settings().hll_sparse_max_bytes);
    if (raised == hll::Raised::corrupt) {
      context.reply().error(errors::kCorruptHyperLogLog);
      return std::nullopt;
    }
    if (raised == hll::Raised::yes) ++changes;
  }
  if (changes == 0) return false;
  write_value(context, key, entry, value);
  for (; changes > 1; --changes) context.writer().count_change();
  return true;
}

// Raises the registers to those of an entry. False, and an error is the reply, if it holds none.
bool gather(DataContext& context, const store::Entry* entry, hll::Registers& registers) {
  if (!check_value(context, entry)) return false;
  if (entry == nullptr) return true;
  context.breath().copied(entry->string().size());
  if (hll::merge_into(registers, entry->string().bytes)) return true;
  context.reply().error(errors::kCorruptHyperLogLog);
  return false;
}

// A read may run on any replica, so it caches its result beside the value, and not in it.
void reply_estimate(DataContext& context, store::Entry* entry) {
  if (!check_value(context, entry)) return;
  if (entry == nullptr) return context.reply().integer(0);
  const std::string_view value = entry->string().bytes;
  if (uint64_t remembered = 0; hll::remembered_estimate(value, remembered)) {
    return context.reply().integer(static_cast<int64_t>(remembered));
  }
  std::optional<uint64_t> estimate = entry->memo();
  if (!estimate) {
    context.breath().copied(value.size());
    estimate = hll::estimate(value);
    if (!estimate) return context.reply().error(errors::kCorruptHyperLogLog);
    entry->set_memo(*estimate);
  }
  context.reply().integer(static_cast<int64_t>(*estimate));
}

// Returns the dense form of `before` with the registers of a union that includes it.
std::string merged_dense(std::string_view before, const hll::Registers& registers) {
  std::string value = hll::dense_value(before, registers);
  if (value != before) {
    const hll::Patch patch = hll::forget_estimate(value);
    value.replace(patch.at, patch.bytes.size(), patch.bytes);
  }
  return value;
}

// The same for a sparse value, which stays sparse while it fits. REQUIRES: its runs fit.
std::string merged_sparse(DataContext& context, std::string value,
                          const hll::Registers& registers) {
  const uint64_t sparse_max = context.settings().hll_sparse_max_bytes;
  // Raising a register searches the runs, so it is done only where the union differs.
  const auto own = std::make_unique<hll::Registers>();
  static_cast<void>(hll::merge_into(*own, value));
  for (uint32_t index = 0; index < hll::kRegisters; ++index) {
    constexpr uint32_t kGroup = 8;
    if (index % kGroup == 0 && std::memcmp(&registers[index], &(*own)[index], kGroup) == 0) {
      index += kGroup - 1;
      continue;
    }
    if (registers[index] == (*own)[index]) continue;
    context.step();
    static_cast<void>(hll::raise(value, {index, registers[index]}, sparse_max));
    if (hll::is_dense(value)) return merged_dense(value, registers);
  }
  return value;
}

void reply_registers(DataContext& context, std::string_view value) {
  const auto registers = std::make_unique<hll::Registers>();
  if (!hll::merge_into(*registers, value)) {
    return context.reply().error(errors::kCorruptHyperLogLog);
  }
  context.reply().array(hll::kRegisters);
  for (const uint8_t each : *registers) context.reply().integer(each);
}

}  // namespace

void handle_pfadd(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_value(context, entry)) return;
  const bool is_dense = entry != nullptr && hll::is_dense(entry->string().bytes);
  store::Substitution substitution(context.writer());
  const std::optional<bool> is_changed =
      is_dense ? add_to_dense(context, key, entry) : add_to_sparse(context, key, entry);
  substitution.finish({"PFADD"}, context.arguments().subspan(1));
  if (!is_changed) return;
  if (*is_changed) context.notify(store::EventClass::string, "pfadd", key.bytes);
  context.reply().integer(*is_changed ? 1 : 0);
}

void handle_pfcount(DataContext& context) {
  if (context.count() == 2) return reply_estimate(context, context.find_for_read(context.key(1)));
  const auto registers = std::make_unique<hll::Registers>();
  for (size_t index = 1; index < context.count(); ++index) {
    if (!gather(context, context.find_for_read(context.key(index)), *registers)) return;
  }
  context.reply().integer(static_cast<int64_t>(hll::estimate(*registers)));
}

void handle_pfmerge(DataContext& context) {
  const auto registers = std::make_unique<hll::Registers>();
  bool is_dense = false;
  for (size_t index = 1; index < context.count(); ++index) {
    const store::Entry* entry = context.find_for_read(context.key(index));
    if (!gather(context, entry, *registers)) return;
    is_dense |= entry != nullptr && hll::is_dense(entry->string().bytes);
  }
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  write_value(context, key, entry,
              is_dense ? merged_dense(value_of(entry), *registers)
                       : merged_sparse(context, value_of(entry), *registers));
  context.notify(store::EventClass::string, "pfadd", key.bytes);
  context.reply().ok();
}

void handle_pfdebug(DataContext& context) {
  const std::string_view word = context.argument(1);
  const store::HashedKey key = context.key(2);
  store::Entry* entry = context.find_for_write(key);
  if (entry == nullptr) return context.reply().error(errors::kNoSuchHyperLogLog);
  if (!check_value(context, entry)) return;
  const std::string_view value = entry->string().bytes;
  const bool is_dense = hll::is_dense(value);
  if (is(word, "DECODE")) {
    if (is_dense) return context.reply().error(errors::kNotSparse);
    return context.reply().bulk(hll::runs_text(value));
  }
  if (is(word, "ENCODING")) return context.reply().simple(is_dense ? "dense" : "sparse");
  const bool shows = is(word, "GETREG");
  if (!shows && !is(word, "TODENSE")) {
    return context.reply().error(errors::unknown_pfdebug(word));
  }
  std::string dense(value);
  if (!hll::make_dense(dense)) return context.reply().error(errors::kCorruptHyperLogLog);
  if (!is_dense) write_value(context, key, entry, dense);
  if (shows) return reply_registers(context, dense);
  context.reply().integer(is_dense ? 0 : 1);
}

// Counts known numbers of elements in both forms, as a check of the arithmetic on this machine.
void handle_pfselftest(DataContext& context) {
  constexpr double kErrorMax = 0.05;  // six times the standard error
  constexpr uint64_t kSparseMax = 3000;
  constexpr uint64_t kElements = 100'000;
  std::string value = hll::empty_value();
  uint64_t next_check = 1;
  for (uint64_t count = 1; count <= kElements; ++count) {
    context.step();
    static_cast<void>(hll::raise(value, hll::register_of(std::to_string(count)), kSparseMax));
    if (count != next_check) continue;
    next_check *= 10;
    const auto registers = std::make_unique<hll::Registers>();
    const bool is_sound = hll::merge_into(*registers, value);
    const auto counted = static_cast<double>(hll::estimate(*registers));
    const auto expected = static_cast<double>(count);
    if (!is_sound || std::abs(counted - expected) > std::ceil(expected * kErrorMax)) {
      return context.reply().error(errors::kHyperLogLogTestFailed);
    }
  }
  context.reply().ok();
}

}  // namespace quoris::command
