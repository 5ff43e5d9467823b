// The texts of the errors that clients get about vectors.
#pragma once

#include <cstddef>
#include <string>

namespace quoris::search::errors {

[[nodiscard]] inline std::string wrong_query_blob_size(size_t given, size_t expected) {
  return "Error parsing vector similarity query: query vector blob size (" + std::to_string(given) +
         ") does not match index's expected size (" + std::to_string(expected) + ").";
}

}  // namespace quoris::search::errors
