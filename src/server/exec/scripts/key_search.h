// KeySearch: lets one speculative run of a script find many of its undeclared keys.
//
// A key that the sequencer has not fetched appears absent, so a loop that computes with the values
// fails at the first one, and would find one key per run. Wrong guesses only lock needless keys,
// because a speculative run never counts. Pure. docs/internals/transactions.md, "Values".
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_parser.h"

namespace quoris::server {

// Guesses a reply from the most similar recent call, so that the script can go on.
class ReplyGuesser {
 public:
  using Call = std::span<const std::string_view>;

  // Records the reply to a call whose keys were all known.
  void record(Call call, std::string reply);
  // Returns an empty string if there is no guess. The number of guesses is limited, because a loop
  // may go on until a key is absent.
  [[nodiscard]] std::string_view guess(Call call);

 private:
  struct Example {
    std::vector<std::string> call;
    std::string reply;
  };

  std::deque<Example> examples_;  // the newest first
  std::map<std::string, size_t> repeats_;
  size_t known_calls_ = 0;  // before the first guess
  size_t guesses_ = 0;
};

// Predicts key names. Functions use it instead of guessed replies, which they could keep in their
// library's variables beyond the run.
class NamePredictor {
 public:
  // Adds strings from which the function may build names.
  void record(std::string_view word);
  void record(const resp::Value& reply);

  // Returns the names that follow `key`: with the later words in place of the longest word that it
  // contains, and with its last number counted up if that is longer.
  [[nodiscard]] std::vector<std::string> predict(std::string_view key) const;

 private:
  std::vector<std::string> words_;
};

struct KeySearch {
  static constexpr size_t kReplyBytesMax = size_t{1} << 20;  // larger replies are not recorded

  ReplyGuesser replies;
  NamePredictor names;
  bool has_predicted = false;
};

}  // namespace quoris::server
