#include "types/json/document/document.h"

#include <utility>
#include <vector>

namespace quoris::types::json {

namespace {

constexpr size_t kHashPartBytes = size_t{256} << 10;
// Sizes are 32-bit numbers. No command gets near this one, so only damaged records reach it.
constexpr size_t kAppliedBytesMax = size_t{1} << 30;
// The work that an edit reports to Breath for each level of its position, where it scans a leaf.
constexpr size_t kUnitsPerLevel = 4;

bool fits(const Edit& edit, Value target) {
  if (edit.operation == Operation::replace) return true;
  return target.kind() == target_kind(edit.operation) && edit.index + edit.removed <= target.size();
}

// Returns a lower bound for the size of the edit's inverse.
size_t removed_bytes(const Edit& edit, Value target) {
  if (edit.operation == Operation::replace) return target.packed_size();
  if (edit.operation == Operation::splice_string || edit.removed == 0) return edit.removed;
  size_t bytes = 0;
  Items items = target.items(edit.index);
  Item item;
  for (size_t i = 0; i < edit.removed && items.next(item); ++i) {
    bytes += item.name.size() + item.value.packed_size();
  }
  return bytes;
}

// Returns the record that reverts an edit.
std::string inverse_of(const Edit& edit, Value target) {
  Edit inverse = edit;
  std::string old;
  if (edit.operation == Operation::replace) {
    target.pack(old);
  } else if (edit.operation == Operation::splice_string) {
    old = target.string().substr(edit.index, edit.removed);
    inverse.removed = edit.bytes.size();
  } else {
    Items items = target.items(edit.index);
    Item item;
    for (size_t i = 0; i < edit.removed && items.next(item); ++i) {
      if (target.kind() == Kind::object) packed::append_string(old, item.name);
      item.value.pack(old);
    }
    inverse.removed = packed::count_items(edit.bytes, target.kind());
  }
  inverse.bytes = old;
  std::string record;
  append_record(record, inverse);
  return record;
}

// Reads a frozen document as records that append each leaf to its container. A container arrives
// empty, and is filled by the records that follow.
class DocumentCursor final : public store::RecordCursor {
 public:
  bool read(const store::RecordValue& value, size_t bytes, store::PieceBuffer& out) override {
    const Value root = static_cast<const Document&>(value).root();
    if (next_.empty()) {
      const Container* const top = root.container();
      append_edit(out, {.bytes = top == nullptr ? root.bytes() : std::string_view()}, top);
      if (top == nullptr) return true;
      next_.push_back(0);
    }
    do {
      read_slot(root, out);
    } while (!next_.empty() && out.size() < bytes);
    return next_.empty();
  }

 private:
  // If there is a `child`, it follows the edit's bytes, without its items.
  static void append_edit(store::PieceBuffer& out, const Edit& edit, const Container* child) {
    std::string header;
    if (child != nullptr) packed::append_header(header, child->kind(), 0);
    append_record_head(out.held(), edit, edit.bytes.size() + header.size());
    out.append(edit.bytes);
    out.append(header);
  }

  void read_slot(Value root, store::PieceBuffer& out) {
    const Position position = Position(next_).first(next_.size() - 1);
    const Container* const container = root.descend(position).value_or(Value()).container();
    QUORIS_ASSERT(container != nullptr);
    if (next_.back() == container->size()) {
      next_.pop_back();
      if (!next_.empty()) ++next_.back();
      return;
    }
    const Container::Slot& slot = container->slots()[container->locate(next_.back()).slot];
    append_edit(out,
                {.operation = splice_of(container->kind()),
                 .position = position,
                 .index = next_.back(),
                 .bytes = slot.run()},
                slot.child ? &*slot.child : nullptr);
    if (slot.child) return next_.push_back(0);
    next_.back() += slot.count;
  }

  std::vector<uint32_t> next_;  // the position of the next item, which is the first of a slot
};

}  // namespace

Document::Document(std::string_view value, Breath& breath)
    : top_(Container::create(Kind::array, value, breath)) {}

std::unique_ptr<store::RecordValue> Document::create() {
  Breath breath;
  return std::make_unique<Document>(Value().bytes(), breath);
}

Value Document::root() const {
  const Container::Slot& slot = top_->slots().front();
  return slot.child ? Value(*slot.child) : Value(slot.run().data());
}

void Document::change(std::string_view records, Breath& breath) {
  const store::CollectionLimits limits;
  const bool is_applied = apply(records, {.limits = limits, .breath = breath});
  QUORIS_ASSERT(is_applied);
}

bool Document::apply(std::string_view records, const store::ApplyContext& context) {
  std::vector<std::string> inverses;
  size_t undo_bytes = 0;
  RecordReader reader(records);
  for (Edit edit; reader.next(edit);) {
    const std::optional<Value> target = root().descend(edit.position);
    if (!target || !fits(edit, *target)) return false;
    if (top_->packed_size() + edit.bytes.size() > kAppliedBytesMax) return false;
    if (context.undo != nullptr) {
      if (undo_bytes + removed_bytes(edit, *target) > context.undo_bytes_max) {
        for (; !inverses.empty(); inverses.pop_back()) change(inverses.back(), context.breath);
        return false;
      }
      undo_bytes += inverses.emplace_back(inverse_of(edit, *target)).size();
    }
    Container::own(top_).edit(0, edit.position, edit, context.breath);
    context.breath.work(kUnitsPerLevel * (1 + edit.position.size()));
  }
  for (; context.undo != nullptr && !inverses.empty(); inverses.pop_back()) {
    context.undo->append(inverses.back());
  }
  return reader.is_at_end();
}

std::unique_ptr<store::RecordCursor> Document::cursor() const {
  return std::make_unique<DocumentCursor>();
}

size_t Document::hash_parts() const { return (root().packed_size() - 1) / kHashPartBytes + 1; }

uint64_t Document::hash(HashSecret secret, size_t part) const {
  std::string bytes;
  bytes.reserve(std::min(kHashPartBytes, root().packed_size()));
  root().pack(bytes, part * kHashPartBytes, kHashPartBytes);
  return hash_bytes(bytes, {.seed = secret.seed + part});
}

size_t Document::free_some(size_t count_max) {
  if (top_.is_unique()) return top_->free_some(count_max);
  top_ = {};
  return 0;
}

Document::Relocated Document::relocate_some(uint64_t cursor, size_t count, Relocator& relocator) {
  Relocated result;
  if (!top_.is_unique()) return result;
  top_->relocate(cursor, cursor + count, relocator, result);
  result.cursor = cursor + count < size() ? cursor + count : 0;
  return result;
}

size_t Document::memory() const {
  return store::size_class(sizeof(*this)) + (top_ ? top_->memory() : 0);
}

std::unique_ptr<store::LargeValue> Document::clone(Breath& breath) const {
  return std::make_unique<Document>(top_->clone(breath));
}

Value root_of(const store::Entry& entry) {
  if (entry.is_large()) return store::record_value<Document>(entry).root();
  return Value(entry.block().data());
}

}  // namespace quoris::types::json
