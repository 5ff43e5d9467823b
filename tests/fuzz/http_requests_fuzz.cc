// Requests of HTTP on arbitrary bytes, in one piece and cut as the input says: the same requests,
// the same refusal. What is whole finds its way through the routes. The parser's count of the bytes
// up to the end of a request must be exact.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "http/guard.h"
#include "http/request_parser.h"
#include "http/routes.h"

namespace {

using quoris::http::Call;
using quoris::http::Found;
using quoris::http::Header;
using quoris::http::Request;
using quoris::http::RequestParser;

struct Parsed {
  std::vector<std::string> requests;
  int failure = 0;
};

std::string text_of(const Request& request) {
  std::string text = request.method + ' ' + request.target + (request.keeps_alive ? " +" : " -");
  for (const Header& header : request.headers) text += '\n' + header.name + ':' + header.value;
  text += '\n';
  request.body.copy_to(text);
  return text;
}

void serve(Request& request) {
  static_cast<void>(quoris::http::refusal_of(request, true));
  static_cast<void>(quoris::http::credentials_of(request.header("authorization")));
  auto found = quoris::http::find_route(request);
  if (auto* const way = std::get_if<Found>(&found)) {
    Call call{.request = request, .query = way->query, .rest = way->rest, .unready = {}};
    static_cast<void>(way->route->begin(call));
  }
}

// False: the input is beyond repair.
bool take(RequestParser& parser, std::string_view bytes, Parsed& parsed) {
  while (!bytes.empty()) {
    const uint64_t announced = parser.bytes_to_end().value_or(0);
    const size_t offered = bytes.size();
    const RequestParser::Event event = parser.next(bytes);
    if (announced > 0 && event == RequestParser::Event::end) {
      QUORIS_ASSERT(offered - bytes.size() == announced);
    }
    if (event == RequestParser::Event::head) parser.limit_body(4096);
    if (event == RequestParser::Event::end) {
      parsed.requests.push_back(text_of(parser.request()));
      serve(parser.request());
    }
    if (event == RequestParser::Event::failed) {
      parsed.failure = parser.failure().status;
      return false;
    }
  }
  return true;
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  const size_t step = data[0] % 64 + 1U;
  std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);

  Parsed whole;
  RequestParser at_once;
  take(at_once, bytes, whole);

  Parsed cut;
  RequestParser piecewise;
  bool fine = true;
  for (size_t round = 1; fine && !bytes.empty(); ++round) {
    const size_t count = std::min(bytes.size(), 1 + (step * round) % 97);
    fine = take(piecewise, bytes.substr(0, count), cut);
    bytes.remove_prefix(count);
  }
  QUORIS_ASSERT(cut.requests == whole.requests);
  QUORIS_ASSERT((cut.failure == 0) == (whole.failure == 0));
  return 0;
}
