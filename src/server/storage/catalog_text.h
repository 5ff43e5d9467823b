// Renders the definitions of all search indexes for the journal.
//
// Redis ignores those in a full copy (rdb/index_data.h), so the journal repeats them once it has
// loaded one. They change nothing at the other followers.
#pragma once

namespace quoris::store {
class CommandText;
class Store;
}  // namespace quoris::store

namespace quoris::server {

class Runtime;

// Renders nothing while a prepared transaction changes the definitions, because its text may come
// first. REQUIRES: this node owns the journal; `text` has no layout.
void render_catalog(Runtime& runtime, store::Store& store, store::CommandText& text);

}  // namespace quoris::server
