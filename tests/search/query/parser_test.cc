#include <catch2/catch.hpp>

#include "search/limits.h"
#include "tests/search/query/query_fixture.h"

namespace quoris::search::testing {
namespace {

struct QuerySyntaxFixture : QueryFixture {
  QuerySyntaxFixture()
      : QueryFixture(
            "SCHEMA t TEXT u TEXT NOSTEM g TAG INDEXEMPTY INDEXMISSING n NUMERIC at GEO "
            "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2") {
    run({"HSET", "a", "t", "red fox", "g", "New York,x-1", "n", "0.5", "at", "1,50", "v",
         point(1)});
    run({"HSET", "b", "t", "fox in the red", "u", "jump", "g", "", "n", "-2", "v", point(2)});
    run({"HSET", "c", "t", "jumping Élan", "u", "red", "n", "7", "at", "2,50", "v", point(3)});
    run({"HSET", "d", "t", "owl", "u", "e\\-mail fox", "g", "the,1.5"});
    options.params = {{"q", point(3)}, {"two", "2"}, {"tag", "X-1"}, {"word", "owl|fox"}};
  }

  std::string in_both_dialects(std::string_view text) {
    options.dialect = 1;
    const std::string first = keys(text);
    options.dialect = 2;
    const std::string second = keys(text);
    return first == second ? first : first + " / " + second;
  }

