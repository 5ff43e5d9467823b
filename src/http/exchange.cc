#include "http/exchange.h"

#include <fmt/format.h>

#include "resp/reply_writer.h"

namespace quoris::http {

namespace {

// A request is written as a reply is: an array of strings.
resp::ReplyWriter writer_to(ByteChain& bytes) { return {bytes, resp::Protocol::resp2}; }

}  // namespace

void Commands::begin(size_t words) {
  ++count_;
  if (level_.empty()) return writer_to(bytes_).array(words);
  writer_to(bytes_).array(words + 2);
  word("CONSISTENCY");
  word(level_);
}

void Commands::word(std::string_view bytes) { writer_to(bytes_).bulk(bytes); }

void Commands::word(ByteChain&& bytes) {
  bytes_.append(fmt::format("${}\r\n", bytes.size()));
  bytes_.splice(std::move(bytes));
  bytes_.append("\r\n");
}

Ask ask_result(std::initializer_list<std::string_view> words) {
  Ask ask;
  ask.commands.add(words);
  ask.then = [](Replies& replies) -> Outcome { return result_response(std::move(replies[0])); };
  return ask;
}

}  // namespace quoris::http
