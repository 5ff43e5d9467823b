// Renders effects as the Redis commands that repeat them on a follower (docs/internals/journal.md).
#pragma once

#include "store/mutation.h"
#include "store/render/command_text.h"
#include "store/store.h"

namespace quoris::store {

// A change that no command expresses is rendered as the whole value.
// REQUIRES: the store has just made this change; only a removal may still be ahead.
void render_mutation(Store& store, const Mutation& mutation, CommandText& out);

// Renders a whole value with its expiry. `replaces` is false only if the key did not exist.
void render_value(Store& store, DbIndex db, const Entry& entry, bool replaces, CommandText& out);

}  // namespace quoris::store
