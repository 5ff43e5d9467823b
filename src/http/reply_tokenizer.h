// ReplyTokenizer: splits the node's RESP3 replies into tokens, without building a tree.
//
// Unlike resp::ReplyParser it has no limits on size or depth: the command has run, so its reply
// must be delivered. It trusts its input, which comes from this process. Attributes and push
// messages are skipped. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::http {

struct ReplyToken {
  char type = 0;            // the RESP3 type byte; 0: more input is needed
  std::string_view text{};  // valid until the tokenizer's next call
  // A long string comes as several tokens, cut between UTF-8 characters.
  bool is_first = true;
  bool is_last = true;
  size_t closes = 0;  // number of aggregates that this token completes
  bool ends_reply = false;

  [[nodiscard]] bool is_string() const {
    return type == '$' || type == '+' || type == '=' || type == '(';
  }

  [[nodiscard]] bool is_error() const { return type == '-' || type == '!'; }

  [[nodiscard]] bool is_aggregate() const {
    return type == '*' || type == '%' || type == '~' || type == '>' || type == '|';
  }
};

class ReplyTokenizer {
 public:
  static constexpr size_t kStringPieceBytes = 32UL * 1024;

  // Consumes bytes from the front, up to the end of the next token.
  [[nodiscard]] ReplyToken next(std::string_view& bytes);

 private:
  struct Aggregate {
    int64_t items_left = 0;
    bool is_skipped = false;
  };

  ReplyToken read_line(std::string_view& bytes);
  ReplyToken read_string(std::string_view& bytes);
  void close_aggregates(ReplyToken& token);

  std::string buffer_;
  size_t delivered_ = 0;      // bytes of buffer_ that the last token covered
  uint64_t string_left_ = 0;  // including the line end
  char string_type_ = 0;
  bool is_string_begun_ = false;
  std::vector<Aggregate> open_;
  size_t skipped_ = 0;  // number of open aggregates that are skipped
};

}  // namespace quoris::http
