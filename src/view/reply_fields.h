// Fields: writes a reply of names and values, as a map or, in RESP2, a flat array. The destructor
// closes the reply. Some clients read by index, so a new field goes to the end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "resp/reply_writer.h"

namespace quoris::server {

class Fields {
 public:
  explicit Fields(resp::ReplyWriter& reply) : reply_(reply), deferred_(reply.open()) {}

  ~Fields() { reply_.close_map(deferred_, count_); }

  Fields(const Fields&) = delete;
  Fields& operator=(const Fields&) = delete;

  void text(std::string_view name, std::string_view value) {
    begin(name);
    reply_.bulk(value);
  }

  template <class Number>
  void number(std::string_view name, Number value) {
    begin(name);
    reply_.integer(static_cast<int64_t>(value));
  }

  template <class Number>
  void number(std::string_view name, const std::optional<Number>& value) {
    if (value) return number(name, *value);
    begin(name);
    reply_.null();
  }

  // Writes the name of a field. The caller writes the value.
  void begin(std::string_view name) {
    ++count_;
    reply_.bulk(name);
  }

  [[nodiscard]] resp::ReplyWriter& reply() { return reply_; }

 private:
  resp::ReplyWriter& reply_;
  resp::ReplyWriter::Deferred deferred_;
  size_t count_ = 0;
};

}  // namespace quoris::server
