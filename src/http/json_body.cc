#include "http/json_body.h"

#include <fmt/format.h>

#include <cmath>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/json_writer.h"
#include "base/text.h"
#include "http/encodings.h"
#include "http/response.h"

namespace quoris::http {

namespace {

constexpr int64_t kExactMax = int64_t{1} << 53U;

std::string scalar_json(const ReplyToken& token) {
  if (token.is_error()) return error_json(parts_of_error(token.text));
  std::string json;
  JsonWriter writer(json);
  if (token.type == ':') {
    const std::optional<int64_t> value = parse_int64(token.text);
    const bool is_exact = value && *value >= -kExactMax && *value <= kExactMax;
    is_exact ? writer.number(*value) : writer.text(token.text);
  } else if (token.type == ',') {
    const std::optional<double> value = parse_double(token.text);
    value&& std::isfinite(*value) ? writer.number(*value) : writer.text(token.text);
  } else if (token.type == '#') {
    writer.boolean(token.text == "t");
  } else {
    writer.null();
  }
  return json;
}

}  // namespace

// The last part, if it has no reply yet.
JsonBody::Part& JsonBody::open_part() {
  if (parts_.empty() || !parts_.back().slices.empty()) parts_.emplace_back();
  return parts_.back();
}

void JsonBody::add_json(std::string_view json) { open_part().prefix += json; }

void JsonBody::add_value(Reply&& reply, std::span<const std::string_view> names) {
  Part& part = open_part();
  part.slices = std::move(reply.slices);
  part.is_binary = std::move(reply.is_binary);
  part.names = names;
  for (const std::string& slice : part.slices) bytes_left_ += slice.size();
}

void JsonBody::add_result(Reply&& reply) {
  const bool is_error = reply.value.kind == resp::Value::Kind::error;
  if (!is_error) add_json("{\"result\":");
  add_value(std::move(reply));
  if (!is_error) add_json("}");
}

std::string JsonBody::next_slice() {
  std::string out;
  size_t converted = 0;
  while (!is_done() && converted < kReplySliceBytes) {
    Part& part = parts_[part_];
    out += std::exchange(part.prefix, {});
    if (slice_ == part.slices.size()) {
      ++part_;
      slice_ = 0;
      flag_ = 0;
      continue;
    }
    const std::string slice = std::move(part.slices[slice_++]);
    converted += slice.size();
    for (std::string_view rest = slice; !rest.empty();) {
      const ReplyToken token = tokenizer_.next(rest);
      if (token.type != 0) write_token(token, out);
    }
  }
  bytes_left_ -= converted;
  return out;
}

void JsonBody::write_token(const ReplyToken& token, std::string& out) {
  if (token.is_first) {
    write_separator(out);
    if (token.is_string() || token.type == '%') is_binary_ = parts_[part_].is_binary[flag_++];
  }
  if (token.is_string()) {
    write_string(token, out);
  } else if (token.is_aggregate()) {
    Aggregate aggregate;
    if (open_.empty()) aggregate.names = parts_[part_].names;
    aggregate.is_object = !aggregate.names.empty() || (token.type == '%' && !is_binary_);
    out += aggregate.is_object ? '{' : '[';
    open_.push_back(aggregate);
  } else {
    out += scalar_json(token);
  }
  for (size_t i = 0; i < token.closes; ++i) {
    out += open_.back().is_object ? '}' : ']';
    open_.pop_back();
  }
}

void JsonBody::write_separator(std::string& out) {
  if (open_.empty()) return;
  Aggregate& parent = open_.back();
  const size_t index = parent.items++;
  const bool follows_key = parent.is_object && parent.names.empty() && index % 2 == 1;
  if (index > 0) out += follows_key ? ':' : ',';
  if (index < parent.names.size()) out += fmt::format("\"{}\":", parent.names[index]);
}

void JsonBody::write_string(const ReplyToken& token, std::string& out) {
  if (token.is_first) out += is_binary_ ? "{\"base64\":\"" : "\"";
  if (is_binary_) {
    unencoded_ += token.text;
    const size_t count = unencoded_.size() - (token.is_last ? 0 : unencoded_.size() % 3);
    out += encode_base64(std::string_view(unencoded_).substr(0, count));
    unencoded_.erase(0, count);
  } else {
    std::string quoted;
    JsonWriter(quoted).text(token.text);
    out.append(quoted, 1, quoted.size() - 2);
  }
  if (token.is_last) out += is_binary_ ? "\"}" : "\"";
}

}  // namespace quoris::http
