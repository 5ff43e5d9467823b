#include "server/exec/scripts/script_memory.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "base/units.h"
#include "command/table.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

constexpr uint64_t kUncheckedScriptWrites = 64 << 10;

uint64_t data_without_scripts(Storage& storage) {
  return storage.data_memory() - storage.owner().script_memory();
}

}  // namespace

uint64_t script_cache_limit(Storage& storage) {
  const uint64_t limit = storage.budget().data_limit();
  return std::max({net_growth(limit, data_without_scripts(storage)) / 2, limit / 16, 4 * kMiB});
}

bool ScriptMemory::make_room(const MemoryNeed& need) {
  const uint64_t held = parts_.storage.owner().script_memory();
  const uint64_t bytes = need.allocated + need.replied;
  if (parts_.storage.budget().take(bytes, {.priority = parts_.priority, .held = held})) {
    return quoris::make_room(parts_.command_memory, {.replied = need.replied});
  }
  refuse(fmt::format("scripts take {} bytes, and need {} more", held, bytes));
  return false;
}

bool ScriptMemory::has_room(uint64_t bytes) const {
  return bytes <= parts_.storage.budget().available();
}

bool ScriptMemory::admit_undo(uint64_t bytes) {
  return parts_.exec.request_memory().take(*parts_.caller, parts_.command, bytes, "its undo log");
}

void ScriptMemory::refuse(std::string_view reason) {
  if (parts_.caller == nullptr) return;
  ++parts_.exec.transaction_memory().refusals;
  parts_.storage.memory_incidents().report(MemoryAction::refused, *parts_.caller, parts_.command,
                                           reason);
}

bool ScriptMemory::admit(const command::Command& command,
                         std::span<const std::string_view> arguments) {
  constexpr uint64_t kBytesPerArgument = 128;  // each may become a mutation and an undo record
  const uint64_t bytes = total_length(arguments);
  unchecked_bytes_ += bytes + kBytesPerArgument * arguments.size();
  if (!command.has(command::write)) {
    sent_bytes_ += bytes;
    has_published_ = has_published_ || command.may_change_data();
  }
  // Scripts may pass the data limit, so beyond it even the smallest ones are checked.
  const bool grows = command.has(command::denyoom);
  const bool is_due = unchecked_bytes_ > kUncheckedScriptWrites ||
                      (grows && parts_.exec.dispatcher().is_out_of_memory());
  if (!is_due || parts_.command_memory == nullptr) [[likely]]
    return true;
  unchecked_bytes_ = 0;
  return (!grows || has_room_for_data(bytes)) && has_room_for_copies(command, bytes);
}

// As in Redis, `maxmemory` doesn't stop a script that has written or has the flag allow-oom.
bool ScriptMemory::has_room_for_data(uint64_t bytes) {
  const uint64_t limit = parts_.storage.budget().data_limit_with_margin();
  if (parts_.runtime.values().maxmemory != 0 ||
      data_without_scripts(parts_.storage) + bytes <= limit) {
    return true;
  }
  refuse(fmt::format("its script would take the data beyond {} bytes", limit));
  return false;
}

bool ScriptMemory::has_room_for_copies(const command::Command& command, uint64_t bytes) {
  Storage& storage = parts_.storage;
  const uint64_t heap = storage.used_memory();
  if (first_heap_bytes_ == 0) first_heap_bytes_ = heap;
  const bool is_write = command.has(command::write);
  // A write that adds data leaves room for the deletes that must follow.
  const uint64_t next = bytes + (command.has(command::denyoom) ? kMiB : kUncheckedScriptWrites);
  const uint64_t growth = net_growth(heap, first_heap_bytes_);
  // The batch and the undo log move when they grow, which is over before the batch is copied.
  const uint64_t moved =
      std::max<uint64_t>(storage.outbox().open_batch().size_bytes(),
                         std::min<uint64_t>(parts_.exec.undo().memory(), growth));
  // Messages without subscribers and repeated keys are dropped at once, which the heap shows.
  // The heap already has two of a key's four copies.
  const uint64_t copies = parts_.exec.sequenced() != nullptr && has_published_ ? 4 : 2;
  const uint64_t messages =
      parts_.runtime.replication() == nullptr ? 0 : copies * std::min(sent_bytes_, growth + bytes);
  MemoryGuard& memory = *parts_.command_memory;
  return memory.make_room({.allocated = next + moved}) &&
         memory.make_room({.allocated = next + messages,
                           .logged = kUncheckedScriptWrites + (is_write ? bytes : 0)});
}

}  // namespace quoris::server
