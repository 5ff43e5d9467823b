// Regex: the pattern of a filter's =~. A search takes linear time.
//
// Compiling and searching spend steps as they go, so they stop at the limit and serve heartbeats.
// RE2 can do neither, and its \w, \d, \s and \b know only ASCII.
#pragma once

#include <memory>
#include <string_view>

#include "types/json/limits.h"

namespace quoris::types::json {

class Regex {
 public:
  Regex(std::string_view pattern, Budget& budget);
  Regex(Regex&&) noexcept;
  Regex& operator=(Regex&&) noexcept;
  ~Regex();

  // Returns false if the pattern is malformed or too large. It then matches nothing.
  [[nodiscard]] bool is_valid() const;

  // Returns true if a part of the text matches.
  [[nodiscard]] bool search(std::string_view text, Budget& budget) const;

 private:
  class Automaton;

  std::unique_ptr<Automaton> automaton_;  // null unless valid
};

}  // namespace quoris::types::json
