#include "base/json_writer.h"

#include <catch2/catch.hpp>
#include <limits>

namespace quoris {
namespace {

std::string as_json(std::string_view bytes) {
  std::string out;
  JsonWriter(out).text(bytes);
  return out;
}

TEST_CASE("json writer: commas stand between values, and behind no name", "[json]") {
  std::string out;
  JsonWriter json(out);
  json.begin_object();
  json.number("a", 1);
  json.name("b");
  json.begin_array();
  json.text("x");
  json.begin_object();
  json.end_object();
  json.begin_array();
  json.end_array();
  json.null();
  json.boolean(true);
  json.end_array();
  json.boolean("c", false);
  json.number("d", 0.5);
  json.number("e", uint64_t{7});
  json.number("f", std::numeric_limits<double>::infinity());
  json.end_object();
  CHECK(out == R"({"a":1,"b":["x",{},[],null,true],"c":false,"d":0.5,"e":7,"f":null})");
}

TEST_CASE("json writer: a byte is written the same at any place of a long text", "[json]") {
  for (int byte = 0; byte < 256; ++byte) {
    const std::string alone = as_json(std::string(1, static_cast<char>(byte)));
    for (const size_t before : {1U, 7U, 8U, 15U, 16U, 33U}) {
      const std::string plain(before, 'a');
      REQUIRE(as_json(plain + static_cast<char>(byte) + plain) ==
              '"' + plain + alone.substr(1, alone.size() - 2) + plain + '"');
    }
  }
}

TEST_CASE("json writer: any bytes are text that a page may hold", "[json]") {
  CHECK(as_json("a\"b\\c\n\x01\x7f") == R"("a\"b\\c\u000a\u0001\u007f")");
  CHECK(as_json("</script>&") == R"("\u003c/script\u003e\u0026")");
  CHECK(as_json("\xe2\x80\xa8|\xe2\x80\xa9") == R"("\u2028|\u2029")");
  CHECK(as_json("gr\xc3\xbc\xc3\x9f \xf0\x9f\x99\x82") ==
        "\"gr\xc3\xbc\xc3\x9f \xf0\x9f\x99\x82\"");
}

TEST_CASE("json writer: what isn't UTF-8 is replaced byte by byte", "[json]") {
  const std::string_view bad = GENERATE("\xff", "\xc3", "\xc0", "\x80", "\xf5");
  CHECK(as_json(std::string(bad) + "z") == "\"\xef\xbf\xbdz\"");
  CHECK(as_json("\xed\xa0\x80") == "\"\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd\"");  // half a pair
  CHECK(as_json("\xe0\x80\xaf") == "\"\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd\"");  // too long
}

}  // namespace
}  // namespace quoris
