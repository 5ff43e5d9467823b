// Finds the items that a removal from a list is going to take.
#pragma once

#include <cstddef>

#include "base/breath.h"
#include "store/collections/list/list_value.h"

namespace quoris::store {

// Calls `visit(index)` for each, in the order of the removal, until it returns false.
// REQUIRES: the list is not empty.
template <class Visit>
void for_each_match(const Entry& entry, const ListRemoval& removal, Breath& breath,
                    const Visit& visit) {
  const ListView list(entry);
  size_t visited = 0;
  size_t found = 0;
  const auto check = [&](const StringView& item) {
    if (found == removal.count_max) return false;
    breath.work();
    ++visited;
    const StringView& wanted = removal.item;
    if (item.is_integer != wanted.is_integer) return true;
    if (item.is_integer ? item.integer != wanted.integer : item.bytes != wanted.bytes) return true;
    ++found;
    return visit(removal.from_tail ? list.size() - visited : visited - 1);
  };
  if (removal.from_tail) {
    list.backward(list.size() - 1, check);
  } else {
    list.forward(0, check);
  }
}

}  // namespace quoris::store
