// The texts of the errors that clients get about query strings. Libraries match some of them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "search/excerpt.h"

namespace quoris::search::matching::errors {

inline constexpr std::string_view kDialectHint = " (parameters and vectors need DIALECT 2)";
inline constexpr std::string_view kGeoPlace = "Invalid GeoFilter lat/lon";
inline constexpr std::string_view kGeoRadius = "Invalid GeoFilter radius";
inline constexpr std::string_view kGeoUnit = "Invalid GeoFilter unit";
inline constexpr std::string_view kNeedsIndexEmpty =
    "Use `INDEXEMPTY` in field creation in order to index and query for empty strings";
inline constexpr std::string_view kNegativeRadius =
    "Error parsing vector similarity query: negative radius given in a range query";
inline constexpr std::string_view kCostlyWildcard =
    "Query is too complex: a wildcard takes too long on a term of the index";
inline constexpr std::string_view kOutpaced =
    "Query is too slow for the rate at which the index changes";

[[nodiscard]] inline std::string syntax(size_t offset, std::string_view near) {
  return "Syntax error at offset " + std::to_string(offset) + " near " + excerpt(near);
}

[[nodiscard]] inline std::string beyond_limit(size_t limit, std::string_view what) {
  return "Query is too large: more than " + std::to_string(limit) + " " + std::string(what);
}

[[nodiscard]] inline std::string no_such_parameter(std::string_view name) {
  return "No such parameter `" + excerpt(name) + "`";
}

[[nodiscard]] inline std::string no_such_scorer(std::string_view name) {
  return "No such scorer " + excerpt(name);
}

[[nodiscard]] inline std::string invalid_value(std::string_view value, std::string_view name) {
  return "Invalid value (" + excerpt(value) + ") for `" + excerpt(name) + "`";
}

[[nodiscard]] inline std::string unsupported_attribute(std::string_view name) {
  return "Attribute `" + excerpt(name) + "` is not supported";
}

[[nodiscard]] inline std::string invalid_vector_option(std::string_view name) {
  return "Error parsing vector similarity parameters: Invalid option `" + excerpt(name) + "`";
}

[[nodiscard]] inline std::string name_in_schema(std::string_view name) {
  return "Property `" + excerpt(name) + "` already exists in schema";
}

[[nodiscard]] inline std::string name_repeated(std::string_view name) {
  return "Property `" + excerpt(name) + "` specified more than once";
}

[[nodiscard]] inline std::string needs_index_missing(std::string_view field) {
  return "'ismissing' requires field '" + excerpt(field) + "' to be defined with 'INDEXMISSING'";
}

}  // namespace quoris::search::matching::errors
