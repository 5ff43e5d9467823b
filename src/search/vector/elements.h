// The elements of vectors: little-endian floats of four types.
#pragma once

#include <cstddef>
#include <string>

#include "search/schema/schema.h"

namespace quoris::search {

[[nodiscard]] size_t element_bytes(VectorType type);

// Returns the size of one vector as clients send it.
[[nodiscard]] size_t blob_bytes(const VectorOptions& options);

[[nodiscard]] double read_element(const char* at, VectorType type);

// Rounds to the nearest value of the type. A number that is too large becomes infinite.
void append_element(std::string& blob, VectorType type, double number);

}  // namespace quoris::search
