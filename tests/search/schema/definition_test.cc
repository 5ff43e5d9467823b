#include <catch2/catch.hpp>

#include "base/text.h"
#include "rdb/module_value.h"
#include "search/schema/dump.h"
#include "search/schema/parser.h"
#include "search/schema/render.h"

namespace quoris::search::definition_test {
namespace {

std::vector<std::string> words_in(const std::string& line) {
  return split_arguments(line).value_or(std::vector<std::string>());
}

Result<Schema> created(const std::string& line) {
  const std::vector<std::string> words = words_in("FT.CREATE " + line);
  return parse_create(std::vector<std::string_view>(words.begin(), words.end()));
}

// Writes the items of RediSearch: numbers, doubles with a point, and texts. A text gets a zero byte
// unless it begins with '='.
rdb::IndexData dumped(uint32_t version, const std::string& items) {
  rdb::IndexData data{.module_version = version};
  rdb::ModuleWriter writer(data.module_items);
  for (const std::string& item : words_in("1 " + items)) {
    if (const auto number = parse_uint64(item)) {
      writer.write_unsigned(*number);
    } else if (const auto real = parse_double(item)) {
      writer.write_double(*real);
    } else {
      writer.write_string(item.starts_with('=') ? item.substr(1) : item + '\0');
    }
  }
  writer.write_end();
  return data;
}

}  // namespace

TEST_CASE("definitions: an error names what is wrong", "[search]") {
  const std::string vector = "SCHEMA v VECTOR HNSW 6 DISTANCE_METRIC IP ";
  for (const auto& each : std::vector<std::pair<std::string, std::string>>{
           {"FILTER @a>1 SCHEMA a TAG", "FILTER is not supported"},
           {"LANGUAGE Chinese SCHEMA a TEXT", "chinese is not supported"},
           {"SCHEMA a TEXT PHONETIC dm:en", "PHONETIC is not supported"},
           {"SCHEMA a GEOSHAPE", "GEOSHAPE is not supported"},
           {vector + "TYPE INT8 DIM 2", "INT8 is not supported"},
           {vector + "TYPE FLOAT32 DIM 32769", "is 32768"},
           {vector + "TYPE FLOAT32 M 4", "without specifying DIM"},
           {"SCHEMA a TEXT WEIGHT inf", "outside acceptable bounds"},
           {"SCHEMA a TAG b AS a GEO", "Duplicate field in schema - a"},
           {"PREFIX 4000000000 a SCHEMA a TAG", "limit of PREFIX"},
           {"PREFIX 1 a SCHEMA", "missing"}}) {
    const Result<Schema> schema = created("i " + each.first);
    CHECK_THAT(schema ? each.first : schema.error().message, Catch::Contains(each.second));
  }
}

TEST_CASE("definitions: a stored field may have the name of any keyword", "[search]") {
  const std::string options = GENERATE("", "ON JSON PREFIX 2 SCHEMA '' STOPWORDS 2 É a SCORE 0.1");
  for (const std::string type :
       {"TEXT", "TEXT WEIGHT 0.1 NOSTEM SORTABLE", "TAG", "TAG SEPARATOR , INDEXEMPTY NOINDEX",
        "GEO SORTABLE UNF", "VECTOR HNSW 8 TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP EPSILON 1e-9"}) {
    Schema schema = *created(std::string("i ").append(options).append(" SCHEMA a ").append(type));
    for (const std::string& name :
         words_in("weight separator phonetic sortable unf noindex nostem indexmissing as tag ''")) {
      Field field = schema.fields.front();
      field.name = field.identifier = name;
      schema.fields.push_back(field);
    }
    CHECK(*decode_schema(encode_schema(schema)) == schema);
  }
}

TEST_CASE("definitions: tuning options are not stored", "[search]") {
  CHECK(encode_schema(*created("i NOHL NOOFFSETS NOFREQS NOFIELDS MAXTEXTFIELDS SCHEMA a TEXT")) ==
        encode_schema(*created("i SCHEMA a TEXT")));
}

TEST_CASE("catalog: aliases go with their index, and damage is noticed", "[search]") {
  Catalog catalog;
  for (const std::string name : {"one", "two"}) {
    catalog.put(std::make_shared<const Schema>(*created(name + " SCHEMA a TAG")));
    catalog.set_alias("to " + name, name);
  }
  catalog.remove("one");
  const std::string bytes = catalog.encode();
  const Catalog decoded = *Catalog::decode(bytes, store::kNoVersion, &catalog);
  CHECK(decoded.find("to one") == nullptr);
  CHECK(decoded.find("to two") == catalog.indexes().at("two"));
  for (size_t size = 1; size < bytes.size(); ++size) {
    CHECK_FALSE(Catalog::decode(bytes.substr(0, size)));
    const Catalog damaged = Catalog::of_stored(bytes.substr(0, size), store::Version{7});
    CHECK(damaged.is_damaged());
    CHECK(damaged.version() == store::Version{7});
    CHECK(damaged.encode() == bytes.substr(0, size));
  }
  catalog.remove("two");
  CHECK(catalog.encode().empty());
}

TEST_CASE("dumped definitions: those behind a refused one are kept", "[search]") {
  const uint32_t version = GENERATE(23U, 24U, 25U, 26U);
  const std::string index_all = version >= 24 ? " 0 " : " ";
  const std::string graph = version >= 25 ? " 7 50 20 0.01 " : " 1024 7 50 20 ";
  const std::string items =
      "3 filtered 0 1 n 0 2 0 0 HASH 1 f: 1 @n>1 0 0 0 1.0 0" + index_all + "0 1 lost " +
      "similar 256 1 n 0 4 0 0 HASH 1 s: 0 0 0 0 1.0 0" + index_all + "1 car 2 g1 g2 0 0 " +
      "kept 8 3 t 1 $.t 1 3 0 0 2.5 g 1 $.g 8 512 0 1 =; v 1 $.v 16 0 0 8 2 1 1024 3 4 2 0" +
      graph + "JSON 1 k: 0 0 0 0 0.5 9" + index_all + "2 =und =der 0 1 alias";
  std::vector<std::string> refused;
  const auto note = [&refused](const std::string& kind, std::string_view name) {
    refused.push_back(std::string(name) + ": " + kind);
  };
  rdb::IndexData data = dumped(version, items);
  const Catalog catalog = read_dumped_catalog(data, note);
  CHECK(refused ==
        std::vector<std::string>{"filtered: a search index (FILTER is not supported)",
                                 "similar: a search index (FT.SYNUPDATE is not supported)"});
  REQUIRE(catalog.aliases() == Catalog::Aliases{{"alias", "kept"}});
  CHECK(*catalog.find("kept") ==
        *created("kept ON JSON PREFIX 1 k: SCORE 0.5 LANGUAGE german STOPWORDS 2 der und SCHEMA "
                 "$.t AS t TEXT WEIGHT 2.5 NOSTEM SORTABLE $.g AS g TAG SEPARATOR ; CASESENSITIVE "
                 "INDEXMISSING $.v AS v VECTOR HNSW 12 TYPE FLOAT16 DIM 4 DISTANCE_METRIC COSINE "
                 "M 7 EF_CONSTRUCTION 50 EF_RUNTIME 20"));
  while (data.module_items.size() > 1) {
    data.module_items.pop_back();
    refused.assign(1, "");
    static_cast<void>(read_dumped_catalog(data, note));
    CHECK(refused.back() == "ft_index0: a module's data");
  }
}

}  // namespace quoris::search::definition_test
