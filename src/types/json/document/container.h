// Container: an array or an object that is too large to be packed into one block.
//
// It is a row of slots. A slot is either a *leaf*, a block with a run of packed items, or one item
// whose value is a container itself. An edit rewrites one leaf of a few kilobytes. An index is
// found by binary search over the slots, and a name through a NameIndex.
//
// Invariants: no slot is empty. A leaf has at most kLeafItemsMax items, and at most kLeafBytesMax
// bytes unless it is a single item. The layout depends on the history of edits; nothing that is
// replied, logged or hashed depends on the layout, except the figures of memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "store/large_value.h"
#include "types/json/document/block.h"
#include "types/json/document/name_index.h"
#include "types/json/document/records.h"
#include "types/json/document/value.h"

namespace quoris::types::json {

class Container {
 public:
  struct Slot {
    Shared<Block> block = {};      // the run; for a child, its packed name if it has one
    Shared<Container> child = {};  // null in a leaf
    uint32_t count = 1;            // of items
    uint32_t bytes = 0;            // of the items in their packed form
    uint32_t id = 0;               // in the name index
    mutable uint32_t first = 0;    // the index of its first item, if that is known

    [[nodiscard]] std::string_view run() const { return block ? block->bytes() : ""; }

    [[nodiscard]] std::string_view child_name() const {
      return block ? packed::body_of(run().data()) : "";
    }
  };

  struct Place {
    size_t slot = 0;
    size_t skipped = 0;  // items of that slot
  };

  [[nodiscard]] static Shared<Container> create(Kind kind, std::string_view run, Breath& breath);
  static void destroy(Container* container);

  // Returns the container for a change, after replacing it by a copy if it is shared.
  [[nodiscard]] static Container& own(Shared<Container>& container);

  // Returns a copy that shares no memory.
  [[nodiscard]] Shared<Container> clone(Breath& breath) const;

  [[nodiscard]] Kind kind() const { return kind_; }

  [[nodiscard]] size_t size() const { return totals_.items; }

  [[nodiscard]] std::span<const Slot> slots() const { return slots_; }

  // These three take constant time, and include all containers below.
  [[nodiscard]] size_t packed_size() const;
  [[nodiscard]] size_t memory() const;

  [[nodiscard]] size_t all_slots() const { return totals_.slots; }

  // REQUIRES: index < size().
  [[nodiscard]] Place locate(size_t index) const;
  // REQUIRES: this is an object.
  [[nodiscard]] std::optional<Item> find(std::string_view name) const;
  void pack(std::string& out, size_t offset, size_t length) const;

  // Applies an edit whose target is reached from the item at `index` through `rest`.
  // REQUIRES: the edit fits.
  void edit(size_t index, Position rest, const Edit& edit, Breath& breath);

  // Frees slots from the end, and returns how many: at most `count_max`. Only this method and
  // all_slots() may be used afterwards.
  size_t free_some(size_t count_max);

  // Offers the blocks of the slots `first` to `last`, counted as all_slots() does and without
  // `last`, to the relocator. Shared memory stays where it is.
  void relocate(size_t first, size_t last, Relocator& relocator,
                store::LargeValue::Relocated& result);

  uint32_t references = 0;

 private:
  struct Totals {
    uint32_t items = 0;
    uint32_t bytes = 0;
    size_t slots = 0;
    size_t memory = 0;
  };

  explicit Container(Kind kind) : kind_(kind) {}

  [[nodiscard]] Shared<Container> copy() const;

  // Every change of a slot stands between these two calls.
  void uncount(const Slot& slot);
  void count(Slot& slot);

  [[nodiscard]] size_t first_of(size_t slot) const;
  [[nodiscard]] std::optional<Item> find_in(size_t slot, std::string_view name) const;

  // Returns true if the edit appends to a string that is alone in its leaf, and was made in place.
  [[nodiscard]] bool extend_string(Slot& leaf, const char* value, const Edit& edit);
  void splice(const Edit& edit, Breath& breath);
  void erase(size_t index, size_t items);
  void insert(size_t index, std::string_view run, Breath& breath);

  // Makes a slot a leaf with this run, whose names are in the index under the slot's ID.
  void set_leaf(size_t slot, std::string_view run, size_t items);
  // The same for a run of any size, which is divided among new slots if necessary.
  void rewrite(size_t slot, std::string_view run, size_t items, Breath& breath);
  [[nodiscard]] Slot cut_slot(std::string_view& run, Breath& breath) const;
  void merge_around(size_t slot);
  void merge_with_next(size_t slot);
  // Must be called when the slots from this one on have moved.
  void renumber(size_t slot);

  template <class Visit>
  void for_each_name(std::string_view run, const Visit& visit) const;
  // Drops an index that can't take so many more. update_index() builds the next.
  void reserve_index(size_t names, size_t slots);
  void update_index(Breath& breath);

  Kind kind_;
  mutable uint32_t known_firsts_ = 0;  // so many slots have the right `first`
  Totals totals_;
  std::vector<Slot> slots_;
  std::unique_ptr<NameIndex> index_;  // only in an object with many members
};

}  // namespace quoris::types::json
