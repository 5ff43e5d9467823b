// The part of FT.INFO that describes the definition.
#pragma once

#include <cstddef>

#include "resp/reply_writer.h"
#include "search/schema/schema.h"

namespace quoris::search {

inline constexpr size_t kDefinitionInfoPairs = 4;

// Writes the first pairs of the map: index_name, index_options, index_definition and attributes.
void write_definition_info(resp::ReplyWriter& reply, const Schema& schema);

}  // namespace quoris::search
