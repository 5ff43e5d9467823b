// Encodings, JSON, values, errors, and what the guard lets pass.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

#include "http/encodings.h"
#include "http/guard.h"
#include "http/json.h"
#include "http/json_body.h"
#include "http/media_type.h"
#include "http/page.h"
#include "http/request.h"
#include "http/response.h"
#include "http/routes.h"

namespace quoris::http::parts_test {
namespace {

std::string all_bytes() {
  std::string bytes;
  for (int i = 0; i < 256; ++i) bytes += static_cast<char>(i);
  return bytes;
}

TEST_CASE("http encodings: any bytes come through base64, and parameters are decoded", "[http]") {
  for (size_t length = 0; length <= 256; ++length) {
    const std::string bytes = all_bytes().substr(0, length);
    CHECK(decode_base64(encode_base64(bytes)) == bytes);
  }
  CHECK(encode_base64("user:pw") == "dXNlcjpwdw==");
  CHECK(decode_base64("dXNlcjpwdw") == "user:pw");
  CHECK(!decode_base64("a"));
  CHECK(!decode_base64("ab*="));
  CHECK(query_parameter("a=1&b=x+y%2B&b=2&c", "b") == "x y+");
  CHECK(query_parameter("a=1&c", "c") == "");
  CHECK(!query_parameter("a=1", "b"));
}

TEST_CASE("http routes: a bad % anywhere in the address refuses the request", "[http]") {
  for (const char* target : {"/keys/%zz", "/keys/a?ttl=%zz", "/keys/a?ttl=5&x=%4"}) {
    CAPTURE(target);
    const auto found = find_route(Request{.method = "PUT", .target = target});
    REQUIRE(std::holds_alternative<Response>(found));
    CHECK(std::get<Response>(found).status == 400);
  }
  CHECK(std::holds_alternative<Found>(
      find_route(Request{.method = "PUT", .target = "/keys/a?ttl=5"})));
}

TEST_CASE("http json: a tree of what was written", "[http]") {
  const Result<Json> json =
      parse_json(R"({"a": [1.50, "x", true, null], "b": {}, "a": 12345678901})");
  REQUIRE(json);
  CHECK(json->find("a")->text == "12345678901");
  CHECK(json->items[0].items[0].text == "1.50");
  CHECK(json->items[0].items[2].is_true);
  CHECK(json->find("c") == nullptr);
  for (const char* bad : {"", "{", "[1,]", "\"\xff\"", "{\"a\" 1}", "[] []"}) {
    CAPTURE(bad);
    CHECK(!parse_json(bad));
  }
  CHECK(parse_json(std::string(Json::kDepthMax, '[') + std::string(Json::kDepthMax, ']')));
  CHECK(!parse_json(std::string(Json::kDepthMax + 1, '[')));
  CHECK(!parse_json(std::string(1'000'000, '[')));
  std::string many = "[0";
  for (size_t i = 2; i < Json::kValuesMax; ++i) many += ",0";  // the array is one, too
  CHECK(parse_json(many + "]"));
  CHECK(!parse_json(many + ",0]"));
}

// The reply arrives in pieces of `step` bytes.
std::string json_of(std::string_view bytes, size_t step = SIZE_MAX) {
  ReplyReader reader;
  std::optional<Reply> reply;
  while (!reply && (!bytes.empty() || reader.has_backlog())) {
    ByteChain piece;
    piece.append(bytes.substr(0, step));
    bytes.remove_prefix(piece.size());
    reader.feed(std::move(piece));
    reply = reader.next();
  }
  REQUIRE(reply);
  REQUIRE(bytes.empty());
  JsonBody body;
  body.add_value(std::move(*reply));
  std::string json;
  while (!body.is_done()) json += body.next_slice();
  return json;
}

std::string bulk_of(std::string_view text) {
  return fmt::format("${}\r\n{}\r\n", text.size(), text);
}

TEST_CASE("http values: each kind of reply has its JSON", "[http]") {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"+OK\r\n", R"("OK")"},
      {"$2\r\n<b\r\n", "\"\\u003cb\""},
      {"$1\r\n\xff\r\n", R"({"base64":"/w=="})"},
      {":12\r\n", "12"},
      {":9007199254740993\r\n", R"("9007199254740993")"},
      {",1.5\r\n", "1.5"},
      {",inf\r\n", R"("inf")"},
      {"_\r\n", "null"},
      {"#t\r\n", "true"},
      {"*2\r\n:1\r\n*0\r\n", "[1,[]]"},
      {"~1\r\n+a\r\n", R"(["a"])"},
      {"%1\r\n+a\r\n:1\r\n", R"({"a":1})"},
      {"%1\r\n$1\r\n\xff\r\n:1\r\n", R"([{"base64":"/w=="},1])"},
      {"*1\r\n-WRONGTYPE no\r\n", R"([{"error":{"code":"WRONGTYPE","message":"no"}}])"},
      {"$0\r\n\r\n", R"("")"},
      {"=6\r\ntxt:ab\r\n", R"("ab")"},
      {"!5\r\nERR a\r\n", R"({"error":{"code":"ERR","message":"a"}})"},
      {"*2\r\n$-1\r\n,nan\r\n", R"([null,"nan"])"},
      {"%2\r\n+a\r\n%0\r\n+b\r\n%1\r\n:1\r\n*1\r\n_\r\n", R"({"a":{},"b":[1,[null]]})"},
      {"%2\r\n+a\r\n:1\r\n*0\r\n:2\r\n", R"(["a",1,[],2])"},
      {"%1\r\n+a\r\n$1\r\n\xff\r\n", R"({"a":{"base64":"/w=="}})"},
      {">1\r\n+news\r\n|1\r\n+a\r\n+b\r\n*1\r\n|0\r\n:1\r\n", "[1]"},
  };
  for (const auto& [reply, json] : cases) {
    CHECK(json_of(reply) == json);
    CHECK(json_of(reply, 1) == json);
  }
}

