// Builder: makes a packed value from the events of a parser.
//
// If an object repeats a name, the member keeps its first position and gets the last value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "types/json/document/packed.h"
#include "types/json/limits.h"
#include "types/json/text/output.h"

namespace quoris::types::json {

class Builder {
 public:
  void null() { out_.append(static_cast<char>(packed::kNull)); }

  void boolean(bool value) {
    out_.append(static_cast<char>(value ? packed::kTrue : packed::kFalse));
  }

  void number(const Number& value) {
    out_.commit(packed::put_number(out_.reserve(packed::kNumberMax), value));
  }

  // Takes an integer of the whole unsigned range.
  void unsigned_number(uint64_t value) {
    number(value > INT64_MAX ? Number(value) : Number(static_cast<int64_t>(value)));
  }

  // A string value, or the name of the next member.
  void string(std::string_view text) {
    char* const at = out_.reserve(packed::kNumberMax + text.size());
    char* const body = packed::put_header(at, Kind::string, text.size());
    out_.commit(body + text.copy(body, text.size()));
  }

  // Starts an array or an object. Returns false if that is too deep.
  [[nodiscard]] bool open() {
    if (depth_ == kDepthMax) return false;
    starts_[depth_++] = static_cast<uint32_t>(out_.size());
    out_.commit(out_.reserve(packed::kNumberMax) + packed::kHeaderMax);
    return true;
  }

  [[gnu::noinline]] void close(Kind kind);

  // Parsers stop when this is true. Open containers count a few bytes more than they will have.
  [[nodiscard]] bool is_too_large() const {
    return out_.size() > kDocumentBytesMax + depth_ * packed::kHeaderMax;
  }

  // REQUIRES: one value is complete.
  [[nodiscard]] std::string_view value() const { return out_.view(); }

  void clear() {
    out_.clear();
    depth_ = 0;
  }

 private:
  Output out_;
  size_t depth_ = 0;
  uint32_t starts_[kDepthMax] = {};  // of the open containers
};

}  // namespace quoris::types::json
