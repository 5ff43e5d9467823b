// Libraries: the libraries of functions that Redis's files have, as they are at the files' end.
//
// Nothing is run here: a text that is no library is refused by the server that gets it.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

namespace quoris::tools::importing {

class Libraries {
 public:
  // Takes the place of one of the same name.
  void load(std::string_view code);

  // FUNCTION with its arguments, as a log has it. False: it can't be taken.
  [[nodiscard]] bool apply(std::span<const std::string_view> words);

  // The texts by their libraries' names.
  [[nodiscard]] const std::map<std::string, std::string, std::less<>>& all() const { return all_; }

 private:
  std::map<std::string, std::string, std::less<>> all_;
};

}  // namespace quoris::tools::importing
