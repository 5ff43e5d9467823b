// Definitions as commands, in the forms that Redis replicates: they may be repeated. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "search/schema/catalog.h"
#include "search/schema/schema.h"

namespace quoris::search {

using DefinitionCommands = std::vector<std::vector<std::string>>;

// Creates the index, or adds its fields from `first_field` on if that is not 0. A field whose
// identifier could be read as an option of its predecessor begins a new command.
[[nodiscard]] DefinitionCommands schema_commands(const Schema& schema, size_t first_field = 0);

// Creates all indexes and aliases.
[[nodiscard]] DefinitionCommands catalog_commands(const Catalog& catalog);

}  // namespace quoris::search
