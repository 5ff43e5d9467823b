// Tells the store's ChangeObserver what a mutation is about to change.
#pragma once

#include "store/store.h"

namespace quoris::store {

// A mutation that may be refused, or may remove its key, counts as a change of the whole value.
void announce(Store& store, const HashedKey& key, const Mutation& mutation);

}  // namespace quoris::store
