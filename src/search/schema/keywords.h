// The words that commands and FT.INFO have for the enums of a schema, indexed by ordinal.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "search/schema/schema.h"

namespace quoris::search {

inline constexpr auto kKeyTypeWords = std::to_array<std::string_view>({"HASH", "JSON"});
inline constexpr auto kFieldTypeWords =
    std::to_array<std::string_view>({"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"});
inline constexpr auto kVectorAlgorithmWords = std::to_array<std::string_view>({"FLAT", "HNSW"});
inline constexpr auto kVectorTypeWords =
    std::to_array<std::string_view>({"FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16"});
inline constexpr auto kVectorMetricWords = std::to_array<std::string_view>({"L2", "IP", "COSINE"});

struct FieldFlag {
  std::string_view word;
  bool Field::*member;
  bool comes_last = false;  // in a command, it follows the options of the field's type
};

// In the order of FT.INFO.
inline constexpr auto kFieldFlags = std::to_array<FieldFlag>({
    {"CASESENSITIVE", &Field::case_sensitive},
    {"SORTABLE", &Field::sortable, true},
    {"UNF", &Field::unf, true},
    {"NOSTEM", &Field::no_stem},
    {"NOINDEX", &Field::no_index, true},
    {"WITHSUFFIXTRIE", &Field::with_suffix_trie},
    {"INDEXEMPTY", &Field::index_empty},
    {"INDEXMISSING", &Field::index_missing},
});

}  // namespace quoris::search
