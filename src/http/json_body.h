// JsonBody: a JSON response body made from replies, converted one slice at a time.
//
// A string that is not UTF-8 becomes {"base64": "..."}, so that nothing is lost. A map with such a
// key becomes an array of keys and values in turn. Integers that a double cannot hold become
// strings, and so do infinities. Converted slices of RESP are freed at once. Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "http/reply_reader.h"
#include "http/reply_tokenizer.h"

namespace quoris::http {

class JsonBody {
 public:
  // Text that is JSON already.
  void add_json(std::string_view json);

  // With `names`, which must be static, an array of that many items becomes an object.
  void add_value(Reply&& reply, std::span<const std::string_view> names = {});

  // {"result": ...} or {"error": {"code": ..., "message": ...}}
  void add_result(Reply&& reply);

  // Converts about kReplySliceBytes more. The text may be empty.
  [[nodiscard]] std::string next_slice();

  [[nodiscard]] bool is_done() const { return part_ == parts_.size(); }

  // Bytes of RESP that are not converted yet.
  [[nodiscard]] size_t bytes_left() const { return bytes_left_; }

 private:
  // Literal JSON, then a reply, which may be absent.
  struct Part {
    std::string prefix{};
    std::vector<std::string> slices{};
    std::vector<bool> is_binary{};
    std::span<const std::string_view> names{};
  };

  struct Aggregate {
    bool is_object = false;
    std::span<const std::string_view> names{};
    size_t items = 0;
  };

  Part& open_part();
  void write_token(const ReplyToken& token, std::string& out);
  void write_separator(std::string& out);
  void write_string(const ReplyToken& token, std::string& out);

  std::vector<Part> parts_;
  size_t bytes_left_ = 0;
  // The position of the conversion: indexes into parts_, Part::slices and Part::is_binary.
  size_t part_ = 0;
  size_t slice_ = 0;
  size_t flag_ = 0;
  ReplyTokenizer tokenizer_;
  std::vector<Aggregate> open_;
  bool is_binary_ = false;  // the current string or map
  std::string unencoded_;   // the bytes of a binary string that do not fill a base64 group yet
};

}  // namespace quoris::http
