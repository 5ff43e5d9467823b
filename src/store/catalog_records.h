// The value of the catalog's key (catalog_key.h), and how its changes appear in the journal.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/command_sink.h"
#include "base/fields.h"

namespace quoris::store {

// One index. The encoding is part of data format 12.
struct CatalogRecord {
  std::string name = {};
  std::string definition = {};  // search::encode_schema()
  std::vector<std::string> aliases = {};

  static constexpr FieldList<&CatalogRecord::name, &CatalogRecord::definition,
                             &CatalogRecord::aliases>
      kFields{};
};

// The value is a sequence of records. Returns nothing if it is damaged.
[[nodiscard]] std::optional<std::vector<CatalogRecord>> decode_catalog_records(
    std::string_view bytes);

// A Redis without search would discard a whole transaction that has an FT command. So the journal
// passes each one to this script, which ignores errors.
inline constexpr std::string_view kIndexCommandScript = "redis.pcall(unpack(ARGV))";

void render_index_command(CommandSink& out, std::span<const std::string> words);

}  // namespace quoris::store