TEST_CASE("http values: a long string is text or base64 as a whole, wherever it is cut", "[http]") {
  std::string text;
  while (text.size() < kReplySliceBytes + 1000) text += "a\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80.";
  const std::string binary = text + '\xff';
  const std::string base64 = R"({"base64":")" + encode_base64(binary) + "\"}";
  for (const size_t step : {size_t{1000}, size_t{32'771}, SIZE_MAX}) {
    CHECK((json_of(bulk_of(text), step) == '"' + text + '"'));
    CHECK((json_of("%1\r\n" + bulk_of(binary) + ":1\r\n", step) == '[' + base64 + ",1]"));
  }
}

TEST_CASE("http values: no reply is too deep, and no status too long", "[http]") {
  std::string nested;
  for (int i = 0; i < 500; ++i) nested += "*1\r\n";
  CHECK(json_of(nested + ":1\r\n") == std::string(500, '[') + '1' + std::string(500, ']'));
  const std::string status(100'000, 's');
  CHECK((json_of('+' + status + "\r\n") == '"' + status + '"'));
}

TEST_CASE("http media types: the whole type counts, in any letter case", "[http]") {
  const auto with = [](const char* name, const char* value) {
    return Request{.method = "PUT", .target = "/", .headers = {{name, value}}};
  };
  for (const char* type : {"application/json", "Application/JSON", "application/json ; a=b"}) {
    CAPTURE(type);
    CHECK(has_json_body(with("content-type", type)));
    CHECK(accepts_json(with("accept", type)));
  }
  for (const char* type : {"", "application/jsonl", "application/json-patch+json", "*/*",
                           "text/plain; a=application/json"}) {
    CAPTURE(type);
    CHECK(!has_json_body(with("content-type", type)));
    CHECK(!accepts_json(with("accept", type)));
  }
  CHECK(accepts_json(with("accept", "text/html, application/json;q=0.5")));
  CHECK(!accepts_json(with("accept", "application/json; Q=0.0, */*")));
}

TEST_CASE("http errors: each code has its status", "[http]") {
  const std::vector<std::pair<std::string, int>> cases = {
      {"ERR syntax error", 400},
      {"CROSSSLOT Keys in request", 400},
      {"something without a code", 400},
      {"NOAUTH Authentication required.", 401},
      {"WRONGPASS invalid", 401},
      {"NOPERM no", 403},
      {"WRONGTYPE no", 409},
      {"RATELIMITED retry after 1200 ms", 429},
      {"UNAVAILABLE no majority", 503},
      {"NOPRIMARY none", 503},
      {"LOADING data", 503},
      {"UNCERTAIN it may have run", 504},
      {"OOM command not allowed", 507},
  };
  for (const auto& [error, status] : cases) {
    CAPTURE(error);
    CHECK(error_response(error).status == status);
  }
  CHECK(error_response("RATELIMITED retry after 1200 ms").headers == "Retry-After: 2\r\n");
  CHECK(error_response("UNAVAILABLE x").headers == "Retry-After: 1\r\n");
  CHECK(error_response("NOAUTH x").headers.starts_with("WWW-Authenticate: Basic "));
}

Request request_with(std::string method, std::vector<Header> headers) {
  return {.method = std::move(method), .target = "/", .headers = std::move(headers)};
}

TEST_CASE("http guard: pages of other sites can't use a visitor's password", "[http]") {
  const auto status = [](const Request& request, bool is_by_trust) {
    const std::optional<Response> refusal = refusal_of(request, is_by_trust);
    return refusal ? refusal->status : 200;
  };
  const Header json{"content-type", "application/json"};
  const Header host{"host", "db:7080"};
  CHECK(status(request_with("POST", {host, json}), false) == 200);
  CHECK(status(request_with("POST", {host}), false) == 415);
  CHECK(status(request_with("POST", {host, {"content-type", "text/plain"}}), false) == 415);
  CHECK(status(request_with("POST", {host, json, {"origin", "http://db:7080"}}), false) == 200);
  CHECK(status(request_with("POST", {host, json, {"origin", "https://evil"}}), false) == 403);
  CHECK(status(request_with("PUT", {host, {"origin", "null"}}), false) == 403);
  CHECK(status(request_with("GET", {host, {"origin", "http://db:7081"}}), false) == 403);
  // Behind a proxy that has changed the Host, as browsers put it to servers with TLS.
  const auto behind_proxy = [&](std::string relation) {
    const Header origin{"origin", "https://shown"};
    return status(request_with("POST", {host, json, origin, {"sec-fetch-site", relation}}), false);
  };
  CHECK(behind_proxy("same-origin") == 200);
  CHECK(behind_proxy("same-site") == 403);
  CHECK(behind_proxy("cross-site") == 403);
  CHECK(behind_proxy("none") == 403);
  CHECK(status(request_with("GET", {host}), true) == 403);
  CHECK(status(request_with("GET", {host, {"sec-fetch-site", "same-origin"}}), true) == 403);
  for (const char* name : {"localhost:7080", "127.0.0.1", "[::1]:7080", "a.localhost"}) {
    CHECK(status(request_with("GET", {{"host", name}}), true) == 200);
  }
  CHECK(status(request_with("GET", {{"host", "127.0.0.1.evil.org"}}), true) == 403);
}

TEST_CASE("http guard: who logs in by which header", "[http]") {
  const auto text = [](std::string_view header) {
    const std::optional<Credentials> found = credentials_of(header);
    return found ? found->user + "/" + found->password : "none";
  };
  CHECK(text("Basic " + encode_base64("ann:a:b")) == "ann/a:b");
  CHECK(text("basic " + encode_base64(":pw")) == "default/pw");
  CHECK(text("Bearer ann:pw") == "ann/pw");
  CHECK(text("Bearer pw") == "default/pw");
  CHECK(text("Basic " + encode_base64("ann")) == "none");
  CHECK(text("Basic *") == "none");
  CHECK(text("Digest x") == "none");
  CHECK(text("") == "none");
}

TEST_CASE("http page: nothing in it needs more than its policy allows", "[http]") {
  CHECK(page().find("<script>") == page().rfind("<script"));
  CHECK(page().find("<style>") == page().rfind("<style"));
  // The chart library, one minified line, has inline styles for a legend that the page doesn't use.
  const size_t legend = page().find("dygraph-legend-line\" style=");
  REQUIRE(legend != std::string_view::npos);
  CHECK(page().find(" style=") > page().rfind('\n', legend));
  CHECK(page().rfind(" style=") < page().find('\n', legend));
  CHECK(page().find(" onclick=") == std::string_view::npos);
  CHECK(page_policy().find("script-src 'sha256-") != std::string_view::npos);
}

}  // namespace
}  // namespace quoris::http::parts_test