  static std::string times(size_t count, std::string_view text) {
    std::string all;
    for (size_t i = 0; i < count; ++i) all += text;
    return all;
  }
};

TEST_CASE("query parser: the dialects bind operators differently", "[search]") {
  QuerySyntaxFixture f;
  CHECK(f.in_both_dialects("-red fox") == "c d / d");
  CHECK(f.in_both_dialects("-red|fox") == " / a b d");
  CHECK(f.in_both_dialects("~red owl") == "a b c d / d");
  CHECK(f.in_both_dialects("@t:owl fox") == " / d");
  CHECK(f.in_both_dialects("@u:red|owl") == "c / c d");
  CHECK(f.in_both_dialects("(owl)|(red) (jump)") == "b c / b c d");
  CHECK(f.in_both_dialects("owl|red jump") == "b c d");
  CHECK(f.in_both_dialects("fox -owl -jump") == "a");
  CHECK(f.in_both_dialects("'red fox'") == "a b / a");
  CHECK(f.in_both_dialects("\"the red fox\"") == "Syntax error at offset 1 near the / a");
}

TEST_CASE("query parser: each kind of clause finds its documents", "[search]") {
  const std::vector<std::pair<std::string_view, std::string_view>> cases = {
      {"jumps", "b c"},
      {"@u:jumps", ""},
      {"\"jump\"", "b"},
      {"\"fox in the red\"", "b"},
      {"\"owl fox\"", ""},
      {"the", ""},
      {"-the OWL, and", "d"},
      {"@t|u:e\\-mail", "d"},
      {"ÉL*", "c"},
      {"f*", ""},
      {"*ump", "b"},
      {"w'?la*'", "c"},
      {"%elan%", "c"},
      {"%ofx%", ""},
      {"%%ofx%%", "a b d"},
      {"(red fox)=>{$slop: 0; $inorder: true;}", "a"},
      {"(owl owl)=>{$slop: 0; $inorder: true}", "d"},
      {"\"owl owl\"", ""},
      {"$word", ""},
      {"@g:{ new york | 1.5 }", "a d"},
      {"@g:{$tag|the}", "a d"},
      {R"(@g:{"x-"* | ""})", "a b"},
      {"ismissing(@g)", "c"},
      {"@n:[.5 (7]", "a"},
      {"@n:[-$two]", "b"},
      {"@n!=7", "a b d"},
      {"(@n>=$two)|@n<-1", "b c"},
      {"@at:[1.1 50 10 KM]", "a"},
      {"@unknown:red | @n:{7} | @g:[1 2]", ""},
      {"(*)=>[KNN $two @v $q]", "b c"},
      {"fox => [knn 1 @v $q AS near]", "b"},
      {"@v:[VECTOR_RANGE 1 $q]=>{$yield_distance_as: near} | owl", "b c d"},
  };
  QuerySyntaxFixture f;
  for (const auto& [text, expected] : cases) {
    INFO(text);
    CHECK(f.keys(text) == expected);
  }
}

TEST_CASE("query parser: a word that splits is a phrase, but a tag stays whole", "[search]") {
  QueryFixture f("SCHEMA t TEXT g TAG");
  f.run({"HSET", "a", "t", "it’s “north—east”", "g", "north—east,cafe\u0301"});
  f.run({"HSET", "b", "t", "east north cafe\u0301", "g", "north"});
  f.options.params = {{"word", "north\u00A0east"}};
  for (const char* text : {"north—east", "$word", "north—e*", "*rth—east", "*th—ea*", "w'n?rth—e*'",
                           "%nort—east%", "it’s", "@g:{north—east}", "@g:{cafe\u0301}"}) {
    INFO(text);
    CHECK(f.keys(text) == "a");
    CHECK(f.keys(std::string("-").append(text)) == "b");
  }
  CHECK(f.keys("«north» — east") == "a b");
  CHECK(f.keys("caf\u00E9 | @g:{caf\u00E9}") == "b");
  f.options.dialect = 1;
  CHECK(f.keys("\"it’s north\"") == "a");
}

TEST_CASE("query parser: a Turkish I has two small letters, and a sigma has one", "[search]") {
  QueryFixture f("LANGUAGE turkish STOPWORDS 1 της SCHEMA t TEXT NOSTEM");
  f.run({"HSET", "a", "t", "IRMAK Intel ΟΔΟΣ"});
  f.run({"HSET", "b", "t", "ırmak İzmir"});
  CHECK(f.keys("ırmak") == "a b");
  CHECK(f.keys("IRMAK") == "a b");
  CHECK(f.keys("\"ırmak intel\" της οδος") == "a");
  CHECK(f.keys("izmir -ızmir") == "b");
}

TEST_CASE("query parser: a value keeps its sign, and a parameter may be escaped", "[search]") {
  QueryFixture f("SCHEMA t TEXT g TAG");
  f.run({"HSET", "a", "g", "+49,x.y,cd", "t", R"(x\.y)"});
  f.run({"HSET", "b", "g", R"(49,x\.y,c\d)"});
  f.options.params = {{"dot", R"(x\.y)"}, {"path", R"(c\d)"}};
  CHECK(f.keys("@g:{+49}") == "a");
  CHECK(f.keys("@g:{$dot}") == "a b");
  CHECK(f.keys("@g:{$path}") == "b");
  CHECK(f.keys("-$dot") == "b");
  CHECK_THAT(f.keys("@g:{''}"), Catch::Contains("INDEXEMPTY"));
}

TEST_CASE("query parser: options narrow a query", "[search]") {
  QuerySyntaxFixture f;
  f.options = {.verbatim = true};
  CHECK(f.keys("jump") == "b");
  f.options = {.keeps_stop_words = true};
  CHECK(f.keys("the owl").empty());
  f.options = {.in_fields = {"u"}};
  CHECK(f.keys("red") == "c");
  f.options = {.slop = 0, .in_order = true};
  CHECK(f.keys("fox red @n:[-inf inf]") == "b");
  f.options = {.in_keys = std::vector<std::string>{"c", "a", "z"}, .filters = {{"n", "-5", "(7"}}};
  CHECK(f.keys("*") == "a");
}

TEST_CASE("query parser: errors say what is wrong", "[search]") {
  QuerySyntaxFixture f;
  for (const char* text : {"()", "(red", "red)", "red |", "* red", "@t:", "@g:{}", "@g:{x-y}",
                           "%red", "\"red", "@n:[1 2 3]", "@n:[nan 1]", "*=>[KNN 1 @v $q] red"}) {
    INFO(text);
    CHECK_THAT(f.keys(text), Catch::StartsWith("Syntax error at offset"));
  }
  CHECK(f.keys("@n:[$low 1]") == "No such parameter `low`");
  CHECK(f.keys("red=>{$phonetic: true}") == "Attribute `phonetic` is not supported");
  CHECK(f.keys("red=>{$weight: -1}") == "Invalid value (-1) for `weight`");
  CHECK(f.keys("@at:[1 89 1 km]") == "Invalid GeoFilter lat/lon");
  CHECK(f.keys("*=>[KNN 1 @v $q AS n]") == "Property `n` already exists in schema");
  CHECK_THAT(f.keys("-@t:''"), Catch::Contains("INDEXEMPTY"));
  CHECK_THAT(f.keys("ismissing(@n)"), Catch::Contains("INDEXMISSING"));
  CHECK_THAT(f.keys("*=>[KNN 1 @v $two]"), Catch::Contains("blob size (1)"));
}

TEST_CASE("query parser: a query beyond a limit fails", "[search]") {
  using F = QuerySyntaxFixture;
  F f;
  const std::string deepest = F::times(kDepthMax, "(owl|") + "owl" + F::times(kDepthMax, ")");
  CHECK(f.in_both_dialects(deepest) == "d");
  CHECK(f.in_both_dialects("-" + deepest) == "Query is too large: more than 128 levels of nesting");
  CHECK(f.in_both_dialects(F::times(1000, "(") + "owl" + F::times(1000, "|@n:[7 7])")) == "c d");
  CHECK(f.in_both_dialects(F::times(1000, "(") + "@n:[0 9]" + F::times(1000, "@n:[7 7])")) == "c");
  CHECK_THAT(f.keys(F::times(1000, "(") + "owl" + F::times(1000, " x|y)")),
             Catch::EndsWith("nesting"));
  CHECK_THAT(f.keys(F::times(10'000, "@t:")), Catch::EndsWith("nesting"));
  CHECK_THAT(f.keys("@t:\"" + F::times(kQueryNodesMax, "x ") + "\""), Catch::EndsWith("operators"));
  CHECK_THAT(f.keys("*=>[KNN 1000001 @v $q]"), Catch::EndsWith("neighbors"));
  CHECK_THAT(f.keys("@g:{" + F::times(4 * kQueryNodesMax, "a ") + "}"), Catch::EndsWith("tokens"));
  f.options.params["large"] = std::string(1 << 20, 'x');
  CHECK_THAT(f.keys(F::times(1000, "@unknown:{$large}")), Catch::EndsWith("parameters"));

  std::string words;
  for (size_t i = 0; i < kQueryNodesMax / 256; ++i) words += " zz" + std::to_string(i);
  f.run({"HSET", "e", "u", words});
  CHECK(f.keys("zz*") == "e");
  CHECK_THAT(f.keys(F::times(257, "zz* ")), Catch::Contains("65536 terms match"));
}

}  // namespace
}  // namespace quoris::search::testing
