// RequestParser: requests of HTTP/1.1 from bytes that come in any pieces.
//
// request_parser.cc is the only file that includes Boost.Beast. The library accepts more than is
// safe behind a proxy (folded headers, a repeated Content-Length, unknown transfer codings): what a
// proxy reads differently lets requests be smuggled past it. Such requests are refused here.
// Limits: kHeadMax, kHeadersMax, and limit_body(). After a failure nothing more is parsed.
// Source: RFC 9112.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "http/request.h"

namespace quoris::http {

class RequestParser {
 public:
  // Request line with all headers; trailers, or the size of a chunk with what stands beside it.
  static constexpr size_t kHeadMax = 16UL * 1024;
  static constexpr size_t kHeadersMax = 100;

  struct Failure {
    int status = 0;  // of HTTP; 0: there is none
    std::string message{};
  };

  enum class Event : uint8_t {
    starved,  // all bytes are taken, and more are needed
    head,     // method, target and headers stand in request()
    end,      // its body as well; the next byte begins another request
    failed,
  };

  RequestParser();
  ~RequestParser();
  RequestParser(const RequestParser&) = delete;
  RequestParser& operator=(const RequestParser&) = delete;

  // Takes bytes from the front, up to the next event.
  [[nodiscard]] Event next(std::string_view& bytes);

  // Valid from `head` until the bytes behind `end` are parsed.
  [[nodiscard]] Request& request() { return request_; }

  [[nodiscard]] const Failure& failure() const { return failure_; }

  // Of the request at hand. Called behind `head`.
  void limit_body(uint64_t bytes) { body_max_ = bytes; }

  // Nothing of a request has come since the last one's end.
  [[nodiscard]] bool is_idle() const { return machine_ == nullptr; }

  // How many bytes of the current request next() has not consumed. Nothing: that is unknown.
  [[nodiscard]] std::optional<uint64_t> bytes_to_end() const;

 private:
  class Machine;

  Event fail(int status, std::string message);
  Event read_data(std::string_view& bytes);
  Event read_line(std::string_view& bytes);
  Event parse_lines(bool is_empty_line);
  Event finish_head();

  std::unique_ptr<Machine> machine_;  // null between requests
  Request request_;
  Failure failure_;
  uint64_t body_max_ = 0;
  uint64_t data_left_ = 0;     // bytes of the body, or of a chunk, that come next
  std::string lines_;          // not consumed by the library yet
  size_t line_offset_ = 0;     // of the current line in lines_
  size_t line_bytes_ = 0;      // counted against kHeadMax
  bool is_in_fields_ = false;  // headers or trailers are being collected
  // The last line feed of the headers stays in the input, so that every event consumes a byte.
  bool is_line_feed_due_ = false;
};

}  // namespace quoris::http
