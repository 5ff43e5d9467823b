#include "store/catalog_records.h"

#include "base/field_codec.h"

namespace quoris::store {

std::optional<std::vector<CatalogRecord>> decode_catalog_records(std::string_view bytes) {
  std::vector<CatalogRecord> records;
  for (FieldReader reader(bytes); !reader.at_end();) {
    if (!reader.get(records.emplace_back())) return std::nullopt;
  }
  return records;
}

void render_index_command(CommandSink& out, std::span<const std::string> words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  out.command({"EVAL", kIndexCommandScript, "0"}, views);
}

}  // namespace quoris::store
