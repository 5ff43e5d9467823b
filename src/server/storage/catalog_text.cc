#include "server/storage/catalog_text.h"

#include <algorithm>

#include "cluster/member/replication.h"
#include "search/schema/render.h"
#include "server/runtime/runtime.h"
#include "store/catalog_key.h"
#include "store/catalog_records.h"
#include "store/render/scopes.h"

namespace quoris::server {

void render_catalog(Runtime& runtime, store::Store& store, store::CommandText& text) {
  member::Replication* const replication = runtime.replication();
  if (replication != nullptr) {
    const auto prepared = replication->requests().prepared_writes(PartitionIndex{0});
    if (std::ranges::count(prepared, store::kCatalogKey, &store::Mutation::key) > 0) return;
  }
  const store::ExpiryScope without_multi(&text);
  if (!text.begin_effect(DbIndex{0})) return;
  const search::Catalog catalog = search::Catalog::load(store, replication != nullptr);
  for (const auto& words : search::catalog_commands(catalog)) {
    store::render_index_command(text, words);
  }
}

}  // namespace quoris::server
