// JSON text and CBOR to the packed form, and back to text.
#include <bit>
#include <catch2/catch.hpp>
#include <cmath>
#include <cstdlib>
#include <string>

#include "tests/store/test_rng.h"
#include "types/json/text/parser.h"
#include "types/json/text/printer.h"

namespace quoris::types::json::text_test {
namespace {

std::string printed(const Builder& builder) {
  Breath breath;
  REQUIRE(packed::is_valid_value(builder.value(), kDepthMax));
  Printer printer(breath);
  printer.value(Value(builder.value().data()));
  return std::string(printer.text());
}

// Returns the text as it is printed after parsing, or the error.
std::string again(std::string_view text) {
  Breath breath;
  Builder builder;
  const auto error = parse_json(text, builder, breath);
  return error ? *error : printed(builder);
}

std::string from_cbor(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  }
  Breath breath;
  Builder builder;
  return parse_cbor(bytes, builder, breath) == CborResult::parsed ? printed(builder) : "refused";
}

TEST_CASE("json text: numbers keep their kind and print with the fewest digits", "[json]") {
  for (const char* same :
       {"[0,63,64,-1,-256,-257,9223372036854775807,-9223372036854775808,18446744073709551615]",
        "[0.0,-0.0,3.0,0.1,-19.99,0.00001,9.9e-6,1e-15,1000000000000000.0,1e16,1.5e300,5e-324]",
        "[0.30000000000000004,123456789012345.6,1.7976931348623157e308,0.000012345678901234568]"}) {
    CHECK(again(same) == same);
  }
  CHECK(again("[1E2, 1.50, 18446744073709551616, -9223372036854775809]") ==
        "[100.0,1.5,1.8446744073709552e19,-9.223372036854776e18]");
}

TEST_CASE("json text: the fast path reads every kind of value, within its limits", "[json]") {
  const auto quickly = [](const std::string& text) {
    Builder builder;
    return parse_json_quickly(text, builder) ? printed(builder) : "refused";
  };
  const std::string deepest = std::string(kDepthMax, '[') + std::string(kDepthMax, ']');
  for (const std::string& same : std::initializer_list<std::string>{
           "null", "7", R"("")", deepest, '"' + std::string(70'000, 'a') + '"',
           "[-9223372036854775808,18446744073709551615,-0.0,1.5e300,true,false,null]",
           R"({"":{},"a\u0000é":[[],{"b":["\n"]}],"c":1})"}) {
    CHECK((quickly(same) == same));
  }
  CHECK(quickly(R"({"a":1,"b":0,"a":3})") == R"({"a":3,"b":0})");
  for (const std::string& bad : std::initializer_list<std::string>{
           "[1,]", "18446744073709551616", "\xEF\xBB\xBF[]", "{\"a\":" + deepest + "}"}) {
    CHECK(quickly(bad) == "refused");
  }
}

TEST_CASE("json text: random doubles survive packing and printing", "[json]") {
  store::testing::TestRng rng(1);
  for (int i = 0; i < 20'000; ++i) {
    const double decimal = static_cast<double>(rng.next() >> rng.below(64)) /
                           std::pow(10.0, static_cast<double>(rng.below(20)));
    const double number = i % 2 == 0 ? decimal : std::bit_cast<double>(rng.next());
    if (!std::isfinite(number)) continue;
    char bytes[packed::kNumberMax];
    packed::put_number(bytes, number);
    Breath breath;
    Printer printer(breath);
    printer.value(Value(bytes));
    const std::string text(printer.text());
    if (Value(bytes).number() != Number(number) || std::strtod(text.c_str(), nullptr) != number) {
      FAIL(text);
    }
  }
}

TEST_CASE("json text: a character is escaped at every offset of a string", "[json]") {
  for (const std::string escape :
       {R"(\")", R"(\\)", R"(\n)", R"(\u0000)", R"(\u001f)", "é", " !#"}) {
    for (const size_t before : {0U, 1U, 7U, 8U, 9U, 127U, 255U, 256U, 70'000U}) {
      const std::string text =
          "[\"" + std::string(before, 'a') + escape + "\",\"" + escape + "bcdefghij\"]";
      CHECK((again(text) == text));
    }
  }
}

TEST_CASE("json text: a repeated name keeps its first position and its last value", "[json]") {
  CHECK(again(R"({"b":1,"a":{"x":1,"x":[]},"b":2,"":3,"":4})") == R"({"b":2,"a":{"x":[]},"":4})");
  std::string members;
  for (int i = 1; i < 300; ++i) members += ",\"k" + std::to_string(i) + "\":0";
  CHECK(again("{\"k0\":0" + members + ",\"k0\":1}") == "{\"k0\":1" + members + "}");
}

TEST_CASE("json text: an error names its reason and position", "[json]") {
  CHECK(again("") == "ERR EOF while parsing a value at line 1 column 0");
  CHECK(again("x") == "ERR expected value at line 1 column 1");
  CHECK(again("[1,\n 2 3]") == "ERR expected `,` or `]` at line 2 column 4");
  CHECK(again("[1") == "ERR EOF while parsing a list at line 1 column 2");
  CHECK(again("{1:2}") == "ERR key must be a string at line 1 column 2");
  CHECK(again(R"({"a",2})") == "ERR expected `:` at line 1 column 5");
  CHECK(again(R"("parsing array)") == "ERR EOF while parsing a string at line 1 column 14");
  CHECK(again(R"("\q")") == "ERR invalid escape at line 1 column 3");
  CHECK(again("1e999") == "ERR number out of range at line 1 column 5");
  CHECK(again("{} x") == "ERR trailing characters at line 1 column 4");
  CHECK(again(std::string("[]\0", 3)) == "ERR trailing characters at line 1 column 3");
  CHECK(again("\xEF\xBB\xBF[]") == "ERR expected value at line 1 column 1");
  CHECK(again("\"\xFF\"") == "ERR Couldn't parse as UTF-8 string at line 1 column 2");
  CHECK(again(R"({"a":1 "b":2})") == "ERR expected `,` or `}` at line 1 column 8");
  CHECK(again("[1 234]") == "ERR expected `,` or `]` at line 1 column 4");
  CHECK(again("[1 false]") == "ERR expected `,` or `]` at line 1 column 4");
  const std::string deepest = std::string(kDepthMax, '[') + std::string(kDepthMax, ']');
  CHECK(again(deepest) == deepest);
  CHECK(again("[" + deepest + "]") == "ERR recursion limit exceeded at line 1 column 129");
}

TEST_CASE("json text: white space is a control character only inside a string", "[json]") {
  CHECK(again("[\"\\\\\",\n\"\\\"\",\t\r99999999999999999999]") == R"(["\\","\"",1e20])");
  CHECK_THAT(again("[\"\\\"\n\"]"), Catch::StartsWith("ERR control character"));
  CHECK(again(std::string(1000, '\n') + "x") == "ERR expected value at line 1001 column 1");
}

TEST_CASE("json text: CBOR is read, with its typed arrays", "[json]") {
  CHECK(from_cbor("a26161016162820203") == R"({"a":1,"b":[2,3]})");
  CHECK(from_cbor("9ff4f5f63903e71bffffffffffffffffff") ==
        "[false,true,null,-1000,18446744073709551615]");
  CHECK(from_cbor("84f93e00f98000fa47c35000fb3ff199999999999a") == "[1.5,-0.0,100000.0,1.1]");
  CHECK(from_cbor("d8404201ff") == "[1,255]");
  CHECK(from_cbor("d8484201ff") == "[1,-1]");
  CHECK(from_cbor("d84d440001feff") == "[256,-2]");
  CHECK(from_cbor("d84f48feffffffffffffff") == "[-2]");
  CHECK(from_cbor("d85442003e") == "[1.5]");
  CHECK(from_cbor("d855440000c03f") == "[1.5]");
  CHECK(from_cbor("d8554485eb9f41") == "[19.99]");
  CHECK(from_cbor("d85446cd3448c2ff7b") == "[0.3,-3.14,65504.0]");
  CHECK(from_cbor("da00010000429a3e") == "[0.3]");
  CHECK(from_cbor("fa419feb85") == "19.989999771118164");
  CHECK(from_cbor("d85648000000000000f83f") == "[1.5]");
  CHECK(from_cbor("da0001000042c03f") == "[1.5]");
  for (const char* bad : {"", "8201", "0101", "a10101", "61ff", "f97c00", "4101", "c101",
                          "d8454101", "9bffffffffffffffff", "9f01"}) {
    CHECK(from_cbor(bad) == "refused");
  }
}

}  // namespace
}  // namespace quoris::types::json::text_test
