#include "http/reply_tokenizer.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace quoris::http {

namespace {

constexpr std::string_view kRespLineEnd = "\r\n";
constexpr size_t kVerbatimPrefixBytes = 4;  // "txt:"

// Where the last UTF-8 character begins, which may be incomplete. REQUIRES: at least four bytes.
size_t last_character_offset(std::string_view text) {
  size_t offset = text.size() - 1;
  while (text.size() - offset < 4 && (static_cast<unsigned char>(text[offset]) & 0xc0U) == 0x80) {
    --offset;
  }
  return offset;
}

}  // namespace

ReplyToken ReplyTokenizer::next(std::string_view& bytes) {
  while (!bytes.empty()) {
    buffer_.erase(0, std::exchange(delivered_, 0));
    ReplyToken token = string_left_ > 0 ? read_string(bytes) : read_line(bytes);
    if (token.type == 0) continue;
    const bool is_skipped = skipped_ > 0;
    if (token.is_last) close_aggregates(token);
    if (!is_skipped) return token;
  }
  return {};
}

ReplyToken ReplyTokenizer::read_line(std::string_view& bytes) {
  const size_t count = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
  buffer_ += bytes.substr(0, count);
  bytes.remove_prefix(count);
  if (!buffer_.ends_with(kRespLineEnd)) return {};
  delivered_ = buffer_.size();
  const ReplyToken token{.type = buffer_[0],
                         .text = std::string_view(buffer_).substr(1, buffer_.size() - 3)};
  const bool is_sized_string = token.type == '$' || token.type == '=' || token.type == '!';
  if (!is_sized_string && !token.is_aggregate()) return token;
  const int64_t length = parse_int64(token.text).value_or(-1);
  if (length < 0) return {.type = '_'};  // the nulls of RESP2
  if (is_sized_string) {
    string_left_ = static_cast<uint64_t>(length) + kRespLineEnd.size();
    string_type_ = token.type;
    is_string_begun_ = false;
    return {};
  }
  const bool has_pairs = token.type == '%' || token.type == '|';
  const bool is_skipped = token.type == '|' || (token.type == '>' && open_.empty());
  open_.push_back({.items_left = has_pairs ? 2 * length : length, .is_skipped = is_skipped});
  if (is_skipped) ++skipped_;
  return token;
}

ReplyToken ReplyTokenizer::read_string(std::string_view& bytes) {
  const std::string_view piece =
      bytes.substr(0, std::min<uint64_t>(string_left_, kStringPieceBytes));
  buffer_ += piece;
  bytes.remove_prefix(piece.size());
  string_left_ -= piece.size();
  const bool is_last = string_left_ == 0;
  if (!is_last && (buffer_.size() < kStringPieceBytes || string_type_ == '!')) return {};
  delivered_ = is_last ? buffer_.size() : last_character_offset(buffer_);
  std::string_view text(buffer_.data(), delivered_ - (is_last ? kRespLineEnd.size() : 0));
  const bool is_first = !std::exchange(is_string_begun_, true);
  if (is_first && string_type_ == '=') {
    text.remove_prefix(std::min(text.size(), kVerbatimPrefixBytes));
  }
  return {.type = string_type_, .text = text, .is_first = is_first, .is_last = is_last};
}

void ReplyTokenizer::close_aggregates(ReplyToken& token) {
  if (!token.is_aggregate() && !open_.empty()) --open_.back().items_left;
  while (!open_.empty() && open_.back().items_left == 0) {
    const bool is_skipped = open_.back().is_skipped;
    open_.pop_back();
    ++token.closes;
    if (is_skipped) {
      --skipped_;  // it is not an item of its parent
    } else if (!open_.empty()) {
      --open_.back().items_left;
    }
  }
  token.ends_reply = open_.empty();
}

}  // namespace quoris::http
