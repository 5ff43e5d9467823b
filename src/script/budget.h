// Limits for native code that runs on behalf of a script.
//
// Lua's allocator and instruction hook see only Lua's own memory and instructions. A native
// function therefore reports its work to a WorkMeter, and builds its output in a ScriptBuffer.
// Both raise Lua errors: when the script is killed, and when it exceeds its memory limit.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "script/context.h"

namespace quoris::script {

// Polls the host at regular intervals of work. One unit is the cost of handling one byte.
class WorkMeter {
 public:
  explicit WorkMeter(lua_State* lua) : lua_(lua), context_(context_of(lua)) {}

  void spend(size_t units) {
    context_.work += units;
    if (context_.work >= kUnitsPerPoll) [[unlikely]]
      poll_host(lua_);
  }

  // For one Lua value that is read or created.
  void spend_on_value() { spend(kUnitsPerValue); }

  // For a step whose cost is unknown but bounded by the heap size: a callback, or the traversal of
  // a table, which also visits its deleted entries.
  void spend_on_scan() { spend(kUnitsPerValue + context_.used / kHeapBytesPerUnit); }

  // Some tens of microseconds. A poll costs one reading of the clock.
  static constexpr size_t kUnitsPerPoll = 32UL << 10;

 private:
  static constexpr size_t kUnitsPerValue = 16;
  static constexpr size_t kHeapBytesPerUnit = 1024;

  lua_State* lua_;
  Context& context_;
};

// Makes the argument at `index`, if it is a native function, report each call to a WorkMeter. A
// callback in Lua needs none, because it triggers the instruction hook.
void meter_callback(lua_State* lua, int index);

// The guard is asked about once for this many bytes.
inline constexpr size_t kMemoryStep = 64UL << 10;

// Returns the bytes that the script's own limit still allows.
[[nodiscard]] size_t memory_left(const Context& context);

// Returns true if the guard has `bytes` to spare, without ending anything for them.
[[nodiscard]] bool has_spare_memory(const Context& context, size_t bytes);

// Asks the guard, and ends the script if it refuses. Raises no error, so the allocator can call it.
[[nodiscard]] bool ask_guard(Context& context, const MemoryNeed& need);

// Ends the script at its next step, whether or not it catches errors.
void end_without_memory(Context& context);

void raise_out_of_memory(lua_State* lua);

// Raises "not enough memory" unless `bytes` more fit into the script's limit, and into the node.
// May collect garbage.
void require_memory(lua_State* lua, size_t bytes);

// The same for a reply that grows to `size`.
void require_reply_memory(lua_State* lua, size_t size, size_t growth);

// A growing string that counts against the script's memory limit and meters what is appended.
// Growth may collect garbage: appended Lua strings must be on the stack.
class ScriptBuffer {
 public:
  explicit ScriptBuffer(lua_State* lua) : lua_(lua), meter_(lua) {}

  ~ScriptBuffer();
  ScriptBuffer(const ScriptBuffer&) = delete;
  ScriptBuffer& operator=(const ScriptBuffer&) = delete;

  [[nodiscard]] std::string_view view() const { return {data_, size_}; }

  [[nodiscard]] size_t size() const { return size_; }

  void clear() { size_ = 0; }

  // Makes room for `count` more bytes, so that appending them leaves view() valid.
  void reserve(size_t count) {
    if (count > capacity_ - size_) [[unlikely]]
      grow(count);
  }

  void append(char byte) {
    reserve(1);
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a failed reserve() raises a Lua error
    data_[size_++] = byte;
    meter_.spend(1);
  }

  void append(std::string_view bytes);

  // Appends a number that "%.*g" prints as an integer at this precision, at a fraction of that
  // cost. Returns false, and appends nothing, unless it is sure of that.
  [[nodiscard]] bool append_integer(lua_Number number, int digits_max);

  // Pushes the content as a Lua string.
  void push();

 private:
  static constexpr size_t kInlineSize = 256;

  [[nodiscard]] bool is_inline() const { return data_ == inline_.data(); }

  void grow(size_t count);
  void reallocate(size_t capacity);

  lua_State* lua_;
  WorkMeter meter_;
  std::array<char, kInlineSize> inline_ = {};
  char* data_ = inline_.data();
  size_t size_ = 0;
  size_t capacity_ = kInlineSize;
};

}  // namespace quoris::script
