#include "http/reply_reader.h"

#include <cstdint>
#include <cstring>
#include <utility>

#include "base/json_writer.h"
#include "base/text.h"

namespace quoris::http {

namespace {

// "$", digits, line end.
constexpr size_t kStringHeadMax = 1 + kInt64TextMax + 2;

bool is_utf8(std::string_view bytes) {
  constexpr uint64_t kHighBits = 0x8080808080808080;
  while (!bytes.empty()) {
    uint64_t word = kHighBits;
    if (bytes.size() >= sizeof word) std::memcpy(&word, bytes.data(), sizeof word);
    const size_t length = (word & kHighBits) == 0 ? sizeof word : utf8_length(bytes);
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

resp::Value summary_of(const ReplyToken& token) {
  using enum resp::Value::Kind;
  if (token.is_error()) return {.kind = error, .text = std::string(token.text)};
  if (token.type == '+') return {.kind = simple, .text = std::string(token.text)};
  if (token.type == ':') return {.kind = integer, .integer = parse_int64(token.text).value_or(0)};
  return {.kind = token.type == '_' ? null : array};
}

}  // namespace

void ReplyReader::feed(ByteChain&& bytes) {
  input_.splice(std::move(bytes));
  budget_ = kReplySliceBytes;
}

// Clears wants_bytes_ once the first reply is taken, or turns out not to be a string.
std::optional<Reply> ReplyReader::take_raw_string() {
  std::string head;
  input_.pieces(pieces_, kStringHeadMax);
  for (const std::string_view piece : pieces_) {
    head += piece.substr(0, kStringHeadMax - head.size());
  }
  if (head.empty()) return std::nullopt;
  wants_bytes_ = head[0] == '$' || head[0] == '=';
  const size_t end = head.find("\r\n");
  if (!wants_bytes_ || end == std::string::npos) return std::nullopt;
  const std::optional<uint64_t> length = parse_uint64(std::string_view(head).substr(1, end - 1));
  if (length && input_.size() < end + 2 + *length + 2) return std::nullopt;
  wants_bytes_ = false;
  if (!length) return std::nullopt;
  input_.consume(end + 2);
  ByteChain behind = input_.take_behind(*length);
  behind.consume(2);
  if (head[0] == '=') input_.consume(std::string_view("txt:").size());
  return Reply{.bytes = std::exchange(input_, std::move(behind)), .is_bytes = true};
}

std::optional<Reply> ReplyReader::next() {
  if (wants_bytes_) {
    std::optional<Reply> raw = take_raw_string();
    if (raw || wants_bytes_) return raw;
  }
  while (budget_ > 0 && !input_.empty()) {
    input_.pieces(pieces_, 1);
    const std::string_view piece = pieces_[0].substr(0, budget_);
    std::string_view rest = piece;
    const bool is_complete = scan(rest);
    const size_t count = piece.size() - rest.size();
    reply_.slices.emplace_back(piece.substr(0, count));
    input_.consume(count);
    budget_ -= count;
    if (is_complete) return std::exchange(reply_, {});
  }
  return std::nullopt;
}

// True: the reply is complete.
bool ReplyReader::scan(std::string_view& bytes) {
  while (!bytes.empty()) {
    const ReplyToken token = tokenizer_.next(bytes);
    if (token.type != 0) note(token);
    if (token.ends_reply) return true;
  }
  return false;
}

void ReplyReader::note(const ReplyToken& token) {
  std::vector<bool>& is_binary = reply_.is_binary;
  if (token.is_first) {
    if (open_.empty()) {
      reply_.value = summary_of(token);
    } else {
      ++open_.back().items;
    }
    if (token.is_string() || token.type == '%') is_binary.push_back(false);
  }
  if (token.is_string() && !is_binary.back()) is_binary.back() = !is_utf8(token.text);
  if (!open_.empty() && open_.back().map_index && open_.back().items % 2 == 1) {
    const bool is_text_key = token.is_string() && !is_binary.back();
    if (!is_text_key) is_binary[*open_.back().map_index] = true;
  }
  if (token.is_aggregate()) open_.emplace_back();
  if (token.type == '%') open_.back().map_index = is_binary.size() - 1;
  open_.resize(open_.size() - token.closes);
}

}  // namespace quoris::http
