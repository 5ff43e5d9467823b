#include "types/loader/dump_reader.h"

#include <utility>

namespace quoris::loader {

DumpReader::DumpReader(ByteInput& input, bool validates, LargeValueSink sink)
    : input_(input), options_{.validates = validates} {
  options_.on_release = [this, store = std::move(sink)](std::string_view bytes) {
    file_->skip(bytes);
    if (store) input_.check(store(bytes));
  };
}

Result<DumpReader::Found> DumpReader::next() {
  const Found found = input_.is_waiting() ? Found::nothing : read_next();
  if (!input_.is_good()) return input_.status().error();
  return found;
}

DumpReader::Found DumpReader::read_next() {
  if (!file_) {
    const std::string_view signature = input_.take(rdb::kFileHeaderBytes);
    if (!rdb::is_file(signature)) {
      if (!input_.is_waiting()) input_.fail("it has no RDB header");
      return Found::nothing;
    }
    file_.emplace(signature);
  }
  if (!value_) {
    const Found found = read_key_header();
    if (found != Found::key || !key_.library.empty()) return found;
    value_.emplace(key_.rdb_type, input_, options_);
  }
  if (rdb::refers_to_template(rdb::ValueType{key_.rdb_type})) return read_template_hash();
  if (!value_->advance()) return Found::nothing;
  key_.outline = value_->take_outline();
  key_.bytes = input_.release();
  file_->skip(key_.bytes);
  value_.reset();
  return Found::key;
}

DumpReader::Found DumpReader::read_template_hash() {
  const auto read = [this](rdb::ByteReader& reader) {
    expanded_hash_ = file_->hash_templates().expand(rdb::ValueType{key_.rdb_type}, reader);
  };
  if (!input_.parse(read)) return Found::nothing;
  file_->skip(input_.release());
  key_.rdb_type = raw(rdb::ValueType::hash);
  key_.outline.type = store::Type::hash;
  key_.outline.size = expanded_hash_.size();
  key_.bytes = expanded_hash_;
  value_.reset();
  return Found::key;
}

// Reads up to the next value, or behind the next library.
DumpReader::Found DumpReader::read_key_header() {
  for (;;) {
    rdb::FileKey header;
    file_->go_on(input_.rest());
    const Result<bool> found = file_->next_header(header);
    input_.take(file_->done());
    input_.release();
    if (found) {
      key_ = {.library = std::string(header.library),
              .db = header.db,
              .name = std::string(header.key),
              .expire_at_ms = header.expire_at_ms,
              .idle_s = header.idle_s,
              .frequency = header.frequency,
              .rdb_type = header.type,
              .lacks = header.value.lacks,
              .value_offset = input_.position()};
      return *found ? Found::key : Found::end;
    }
    if (input_.grow(file_->missing())) continue;
    if (!input_.is_waiting()) input_.check(found.error());
    return Found::nothing;
  }
}

}  // namespace quoris::loader
