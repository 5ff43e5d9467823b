// The errors of definitions. Libraries match these texts, so they are RediSearch's if it has one.
#pragma once

#include <fmt/format.h>

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"
#include "search/excerpt.h"

namespace quoris::search::schema_errors {

inline constexpr std::string_view kIndexExists = "Index already exists";
inline constexpr std::string_view kUnknownIndex = "Unknown index name";
inline constexpr std::string_view kUnknownIndexToDrop = "Unknown Index name";
inline constexpr std::string_view kUnknownAliasTarget =
    "Unknown index name (or name is an alias itself)";
inline constexpr std::string_view kAliasExists = "Alias already exists";
inline constexpr std::string_view kUnknownAlias = "Alias does not exist";
inline constexpr std::string_view kOtherDatabase = "Cannot create index on db != 0";
inline constexpr std::string_view kNeedsAllPartitions =
    "ERR this change of an index can't run within one partition; send it as a command of its own";
inline constexpr std::string_view kDamagedCatalog = "the definitions of indexes are damaged";
inline constexpr std::string_view kUnreadableCatalog =
    "ERR the stored definitions of indexes are damaged, or were written by a newer release";

inline constexpr std::string_view kNoSchema = "No schema found";
inline constexpr std::string_view kNoFields = "Fields arguments are missing";
inline constexpr std::string_view kAlterSyntax = "ALTER must be followed by SCHEMA ADD";
inline constexpr std::string_view kInvalidLanguage = "Invalid language";
inline constexpr std::string_view kInvalidScore = "Invalid score";
inline constexpr std::string_view kLongSeparator = "Tag separator must be a single character";
inline constexpr std::string_view kMissingWithoutIndex =
    "A field cannot be defined with both `NOINDEX` and `INDEXMISSING`";

// The reasons of bad_argument().
inline constexpr std::string_view kNoArgument = "Expected an argument, but none provided";
inline constexpr std::string_view kWrongType = "Could not convert argument to expected type";
inline constexpr std::string_view kOutOfBounds = "Value is outside acceptable bounds";
inline constexpr std::string_view kUnknownArgument = "Unknown argument";

inline Error of(std::string_view text) { return {Errc::invalid_argument, std::string(text)}; }

inline Error bad_argument(std::string_view what, std::string_view reason) {
  return of(fmt::format("Bad arguments for {}: {}", what, excerpt(reason)));
}

inline Error unknown_argument(std::string_view word) {
  return of(fmt::format("Unknown argument `{}`", excerpt(word)));
}

inline Error unsupported(std::string_view what) {
  return {Errc::unsupported, fmt::format("ERR {} is not supported", excerpt(what))};
}

inline Error over_limit(std::string_view what, size_t limit) {
  return {Errc::limit_exceeded, fmt::format("ERR the limit of {} is {}", what, limit)};
}

inline Error invalid_key_type(std::string_view word) {
  return of(fmt::format("Invalid rule type: {}", excerpt(word)));
}

inline Error no_field_type(std::string_view field) {
  return of(fmt::format("Field `{}` does not have a type", excerpt(field)));
}

inline Error invalid_field_type(std::string_view field) {
  return of(fmt::format("Invalid field type for field `{}`", excerpt(field)));
}

inline Error invalid_path(std::string_view path, std::string_view field, std::string_view index) {
  return of(fmt::format("Invalid JSONPath '{}' in attribute '{}' in index '{}'", excerpt(path),
                        excerpt(field), excerpt(index)));
}

inline Error duplicate_field(std::string_view field) {
  return of(fmt::format("Duplicate field in schema - {}", excerpt(field)));
}

inline Error odd_vector_parameters(size_t count) {
  return of(fmt::format(
      "Bad number of arguments for vector similarity index: got {} but expected even number",
      count));
}

inline Error few_vector_parameters(size_t expected, size_t found) {
  return of(fmt::format("Expected {} parameters but got {}", expected, found));
}

inline Error missing_vector_parameter(std::string_view algorithm, std::string_view name) {
  return of(fmt::format(
      "Missing mandatory parameter: cannot create {} index without specifying {} argument",
      algorithm, name));
}

}  // namespace quoris::search::schema_errors
