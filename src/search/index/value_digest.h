// Hashes the indexed values of a document, so that a write that changes none of them is cheap.
#pragma once

#include <optional>
#include <span>

#include "base/hash.h"
#include "search/index/document_reader.h"

namespace quoris::search {

// Returns nothing for values so small that indexing them again is cheap too.
[[nodiscard]] std::optional<ValueDigest> digest_values(std::span<const FieldContent> contents,
                                                       HashSecret secret, Work& work);

}  // namespace quoris::search
