// The errors of query commands, as clients see them. make() fills in the {}.
#pragma once

#include "search/aggregate/errors.h"

namespace quoris::search::request_errors {

using pipeline_errors::kBadPartial;
using pipeline_errors::make;

inline constexpr const char* kArity = "ERR wrong number of arguments for '{}' command";
inline constexpr const char* kUnknownArgument =
    "Unknown argument `{}`: it is misspelled, misplaced or not supported";
inline constexpr const char* kMissingArgument =
    "Bad arguments for {}: Expected an argument, but none provided";
inline constexpr const char* kBadArgument =
    "Bad arguments for {}: Could not convert argument to expected type";
inline constexpr const char* kTooManyWords = "ERR the query has more than 131072 arguments";
inline constexpr const char* kTooManyColumns = "ERR the query uses more than 4096 properties";
inline constexpr const char* kTooManySteps = "ERR the pipeline has more than 1024 steps";
inline constexpr const char* kTooManyRows =
    "ERR the reply has more than {} rows; use LIMIT or WITHCURSOR";
inline constexpr const char* kLimitTooLarge = "LIMIT exceeds maximum of {}";
inline constexpr const char* kOffsetTooLarge = "OFFSET exceeds maximum of {}";
inline constexpr const char* kDialect = "DIALECT {} is not supported; use 1 to 4";
inline constexpr const char* kJsonDialect = "DIALECT {} is not supported on JSON; use 1 or 2";
inline constexpr const char* kLanguage = "No such language `{}`";
inline constexpr const char* kParameterPairs = "Parameters must be specified in PARAM VALUE pairs";
inline constexpr const char* kDuplicateParameter = "Duplicate parameter `{}`";
inline constexpr const char* kMissingAlias = "{} path AS name - must be accompanied with NAME";
inline constexpr const char* kUnknownProperty = "Property `{}` not loaded nor in schema";
inline constexpr const char* kDuplicateProperty = "Property `{}` specified more than once";
inline constexpr const char* kGroupProperty =
    "Bad arguments for GROUPBY: Unknown property. Did you mean `@{}`?";
inline constexpr const char* kSortDirection = "MISSING ASC or DESC after sort field ({})";
inline constexpr const char* kSecondSort = "Multiple SORTBY steps are not allowed";
inline constexpr const char* kLateLoad = "LOAD cannot be applied after GROUPBY";
inline constexpr const char* kUnknownReducer = "No such reducer: {}";
inline constexpr const char* kReducerArguments = "Bad arguments for reducer {}";
inline constexpr const char* kNoField = "No such field";
inline constexpr const char* kNoTagField = "Not a tag field";
inline constexpr const char* kCostlyPath = "ERR the path `{}` exceeds a limit of JSON paths";
inline constexpr const char* kLostDocument = "TRYAGAIN the keys changed during the query";
inline constexpr const char* kNoCursorToRead = "Cursor not found";
inline constexpr const char* kNoCursorToDelete = "Cursor does not exist";
inline constexpr const char* kTooManyCursors =
    "ERR this node has 1024 open cursors; read them to the end, or use FT.CURSOR DEL";

// FT.INFO gives these reasons for a key that is not indexed.
inline constexpr const char* kFieldTooLarge = "Field `{}` makes the document too large to index";
inline constexpr const char* kFieldNoNumber = "Field `{}` is not a number";
inline constexpr const char* kFieldNoPlace = "Field `{}` is not a valid longitude,latitude";
inline constexpr const char* kFieldNoVector = "Field `{}` is not a vector of its TYPE and DIM";
inline constexpr const char* kFieldNoString = "Field `{}` is not a string";

}  // namespace quoris::search::request_errors
