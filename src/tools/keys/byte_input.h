// ByteInput: a window on a stream of bytes, for parsers that work on contiguous memory.
//
// Consumed bytes stay in held() until release(), so the caller decides how much memory is used.
// The first failure is sticky, and all later reads yield nothing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "rdb/byte_reader.h"

namespace quoris::tools {

// Returns the next bytes, which are valid until the next call. At the end they are empty.
using ByteSource = std::function<Result<std::string_view>()>;

// Returns a source that starts at this offset of a file. It invalidates the previous one.
using SeekableSource = std::function<ByteSource(uint64_t offset)>;

// A memory-mapped file, or a part of one.
struct FileBytes {
  std::string_view bytes;
  // Removes these bytes from the resident set. They stay readable.
  void (*page_out)(std::string_view) = nullptr;

  [[nodiscard]] ByteSource source(uint64_t offset = 0) const;
};

// Makes a sequential file seekable. Seeking backwards opens it again.
[[nodiscard]] SeekableSource make_seekable(std::function<ByteSource()> open);

class ByteInput {
 public:
  explicit ByteInput(ByteSource source) : source_(std::move(source)) {}

  explicit ByteInput(std::string_view bytes) : window_(bytes) {}

  ByteInput(const ByteInput&) = delete;
  ByteInput& operator=(const ByteInput&) = delete;

  [[nodiscard]] const Status& status() const { return status_; }

  [[nodiscard]] bool is_good() const { return status_.has_value(); }

  [[nodiscard]] uint64_t position() const { return discarded_ + at_; }

  // These views are valid until the next read.
  [[nodiscard]] std::string_view rest() const { return window_.substr(at_); }

  [[nodiscard]] std::string_view held() const { return window_.substr(held_, at_ - held_); }

  std::string_view release() {
    const std::string_view bytes = held();
    held_ = at_;
    return bytes;
  }

  // Extends rest() to `size` bytes. Returns false if the input ends before that.
  bool fill(uint64_t size);
  // Extends rest() for a parser that has lacked `missing` bytes. Returns false at the end.
  bool grow(uint64_t missing);
  std::string_view take(uint64_t size);

  void check(Status status) {
    if (is_good() && !status) status_ = std::move(status);
  }

  void fail(std::string_view what = "it is damaged");

  // Calls `read(ByteReader&)` until it has had enough bytes, and consumes those that it has read.
  template <class Read>
  void parse(const Read& read) {
    while (is_good()) {
      rdb::ByteReader reader(rest());
      read(reader);
      if (reader.is_good()) {
        at_ = window_.size() - reader.rest().size();
        return;
      }
      if (!grow(reader.missing())) fail();
    }
  }

 private:
  ByteSource source_;  // null after its end
  std::string buffer_;
  std::string_view window_;
  uint64_t discarded_ = 0;
  size_t held_ = 0;
  size_t at_ = 0;
  Status status_ = ok();
};

}  // namespace quoris::tools
