#include "search/engine/withdrawal.h"

#include "base/planted.h"
#include "search/engine/state.h"
#include "search/schema/render.h"
#include "store/catalog_key.h"
#include "store/catalog_records.h"
#include "store/render/command_text.h"
#include "store/write/writer.h"

namespace quoris::search {

std::vector<std::string> withdraw_failed_changes(Engine& engine, store::Writer* writer) {
  engine.refresh();
  EngineState& state = engine.state();
  const auto fallbacks = state.indexes.take_fallbacks();
  if (fallbacks.empty() || writer == nullptr || state.catalog->version() != state.stored_version ||
      QUORIS_PLANTED("search: a failed FT.ALTER stays")) {
    return {};
  }
  Catalog catalog = *state.catalog;
  Catalog changed;
  std::vector<std::string> names;
  for (const auto& schema : fallbacks) {
    names.push_back(schema->name);
    catalog.put(schema);
    changed.put(schema);
    for (const std::string& alias : catalog.aliases_of(schema->name))
      changed.set_alias(alias, schema->name);
  }
  store::write_catalog(*writer, state.is_partitioned, catalog.encode());
  // No command removes a field, so followers drop the index and create it again.
  store::CommandText* const text = writer->text();
  if (text == nullptr || !text->begin_effect(DbIndex{0})) return names;
  for (const std::string& name : names) {
    store::render_index_command(*text, std::vector<std::string>{"FT._DROPINDEXIFX", name});
  }
  for (const auto& words : catalog_commands(changed)) store::render_index_command(*text, words);
  return names;
}

}  // namespace quoris::search
