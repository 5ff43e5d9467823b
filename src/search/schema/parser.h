// Parses FT.CREATE and FT.ALTER. An error's message is the reply to the client. Pure.
#pragma once

#include <span>
#include <string_view>

#include "base/result.h"
#include "search/schema/schema.h"

namespace quoris::search {

// `words` is the whole command, which begins with its own name and that of the index.
[[nodiscard]] Result<Schema> parse_create(std::span<const std::string_view> words);

// Returns the schema with the new fields. `skips_existing`: a known name is no error.
[[nodiscard]] Result<Schema> parse_alter(Schema schema, std::span<const std::string_view> words,
                                         bool skips_existing = false);

// Makes the checks that a stored definition may fail, because an earlier release lacked them.
[[nodiscard]] Status check_new_fields(const Schema& schema, size_t first_field);

}  // namespace quoris::search
