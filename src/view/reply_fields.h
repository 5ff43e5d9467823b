// Fields: writes a reply of names and values, as a map or, in RESP2, a flat array. The destructor
// closes the reply. A renamed field keeps its position under its old name (the alias) and is
// repeated under its new name at the end, so that clients that read by index keep working.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/reply_writer.h"
#include "server/stats/aliased_name.h"

namespace quoris::server {

class Fields {
 public:
  explicit Fields(resp::ReplyWriter& reply) : reply_(reply), deferred_(reply.open()) {}

  ~Fields() {
    for (const auto& [name, write] : renamed_) write(name);
    reply_.close_map(deferred_, count_);
  }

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

  void text(const Aliased& field, std::string_view value) {
    aliased(field, [this, kept = std::string(value)](std::string_view name) { text(name, kept); });
  }

  template <class Number>
  void number(const Aliased& field, Number value) {
    aliased(field, [this, value](std::string_view name) { number(name, value); });
  }

  // `write` adds one field with the given name. It is called twice: here and in the destructor.
  void aliased(const Aliased& field, std::function<void(std::string_view)> write) {
    write(field.alias);
    renamed_.emplace_back(field.name, std::move(write));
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
  std::vector<std::pair<std::string_view, std::function<void(std::string_view)>>> renamed_;
};

}  // namespace quoris::server
