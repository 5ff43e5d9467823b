#include "types/json/document/records.h"

#include "base/varint.h"

namespace quoris::types::json {

namespace {

void append_varint(std::string& out, uint64_t number) {
  char bytes[kVarintMax];
  out.append(bytes, static_cast<size_t>(put_varint(bytes, number) - bytes));
}

bool has_valid_bytes(const Edit& edit) {
  const size_t depth_left = kDepthMax - edit.position.size();
  if (edit.operation == Operation::replace) return packed::is_valid_value(edit.bytes, depth_left);
  if (edit.operation == Operation::splice_string) return true;
  return depth_left > 0 &&
         packed::is_valid_run(edit.bytes, target_kind(edit.operation), depth_left - 1);
}

// Returns the bytes of a packed target that an edit removes.
std::string_view removed_bytes(const char* target, const Edit& edit) {
  if (edit.operation == Operation::replace) return {target, packed::skip(target)};
  const std::string_view body = packed::body_of(target);
  const Kind kind = packed::kind_of(target);
  if (kind == Kind::string) return body.substr(edit.index, edit.removed);
  const char* const first = packed::skip_items(body.data(), edit.index, kind);
  return {first, packed::skip_items(first, edit.removed, kind)};
}

}  // namespace

Kind target_kind(Operation splice) {
  if (splice == Operation::splice_string) return Kind::string;
  return splice == Operation::splice_array ? Kind::array : Kind::object;
}

Operation splice_of(Kind kind) {
  if (kind == Kind::string) return Operation::splice_string;
  return kind == Kind::array ? Operation::splice_array : Operation::splice_object;
}

void append_record_head(std::string& out, const Edit& edit, size_t size) {
  out.push_back(static_cast<char>(edit.operation));
  append_varint(out, edit.position.size());
  for (const uint32_t index : edit.position) append_varint(out, index);
  append_varint(out, edit.index);
  append_varint(out, edit.removed);
  append_varint(out, size);
}

void append_record(std::string& out, const Edit& edit) {
  append_record_head(out, edit, edit.bytes.size());
  out.append(edit.bytes);
}

bool RecordReader::next(Edit& edit) {
  if (rest_.empty()) return false;
  const char* at = rest_.data();
  const char* const end = at + rest_.size();
  const auto operation = static_cast<Operation>(*at++);
  if (operation < Operation::replace || operation > Operation::splice_string) return false;
  bool is_sound = true;
  const auto number = [&] {
    uint64_t value = 0;
    is_sound = is_sound && get_varint(at, end, value) && value <= UINT32_MAX;
    return static_cast<uint32_t>(value);
  };
  const size_t depth = number();
  if (depth > kDepthMax) return false;
  for (size_t i = 0; i < depth; ++i) position_[i] = number();
  edit.operation = operation;
  edit.position = {position_.data(), depth};
  edit.index = number();
  edit.removed = number();
  const size_t bytes = number();
  if (!is_sound || bytes > static_cast<size_t>(end - at)) return false;
  edit.bytes = {at, bytes};
  rest_ = {at + bytes, end};
  return true;
}

bool are_records(std::string_view bytes) {
  RecordReader reader(bytes);
  for (Edit edit; reader.next(edit);) {
    if (!has_valid_bytes(edit)) return false;
  }
  return reader.is_at_end() && !bytes.empty();
}

void edit_packed(std::string_view run, const char* value, Position rest, const Edit& edit,
                 std::string& out) {
  // The values around the changed bytes, from the outside in, each of which gets a new header.
  const char* enclosing[kDepthMax + 1];
  size_t body_sizes[kDepthMax + 1];
  size_t depth = 0;
  for (const uint32_t index : rest) {
    const Kind kind = packed::kind_of(value);
    enclosing[depth++] = value;
    value = packed::skip_items(packed::body_of(value).data(), index, kind);
    value = packed::value_of_item(value, kind);
  }
  if (edit.operation != Operation::replace) enclosing[depth++] = value;
  const std::string_view removed = removed_bytes(value, edit);

  size_t old_size = removed.size();
  size_t new_size = edit.bytes.size();
  for (size_t i = depth; i-- > 0;) {
    body_sizes[i] = packed::body_of(enclosing[i]).size() - old_size + new_size;
    old_size = static_cast<size_t>(packed::skip(enclosing[i]) - enclosing[i]);
    new_size = packed::header_size(packed::kind_of(enclosing[i]), body_sizes[i]) + body_sizes[i];
  }

  out.reserve(out.size() + run.size() - old_size + new_size);
  const char* copied = run.data();
  for (size_t i = 0; i < depth; ++i) {
    out.append(std::string_view(copied, enclosing[i]));
    packed::append_header(out, packed::kind_of(enclosing[i]), body_sizes[i]);
    copied = packed::body_of(enclosing[i]).data();
  }
  out.append(std::string_view(copied, removed.data())).append(edit.bytes);
  out.append(std::string_view(removed.data() + removed.size(), run.data() + run.size()));
}

}  // namespace quoris::types::json
