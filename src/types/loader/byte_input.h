// ByteInput: a window on a stream of bytes, for parsers that work on contiguous memory.
//
// Consumed bytes stay in held() until release(), so the caller decides how much memory is used.
// The first failure is sticky, and all later reads yield nothing.
//
// The bytes are pulled from a source, or pushed with add(). A read that lacks pushed bytes consumes
// nothing, and is repeated once is_waiting() is false.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "rdb/byte_reader.h"

namespace quoris::loader {

// Returns the next bytes, which are valid until the next call. At the end they are empty.
using ByteSource = std::function<Result<std::string_view>()>;

class ByteInput {
 public:
  explicit ByteInput(ByteSource source) : source_(std::move(source)) {}

  explicit ByteInput(std::string_view bytes) : window_(bytes) {}

  // An input for add(). It fails if a parser needs more than `bytes_max` in memory at once.
  explicit ByteInput(uint64_t bytes_max) : bytes_max_(bytes_max), is_open_(true) {}

  ByteInput(const ByteInput&) = delete;
  ByteInput& operator=(const ByteInput&) = delete;

  void add(std::string_view bytes, bool is_last) {
    append(bytes);
    is_open_ = !is_last;
  }

  [[nodiscard]] bool is_waiting() const { return is_open_ && rest().size() < wanted_; }

  [[nodiscard]] const Status& status() const { return status_; }

  [[nodiscard]] bool is_good() const { return status_.has_value(); }

  [[nodiscard]] uint64_t position() const { return discarded_ + at_; }

  // These views are valid until the next read or add().
  [[nodiscard]] std::string_view rest() const { return window_.substr(at_); }

  [[nodiscard]] std::string_view held() const { return window_.substr(held_, at_ - held_); }

  std::string_view release() {
    const std::string_view bytes = held();
    held_ = at_;
    return bytes;
  }

  // Extends rest() to `size` bytes. Otherwise returns false, and the input waits or has failed.
  bool require(uint64_t size);
  // Extends rest() for a parser that has lacked `missing` bytes. Returns false if it can't.
  bool grow(uint64_t missing);
  std::string_view take(uint64_t size);

  void check(Status status) {
    if (is_good() && !status) status_ = std::move(status);
  }

  void fail(std::string_view what = "it is damaged");

  // Calls `read(ByteReader&)` until it has had enough bytes, and consumes those that it has read.
  template <class Read>
  bool parse(const Read& read) {
    while (is_good()) {
      rdb::ByteReader reader(rest());
      read(reader);
      if (reader.is_good()) {
        at_ = window_.size() - reader.rest().size();
        wanted_ = 0;
        return true;
      }
      if (grow(reader.missing())) continue;
      if (!is_waiting()) fail();
      break;
    }
    return false;
  }

 private:
  void append(std::string_view bytes);
  void fill(uint64_t size);

  ByteSource source_;  // null after its end
  std::string buffer_;
  std::string_view window_;
  uint64_t discarded_ = 0;
  size_t held_ = 0;
  size_t at_ = 0;
  uint64_t bytes_max_ = UINT64_MAX;
  uint64_t wanted_ = 0;
  bool is_open_ = false;  // add() will bring more
  Status status_ = ok();
};

}  // namespace quoris::loader
