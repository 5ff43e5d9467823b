// The calling thread's stack with function names and source lines, through libbacktrace.
//
// This is for a process that is about to die: libbacktrace never frees the tables that it reads.
// Only demangling uses the heap.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string_view>

namespace quoris::net {

// The id by which debuggers find the executable's separate debug symbols. Empty if it has none.
[[nodiscard]] std::span<const uint8_t> build_id();

// A symbol as it is written in C++, or unchanged if it cannot be demangled.
class DemangledName {
 public:
  explicit DemangledName(const char* symbol);
  ~DemangledName();

  DemangledName(const DemangledName&) = delete;
  DemangledName& operator=(const DemangledName&) = delete;

  [[nodiscard]] std::string_view text() const { return owned_ != nullptr ? owned_ : symbol_; }

 private:
  const char* symbol_;
  char* owned_;
};

struct StackFrame {
  size_t depth = 0;  // an inlined function has the depth and address of its caller
  uintptr_t address = 0;
  std::string_view function = "?";
  std::string_view file = "?";  // the executable or library, if `line` is 0
  int line = 0;
};

class StackTrace {
 public:
  // Takes the innermost frames. In a signal handler, it leaves out the handler's own.
  [[nodiscard]] static StackTrace capture();

  // Addresses are relative to the executable's load address, as addr2line takes them.
  [[nodiscard]] std::span<const uintptr_t> addresses() const { return {addresses_.data(), size_}; }

  // Visits the frames, innermost first. A frame's strings are valid during the call only.
  void symbolise(const std::function<void(const StackFrame&)>& visit) const;

 private:
  static constexpr size_t kDepthMax = 64;

  uintptr_t load_address_ = 0;
  std::array<uintptr_t, kDepthMax> addresses_{};
  size_t size_ = 0;
};

}  // namespace quoris::net
