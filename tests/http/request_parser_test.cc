#include "http/request_parser.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::http::request_parser_test {
namespace {

using Event = RequestParser::Event;

struct Parsed {
  std::vector<std::string> requests;
  int failure = 0;
};

std::string text_of(Request& request) {
  std::string text = fmt::format("{} {} {}", request.method, request.target, request.keeps_alive);
  for (const Header& header : request.headers) {
    text += fmt::format(" [{}={}]", header.name, header.value);
  }
  text += '|';
  request.body.copy_to(text);
  return text;
}

// Cut behind the first `cut` bytes; 0: in one piece.
Parsed parse(std::string_view bytes, size_t cut = 0) {
  RequestParser parser;
  Parsed parsed;
  for (std::string_view piece : {bytes.substr(0, cut), bytes.substr(cut)}) {
    while (!piece.empty()) {
      const Event event = parser.next(piece);
      if (event == Event::head) parser.limit_body(1000);
      if (event == Event::end) parsed.requests.push_back(text_of(parser.request()));
      if (event == Event::failed) {
        parsed.failure = parser.failure().status;
        return parsed;
      }
    }
  }
  return parsed;
}

constexpr std::string_view kHost = "Host: a\r\n";

TEST_CASE("http requests: cut at any byte they are the same", "[http]") {
  const std::string bytes =
      "GET /keys/a?x=1 HTTP/1.1\r\nHost: a\r\nAccept: */*\r\nEmpty:\r\n\r\n"
      "PUT /keys/b HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nv\r\n0w!"
      "\r\nPOST /c HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
      "3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\nTrailer: t\r\n\r\n"
      "DELETE /d HTTP/1.0\r\n\r\n";
  const Parsed expected = parse(bytes);
  REQUIRE(expected.failure == 0);
  CHECK(expected.requests.size() == 4);
  for (size_t cut = 1; cut < bytes.size(); ++cut) {
    const Parsed parsed = parse(bytes, cut);
    CAPTURE(cut);
    CHECK(parsed.requests == expected.requests);
    CHECK(parsed.failure == 0);
  }
}

TEST_CASE("http requests: method, target, headers and body", "[http]") {
  const Parsed parsed = parse(
      "PUT /keys/b HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n\r\n\r\n"
      "POST /c HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n"
      "3\r\nabc\r\n1\r\nd\r\n0\r\n\r\n");
  CHECK(parsed.requests ==
        std::vector<std::string>{
            "PUT /keys/b true [host=a] [content-length=4]|\r\n\r\n",
            "POST /c false [host=a] [transfer-encoding=chunked] [connection=close]|abcd"});
}

// What another server before this one could read differently.
TEST_CASE("http requests: shapes that smuggle others are refused", "[http]") {
  const std::string chunked = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n";
  const std::vector<std::string> requests = {
      "GET / HTTP/1.1\nHost: a\n\n",
      "GET / HTTP/1.1\r\nHost: a\n\r\n",
      "GET / HTTP/1.1\r\nHost: a\r\n\n",
      "GET / HTTP/1.1\r\nHost : a\r\n\r\n",
      "GET / HTTP/1.1\r\nHost: a\r\nX Y: b\r\n\r\n",
      "GET / HTTP/1.1\r\nHost: a\r\n folded: b\r\n\r\n",
      "GET / HTTP/1.1\r\nHost: a\r\nX: b\r\n\tc\r\n\r\n",
      "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
      "GET / HTTP/1.1\r\n\r\n",
      "GET /\xff HTTP/1.1\r\nHost: a\r\n\r\n",
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\nx",
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\nx",
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1, 1\r\n\r\nx",
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: identity\r\n\r\nx",
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n",
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
      "POST / HTTP/1.0\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
      chunked + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
      chunked + "Content-Length: 1\r\n\r\n0\r\n\r\n",
      chunked + "\r\n3\r\nabcXX0\r\n\r\n",
      chunked + "\r\n3\r\nabc\n0\r\n\r\n",
      chunked + "\r\n3\nabc\r\n0\r\n\r\n",
      chunked + "\r\n3 \rabc\r\n0\r\n\r\n",
      chunked + "\r\n-3\r\nabc\r\n0\r\n\r\n",
      chunked + "\r\n0\r\n\n",
      chunked + "\r\n\r\n0\r\n\r\n",
      chunked + "\r\n3\r\nabc\r\n\r\n0\r\n\r\n",
      chunked + "\r\n3;a=\"x\r\nabc\r\n0\r\n\r\n",
      chunked + "\r\n10000000000000003\r\nabc\r\n0\r\n\r\n",
      chunked + "\r\n0\r\nX: a\r\n b\r\n\r\n",
      "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 18446744073709551617\r\n\r\nx",
      "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: x\r\nContent-Length: 1\r\n\r\nx",
      "GET /keys/a b HTTP/1.1\r\nHost: a\r\n\r\n",
      "GET keys HTTP/1.1\r\nHost: a\r\n\r\n",
      "*1\r\n$4\r\nPING\r\n",
  };
  for (const std::string& request : requests) {
    CAPTURE(request);
    const Parsed parsed = parse(request);
    CHECK(parsed.failure == 400);
    CHECK(parsed.requests.empty());
    for (size_t cut = 1; cut < request.size(); ++cut) {
      CAPTURE(cut);
      CHECK(parse(request, cut).failure == 400);
    }
  }
}

TEST_CASE("http requests: what is too long or of another version has a status of its own",
          "[http]") {
  const std::string begin = "GET / HTTP/1.1\r\nHost: a\r\n";
  CHECK(parse(begin + "X: " + std::string(RequestParser::kHeadMax, 'x')).failure == 431);
  std::string empty_lines;
  while (empty_lines.size() <= RequestParser::kHeadMax) empty_lines += "\r\n";
  CHECK(parse(empty_lines).failure == 431);
  std::string many = begin;
  for (size_t i = 0; i < RequestParser::kHeadersMax; ++i) many += "X: y\r\n";
  CHECK(parse(many + "\r\n").failure == 431);
  CHECK(parse("GET / HTTP/2.0\r\nHost: a\r\n\r\n").failure == 505);
  CHECK(parse("BREW / HTTP/1.1\r\nHost: a\r\n\r\n").failure == 501);
  const std::string put = "PUT / HTTP/1.1\r\n" + std::string(kHost);
  CHECK(parse(put + "Content-Length: 1001\r\n\r\n" + std::string(1001, 'x')).failure == 413);
  CHECK(parse(put + "Content-Length: 1000\r\n\r\n" + std::string(1000, 'x')).failure == 0);
  std::string chunks = put + "Transfer-Encoding: chunked\r\n\r\n";
  for (int i = 0; i < 11; ++i) chunks += "64\r\n" + std::string(100, 'x') + "\r\n";
  CHECK(parse(chunks).failure == 413);
}

}  // namespace
}  // namespace quoris::http::request_parser_test
