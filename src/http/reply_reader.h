// ReplyReader: collects the node's replies to one HTTP request.
//
// Replies stay in RESP, whatever their size, and are scanned one slice per turn. The scan finds
// their ends, and what JsonBody must know before it writes a value's first byte. A string that is
// wanted as raw bytes is neither scanned nor copied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "http/reply_tokenizer.h"
#include "resp/reply_parser.h"

namespace quoris::http {

// Bytes of RESP that one connection scans or converts per turn. More delays other clients (a slice
// takes a few milliseconds); less sends more responses without a Content-Length.
inline constexpr size_t kReplySliceBytes = 256UL * 1024;

struct Reply {
  // Errors, integers, simple strings and nulls in full. All else has the kind `array` and no items.
  resp::Value value{};
  std::vector<std::string> slices{};  // the reply in RESP
  // One entry per string and map, in order: the string, or a key of the map, is not UTF-8 text.
  std::vector<bool> is_binary{};
  ByteChain bytes{};  // a string that was wanted as raw bytes; the members above are empty then
  bool is_bytes = false;
};

class ReplyReader {
 public:
  // The next replies belong to another request. `first_as_bytes`: the first reply is wanted as raw
  // bytes if it is a string. REQUIRES: all earlier replies were taken.
  void begin(bool first_as_bytes) { wants_bytes_ = first_as_bytes; }

  // Once per turn, with or without bytes: next() may scan another slice.
  void feed(ByteChain&& bytes);

  // Nothing: more input or another turn is needed.
  [[nodiscard]] std::optional<Reply> next();

  // Input waits for another turn.
  [[nodiscard]] bool has_backlog() const { return !wants_bytes_ && !input_.empty(); }

 private:
  struct Aggregate {
    std::optional<size_t> map_index{};  // in Reply::is_binary
    size_t items = 0;
  };

  std::optional<Reply> take_raw_string();
  bool scan(std::string_view& bytes);
  void note(const ReplyToken& token);

  ByteChain input_;
  std::vector<std::string_view> pieces_;
  ReplyTokenizer tokenizer_;
  Reply reply_;
  std::vector<Aggregate> open_;
  size_t budget_ = 0;  // bytes that may still be scanned in this turn
  bool wants_bytes_ = false;
};

}  // namespace quoris::http
