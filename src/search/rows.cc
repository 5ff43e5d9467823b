#include "search/rows.h"

#include <array>

#include "command/row_parts.h"
#include "search/engine/definition_commands.h"
#include "search/engine/query_commands.h"

namespace quoris::search {
namespace ft_rows {
namespace {

using command::Argument;
using command::ArgumentType;
using command::CommandSpec;
using command::optional_word;
using command::word;

constexpr Argument option(std::string_view token, std::string_view name,
                          ArgumentType type = ArgumentType::string) {
  return {.name = name, .type = type, .token = token, .flags = Argument::optional};
}

constexpr Argument clause(std::string_view token, std::string_view name,
                          std::span<const Argument> parts, uint8_t flags = Argument::optional) {
  return {.name = name,
          .type = ArgumentType::block,
          .token = token,
          .flags = flags,
          .arguments = parts};
}

constexpr Argument choice(std::string_view token, std::string_view name,
                          std::span<const Argument> words, uint8_t flags = Argument::optional) {
  return {.name = name,
          .type = ArgumentType::oneof,
          .token = token,
          .flags = flags,
          .arguments = words};
}

constexpr Argument kIndex{.name = "index"};
constexpr Argument kAlias{.name = "alias"};
constexpr Argument kField{.name = "field"};
constexpr Argument kQuery{.name = "query"};
constexpr Argument kCount{.name = "count", .type = ArgumentType::integer};

constexpr auto list_of(std::string_view name) {
  return std::array{kCount, Argument{.name = name, .flags = Argument::multiple}};
}

constexpr auto kPrefixes = list_of("prefix");
constexpr auto kWords = list_of("word");
constexpr auto kFields = list_of("field");
constexpr auto kKeys = list_of("key");
constexpr auto kKeyTypes = std::array{word("hash", "HASH"), word("json", "JSON")};
constexpr auto kFieldTypes =
    std::array{word("text", "TEXT"), word("tag", "TAG"), word("numeric", "NUMERIC"),
               word("geo", "GEO"), word("vector", "VECTOR")};
constexpr auto kDefinition =
    std::array{kField, option("AS", "name"), choice({}, "type", kFieldTypes, Argument::none),
               Argument{.name = "option", .flags = Argument::optional | Argument::multiple}};
constexpr Argument kDefinitions = clause({}, "fields", kDefinition, Argument::multiple);

constexpr auto kCreate = std::array{kIndex,
                                    choice("ON", "key-type", kKeyTypes),
                                    clause("PREFIX", "prefixes", kPrefixes),
                                    option("LANGUAGE", "language"),
                                    option("SCORE", "score", ArgumentType::floating),
                                    clause("STOPWORDS", "stopwords", kWords),
                                    word("schema", "SCHEMA"),
                                    kDefinitions};
constexpr auto kAlter =
    std::array{kIndex, word("schema", "SCHEMA"), word("add", "ADD"), kDefinitions};
constexpr Argument kDropCount = option("COUNT", "count", ArgumentType::integer);
constexpr Argument kDropDigest = option("IFDIGEST", "digest", ArgumentType::string);
constexpr auto kDropIndex = std::array{kIndex, optional_word("dd", "DD"), kDropCount, kDropDigest};
constexpr auto kDrop =
    std::array{kIndex, optional_word("keepdocs", "KEEPDOCS"), kDropCount, kDropDigest};
constexpr auto kAliasAndIndex = std::array{kAlias, kIndex};
constexpr auto kAliasOnly = std::array{kAlias};

constexpr auto kDirections = std::array{word("asc", "ASC"), word("desc", "DESC")};
constexpr auto kSortKey = std::array{kField, choice({}, "direction", kDirections)};
constexpr auto kPage =
    std::array{Argument{.name = "offset", .type = ArgumentType::integer}, kCount};
constexpr auto kRange = std::array{kField, Argument{.name = "min"}, Argument{.name = "max"}};
constexpr auto kCircle =
    std::array{kField, Argument{.name = "longitude"}, Argument{.name = "latitude"},
               Argument{.name = "radius"}, Argument{.name = "unit"}};
constexpr auto kParameter = std::array{Argument{.name = "name"}, Argument{.name = "value"}};
constexpr auto kParameters =
    std::array{kCount, clause({}, "parameter", kParameter, Argument::multiple)};
constexpr auto kReducer =
    std::array{Argument{.name = "function"}, kCount,
               Argument{.name = "argument", .flags = Argument::optional | Argument::multiple},
               option("AS", "name")};
constexpr auto kGroup = std::array{kFields[0], kFields[1], clause("REDUCE", "reduce", kReducer)};
constexpr auto kApply =
    std::array{Argument{.name = "expression"}, Argument{.name = "name", .token = "AS"}};

constexpr auto kSearch = std::array{kIndex,
                                    kQuery,
                                    optional_word("nocontent", "NOCONTENT"),
                                    optional_word("verbatim", "VERBATIM"),
                                    optional_word("nostopwords", "NOSTOPWORDS"),
                                    optional_word("withscores", "WITHSCORES"),
                                    optional_word("withsortkeys", "WITHSORTKEYS"),
                                    clause("FILTER", "filter", kRange),
                                    clause("GEOFILTER", "geofilter", kCircle),
                                    clause("INKEYS", "inkeys", kKeys),
                                    clause("INFIELDS", "infields", kFields),
                                    clause("RETURN", "return", kFields),
                                    option("SLOP", "slop", ArgumentType::integer),
                                    optional_word("inorder", "INORDER"),
                                    option("LANGUAGE", "language"),
                                    option("SCORER", "scorer"),
                                    clause("SORTBY", "sortby", kSortKey),
                                    clause("LIMIT", "limit", kPage),
                                    option("TIMEOUT", "milliseconds", ArgumentType::integer),
                                    clause("PARAMS", "params", kParameters),
                                    option("DIALECT", "dialect", ArgumentType::integer)};
constexpr auto kAggregate = std::array{kIndex,
                                       kQuery,
                                       optional_word("addscores", "ADDSCORES"),
                                       clause("LOAD", "load", kFields),
                                       clause("GROUPBY", "groupby", kGroup),
                                       clause("APPLY", "apply", kApply),
                                       option("FILTER", "expression"),
                                       clause("SORTBY", "sortby", kFields),
                                       clause("LIMIT", "limit", kPage),
                                       optional_word("withcursor", "WITHCURSOR"),
                                       clause("PARAMS", "params", kParameters),
                                       option("DIALECT", "dialect", ArgumentType::integer)};
constexpr auto kCursorActions = std::array{word("read", "READ"), word("del", "DEL")};
constexpr auto kCursor = std::array{choice({}, "action", kCursorActions, Argument::none), kIndex,
                                    Argument{.name = "cursor", .type = ArgumentType::integer},
                                    option("COUNT", "count", ArgumentType::integer)};
constexpr auto kList = std::array{optional_word("catalog", "CATALOG")};
constexpr auto kIndexOnly = std::array{kIndex};
constexpr auto kIndexAndField = std::array{kIndex, kField};

constexpr uint32_t kGrows = command::write | command::denyoom;

constexpr CommandSpec row(std::string_view name, int16_t arity, uint32_t flags,
                          std::span<const Argument> arguments,
                          void (*handler)(command::DataContext&), std::string_view summary) {
  return {.name = name,
          .arity = arity,
          .flags = flags,
          .extra_categories = command::cat_search,
          .group = command::CommandGroup::search,
          .routing = command::Routing::one_slot,
          .since = "2.0.0",
          .complexity = "O(N), N being the number of definitions or documents that are visited",
          .summary = summary,
          .arguments = arguments,
          .handler = handler};
}

constexpr CommandSpec node_local(CommandSpec spec) {
  spec.routing = command::Routing::node_local;
  return spec;
}

template <auto kHandler, IfDone kIfDone = IfDone::fail>
void run(command::DataContext& context) {
  kHandler(context, kIfDone);
}

constexpr auto kDefinitionRows = std::array{
    row("FT.CREATE", -5, kGrows, kCreate, &run<handle_ft_create>,
        "Creates an index on hashes or JSON documents."),
    row("FT.ALTER", -6, kGrows, kAlter, &run<handle_ft_alter>, "Adds fields to an index."),
    row("FT.DROPINDEX", -2, command::write, kDropIndex, &run<handle_ft_dropindex>,
        "Deletes an index, and with DD its documents."),
    row("FT.DROP", -2, command::write, kDrop, &run<handle_ft_drop>,
        "Deletes an index, and without KEEPDOCS its documents."),
    row("FT.ALIASADD", 3, kGrows, kAliasAndIndex, &run<handle_ft_aliasadd>,
        "Adds an alias to an index."),
    row("FT.ALIASUPDATE", 3, kGrows, kAliasAndIndex, &handle_ft_aliasupdate,
        "Adds an alias, or moves it to another index."),
    row("FT.ALIASDEL", 2, command::write, kAliasOnly, &run<handle_ft_aliasdel>,
        "Deletes an alias."),
    row("FT._CREATEIFNX", -5, kGrows, kCreate, &run<handle_ft_create, IfDone::succeed>,
        "Creates an index unless it exists. Used by replication."),
    row("FT._ALTERIFNX", -6, kGrows, kAlter, &run<handle_ft_alter, IfDone::succeed>,
        "Adds the fields that an index lacks. Used by replication."),
    row("FT._DROPINDEXIFX", -2, command::write, kDropIndex,
        &run<handle_ft_dropindex, IfDone::succeed>,
        "Runs FT.DROPINDEX if the index exists. Used by replication."),
    row("FT._DROPIFX", -2, command::write, kDrop, &run<handle_ft_drop, IfDone::succeed>,
        "Runs FT.DROP if the index exists. Used by replication."),
    row("FT._ALIASADDIFNX", 3, kGrows, kAliasAndIndex, &run<handle_ft_aliasadd, IfDone::succeed>,
        "Adds an alias unless it exists. Used by replication."),
    row("FT._ALIASDELIFX", 2, command::write, kAliasOnly, &run<handle_ft_aliasdel, IfDone::succeed>,
        "Deletes an alias if it exists. Used by replication."),
};

constexpr auto kQueryRows = std::array{
    row("FT.SEARCH", -3, command::readonly, kSearch, &handle_ft_search,
        "Returns the documents that match a query."),
    row("FT.AGGREGATE", -3, command::readonly, kAggregate, &handle_ft_aggregate,
        "Groups, transforms and sorts the documents that match a query."),
    row("FT.TAGVALS", 3, command::readonly, kIndexAndField, &handle_ft_tagvals,
        "Returns the distinct values of a tag field."),
    row("FT.INFO", 2, command::readonly, kIndexOnly, &handle_ft_info,
        "Returns the definition and the statistics of an index."),
    row("FT._LIST", -1, command::readonly, kList, &handle_ft_list,
        "Returns the names of all indexes, or their encoded definitions for the tools."),
    node_local(row("FT.CURSOR", -4, command::readonly, kCursor, &handle_ft_cursor,
                   "Reads from a cursor of FT.AGGREGATE, or deletes it.")),
};

}  // namespace
}  // namespace ft_rows

std::span<const command::CommandSpec> definition_rows() { return ft_rows::kDefinitionRows; }

std::span<const command::CommandSpec> query_rows() { return ft_rows::kQueryRows; }

}  // namespace quoris::search
