// How a request is answered: at once, or by asking the node and looking at what it says. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/byte_chain.h"
#include "http/reply_reader.h"
#include "http/request.h"
#include "http/response.h"

namespace quoris::http {

// Commands for the node, in the Redis protocol. With a level each runs at that.
class Commands {
 public:
  Commands() = default;

  // Empty: at the connection's own.
  explicit Commands(std::string level) : level_(std::move(level)) {}

  // The next command has so many words, which follow one by one.
  void begin(size_t words);
  void word(std::string_view bytes);
  void word(ByteChain&& bytes);

  void add(std::initializer_list<std::string_view> words) {
    begin(words.size());
    for (const std::string_view bytes : words) word(bytes);
  }

  [[nodiscard]] size_t count() const { return count_; }

  [[nodiscard]] ByteChain take() { return std::move(bytes_); }

 private:
  std::string level_;
  ByteChain bytes_;
  size_t count_ = 0;
};

struct Outcome;

using Replies = std::vector<Reply>;

// What the node is asked, and what follows from its replies, of which there are as many.
struct Ask {
  Commands commands{};
  std::function<Outcome(Replies& replies)> then{};
  bool first_as_bytes = false;  // see ReplyReader
  // The commands are the client's own: they may wait for others, and leave the session otherwise
  // than it was. It isn't used again.
  bool is_free = false;
};

struct Outcome {
  // NOLINTNEXTLINE(google-explicit-constructor): `return response;` is how a handler ends
  Outcome(Response response) : next(std::move(response)) {}

  // NOLINTNEXTLINE(google-explicit-constructor): see above
  Outcome(Ask ask) : next(std::move(ask)) {}

  std::variant<Response, Ask> next;
};

// Runs one command, and answers with its result or its error.
[[nodiscard]] Ask ask_result(std::initializer_list<std::string_view> words);

// A request that has found its way.
struct Call {
  Request& request;
  std::string_view query;  // behind the '?', as it was sent
  std::string rest;        // of the path, behind the route's own; decoded
  // Why a health check fails. Each is set only for its own route.
  std::string unready{};
  std::string stop_obstacle{};
  bool keeps_clients = false;  // although the node is not ready
};

}  // namespace quoris::http
