// Response: what HTTP answers, and how errors of the node are told in it. Pure.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/byte_chain.h"
#include "http/json_body.h"

namespace quoris::http {

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kBytesType = "application/octet-stream";

struct Response {
  int status = 200;
  std::string_view type = kJsonType;  // lives for good
  std::string headers{};              // further ones, each with its line end
  // Content-Security-Policy: nothing that is answered may run or load anything. Lives for good.
  std::string_view policy = "default-src 'none'; frame-ancestors 'none'";
  ByteChain body{};
  std::unique_ptr<JsonBody> rest{};  // of a body that is streamed; null: `body` is all of it
  bool is_event = false;             // one of a stream of them that doesn't end
};

// What the connection is to say beside the response itself.
struct Framing {
  bool keeps_alive = true;
  bool is_old = false;   // HTTP/1.0, whose clients wait for the end unless they are told otherwise
  bool has_body = true;  // false: HEAD
};

// Status line, headers, and `body`, which is moved; the caller sends `rest`. A stream of events
// has no length: it ends with the connection.
void write_response(ByteChain& out, Response& response, const Framing& framing);

// A part of a streamed body: a chunk, or plain bytes for HTTP/1.0, where closing ends the body.
void write_body_part(ByteChain& out, ByteChain&& part, const Framing& framing, bool is_last);

[[nodiscard]] Response json_response(std::string_view json, int status = 200);

// Converts the first slice at once. A longer body is streamed.
[[nodiscard]] Response json_response(JsonBody&& body);

// {"result": ...} with status 200, or the error with its status.
[[nodiscard]] Response result_response(Reply&& reply);

// {"error": {"code": ..., "message": ...}}. `code`: the first word of an error of the Redis
// protocol, in capitals.
[[nodiscard]] Response error_response(int status, std::string_view code, std::string_view message);

// An error as the node words it, "CODE message".
[[nodiscard]] Response error_response(std::string_view error);

// The status of an error with that code.
[[nodiscard]] int status_of_code(std::string_view code);

// An error of the node in two.
struct ErrorParts {
  std::string_view code;
  std::string_view message;
};

[[nodiscard]] ErrorParts parts_of_error(std::string_view error);

[[nodiscard]] std::string error_json(const ErrorParts& error);

}  // namespace quoris::http
