#include "tools/common/server_indexes.h"

#include <catch2/catch.hpp>

#include "base/text.h"
#include "search/schema/info.h"
#include "search/schema/parser.h"

namespace quoris::tools {

TEST_CASE("server indexes: FT.INFO gives back all of a definition but EF_RUNTIME", "[tools]") {
  const std::string key_type = GENERATE("HASH", "JSON");
  const std::vector<std::string> words =
      split_arguments("FT.CREATE i ON " + key_type +
                      " PREFIX 2 a b LANGUAGE dutch SCORE 0.25 SCHEMA t AS NOINDEX TEXT WEIGHT 2 "
                      "NOSTEM INDEXEMPTY SORTABLE weight NUMERIC SORTABLE NOINDEX g TAG h TAG "
                      "SEPARATOR M CASESENSITIVE v VECTOR HNSW 10 TYPE FLOAT64 DIM 3 "
                      "DISTANCE_METRIC IP M 4 EF_RUNTIME 99 INDEXMISSING")
          .value_or(std::vector<std::string>());
  const search::Schema schema =
      *search::parse_create(std::vector<std::string_view>(words.begin(), words.end()));
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
  reply.map(search::kDefinitionInfoPairs);
  search::write_definition_info(reply, schema);
  std::vector<std::string_view> pieces;
  bytes.pieces(pieces, SIZE_MAX);
  resp::ReplyParser parser;
  for (const std::string_view piece : pieces) parser.feed(piece);

  const Result<search::Schema> read = schema_of_info(parser.next()->value_or(resp::Value()));
  REQUIRE(read);
  CHECK(is_same_index(schema, *read, false));
  CHECK_FALSE(is_same_index(schema, *read, true));
}

}  // namespace quoris::tools
