// Estimates the memory that indexing a document takes, from its distinct terms and its values.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "search/index/document_reader.h"

namespace quoris::search {

class Index;

// Text whose words are all short and distinct takes about this many bytes for each of its own.
inline constexpr size_t kIndexBytesPerByteMax = 64;

struct DocumentCost {
  size_t kept = 0;
  size_t working = 0;  // freed when the document is indexed
};

// Returns the bytes of a field's numbers, vectors and sort text in an index.
[[nodiscard]] size_t column_bytes(const Field& field, const FieldContent& content);

// Returns the cost of `contents` in place of the key's present document. It allocates half of
// their text's size.
[[nodiscard]] DocumentCost estimate_document(const Index& index, std::string_view key,
                                             std::span<const FieldContent> contents, Work& work,
                                             Breath& breath);

}  // namespace quoris::search
