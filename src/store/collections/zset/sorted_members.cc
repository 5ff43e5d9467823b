#include "store/collections/zset/sorted_members.h"

#include <cmath>

#include "base/assert.h"
#include "store/keyspace/size_class.h"

namespace quoris::store {

size_t SortedMembers::memory() const {
  const size_t of_table = table_.memory() - size_class(sizeof table_);
  return size_class(sizeof *this) + of_table + tree_.memory();
}

size_t SortedMembers::free_some(size_t count_max) {
  // Leaves hold some thirty entries: they are through long before the items are.
  tree_.free_some(count_max / 8 + 1);
  return table_.free_some(count_max);
}

std::unique_ptr<LargeValue> SortedMembers::clone(Breath& breath) const {
  auto copy = std::make_unique<SortedMembers>(table_.secret());
  copy->reserve(size());
  for (ScoreTree::Cursor at = tree_.at(0); at.valid(); at.next()) {
    breath.work();
    copy->insert(at.item().member(), at.score());
  }
  return copy;
}

// The items come first, by the table's cursor. Then come the leaves of the tree, by rank.
LargeValue::Relocated SortedMembers::relocate_some(uint64_t cursor, size_t count,
                                                   Relocator& relocator) {
  constexpr uint64_t kFirstRank = uint64_t{1} << Dictionary::kPositionBits;
  if (cursor < kFirstRank) {
    Relocated result = table_.relocate_items(
        cursor, count, relocator, [this](const Item& from, Item& to) { tree_.replace(from, to); });
    if (result.cursor == 0) result.cursor = kFirstRank;
    return result;
  }
  Relocated result;
  size_t rank = cursor - kFirstRank;
  for (size_t leaves = 0; rank < size() && leaves <= count / 2; ++leaves) {
    rank += tree_.relocate_leaf(rank, relocator, result);
  }
  result.cursor = rank < size() ? kFirstRank + rank : 0;
  return result;
}

void SortedMembers::insert(std::string_view member, uint64_t hash, double score) {
  QUORIS_ASSERT(!std::isnan(score));
  Item& item = table_.insert(member, hash);
  item.set_score(score);
  tree_.insert(item);
}

void SortedMembers::erase(Item& item, uint64_t hash) {
  tree_.erase(item);
  table_.erase(item, hash);
}

}  // namespace quoris::store
