#include "types/json/commands/draft.h"

#include <algorithm>
#include <utility>

#include "types/json/errors.h"

namespace quoris::types::json {

namespace {

store::Writer::RecordPut put_options(const store::Entry* entry, std::string_view event) {
  return {.type = store::Type::json,
          .expire_at_ms = entry == nullptr ? store::kNoExpiry : entry->expire_at_ms(),
          .event = event};
}

bool is_too_deep(const Edit& edit) {
  if (edit.operation == Operation::splice_string) return false;
  const size_t depth = edit.position.size() + (edit.operation == Operation::replace ? 0 : 1);
  const char* const end = edit.bytes.data() + edit.bytes.size();
  for (const char* at = edit.bytes.data(); at != end; at = packed::skip(at)) {
    if (depth + packed::depth_of(at) > kDepthMax) return true;
  }
  return false;
}

}  // namespace

Value Draft::root() {
  if (records_.empty()) return entry_ != nullptr ? root_of(*entry_) : Value();
  return edited().root();
}

bool Draft::is_untouched(Position position) const {
  constexpr size_t kEditsMax = 32;
  RecordReader reader(records_);
  size_t edits = 0;
  for (Edit edit; reader.next(edit);) {
    const auto [mine, other] = std::ranges::mismatch(position, edit.position);
    if (mine == position.end() || other == edit.position.end() || ++edits > kEditsMax) return false;
  }
  return true;
}

Document& Draft::edited() {
  if (!copy_ && entry_ != nullptr && entry_->is_large()) {
    copy_ = store::record_value<Document>(*entry_).share();
  } else if (!copy_) {
    copy_ =
        std::make_unique<Document>(entry_ != nullptr ? entry_->block() : Value().bytes(), breath_);
  }
  copy_->change(std::string_view(records_).substr(applied_), breath_);
  applied_ = records_.size();
  return *copy_;
}

void Draft::replace(Position position, std::string_view value) {
  add({.position = position, .bytes = value});
}

void Draft::splice(Position position, Kind kind, size_t index, size_t removed,
                   std::string_view bytes) {
  add({.operation = splice_of(kind),
       .position = position,
       .index = index,
       .removed = removed,
       .bytes = bytes});
}

void Draft::add(const Edit& edit) {
  if (error_) return;
  // Records can be larger than their result, because they hold positions.
  if (records_.size() + edit.bytes.size() > 2 * kDocumentBytesMax) return fail(errors::kTooLarge);
  if (!claim_.grow_to(records_.size() + edit.bytes.size())) return fail(kNoMemoryForCommand);
  if (is_too_deep(edit)) return fail(errors::kTooDeep);
  breath_.work(1 + edit.bytes.size() / kBytesPerStep);
  append_record(records_, edit);
}

void Draft::fail(std::string error) {
  if (!error_) error_ = std::move(error);
}

bool Draft::finish() {
  if (error_) return false;
  // An edit adds its bytes, and three to each header around it: under four times its record.
  const size_t old_size = entry_ != nullptr ? root_of(*entry_).packed_size() : 0;
  if (old_size + 4 * records_.size() > kDocumentBytesMax &&
      root().packed_size() > kDocumentBytesMax) {
    fail(errors::kTooLarge);
  }
  return !error_;
}

// Finding the growth applies the edits to a copy, so it is left out for short ones.
MemoryNeed Draft::memory_need() {
  constexpr size_t kShortRecordsMax = 1 << 20;
  MemoryNeed need{.allocated = records_.size(), .logged = records_.size()};
  if (records_.size() > kShortRecordsMax) {
    need.kept = net_growth(root().packed_size(), exists() ? original().packed_size() : 0);
  }
  return need;
}

void Draft::commit(store::Writer& writer, const store::HashedKey& key, std::string_view event) {
  if (records_.empty()) return writer.notify(store::EventClass::module, event, key.bytes);
  if (entry_ != nullptr && entry_->is_large()) {
    copy_.reset();  // so that the document's blocks are changed in place
    entry_ = &writer.change(key, entry_,
                            {.type = store::Type::json, .records = records_, .event = event});
    if (root_of(*entry_).packed_size() > kSmallBytesMax) return;
    std::string& block = writer.record_buffer();
    root_of(*entry_).pack(block);
    writer.put(key, block, put_options(entry_, {}));
  } else if (const Value value = edited().root(); value.packed_size() > kSmallBytesMax) {
    writer.put(key, std::move(copy_), put_options(entry_, event));
  } else {
    std::string& block = writer.record_buffer();
    value.pack(block);
    writer.put(key, block, put_options(entry_, event));
  }
}

void put_document(store::Writer& writer, const store::HashedKey& key, const store::Entry* entry,
                  std::string_view value, std::string_view event, Breath& breath) {
  if (value.size() <= kSmallBytesMax) {
    writer.put(key, value, put_options(entry, event));
  } else {
    writer.put(key, std::make_unique<Document>(value, breath), put_options(entry, event));
  }
}

}  // namespace quoris::types::json
