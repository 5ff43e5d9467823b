// Divides a request into options, for the commands in which options decide which words are keys.
//
// A name may be spelled like an option. So the handler, the key finder and the router must all
// divide such a request here, or the ACL would check other keys than the command touches.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <string_view>

#include "base/text.h"

namespace quoris::command {

struct OptionForm {
  std::string_view name;
  size_t values = 0;
  bool takes_rest = false;  // all further words are its values too
};

struct OptionSyntax {
  size_t first = 1;                   // the position of the first option
  std::span<const OptionForm> forms;  // the options that have values
};

// An option that is unknown, or that lacks some of its values, is one word without values.
struct OptionWords {
  std::string_view word;
  std::span<const std::string_view> values = {};
  size_t values_at = 0;  // their position in the request

  [[nodiscard]] bool is_flag(std::string_view name) const {
    return equals_ignoring_case(word, name);
  }

  [[nodiscard]] bool has_values_of(std::string_view name) const {
    return !values.empty() && equals_ignoring_case(word, name);
  }
};

class OptionReader {
 public:
  OptionReader(const OptionSyntax& syntax, std::span<const std::string_view> arguments)
      : forms_(syntax.forms), arguments_(arguments), at_(syntax.first) {}

  // Returns false at the end of the request.
  [[nodiscard]] bool next(OptionWords& option) {
    if (at_ >= arguments_.size()) return false;
    const std::string_view word = arguments_[at_++];
    const auto form = std::ranges::find_if(
        forms_, [word](const OptionForm& each) { return equals_ignoring_case(word, each.name); });
    const size_t left = arguments_.size() - at_;
    size_t count = 0;
    if (form != forms_.end() && form->values <= left)
      count = form->takes_rest ? left : form->values;
    option = {.word = word, .values = arguments_.subspan(at_, count), .values_at = at_};
    at_ += count;
    return true;
  }

 private:
  std::span<const OptionForm> forms_;
  std::span<const std::string_view> arguments_;
  size_t at_;
};

// Returns the last option of this name, which has no values if there is none.
[[nodiscard]] inline OptionWords last_option(const OptionSyntax& syntax,
                                             std::span<const std::string_view> arguments,
                                             std::string_view name) {
  OptionWords last;
  OptionReader options(syntax, arguments);
  for (OptionWords option; options.next(option);) {
    if (option.has_values_of(name)) last = option;
  }
  return last;
}

// XREAD and XREADGROUP. The values of STREAMS are the keys, and then as many IDs.
inline constexpr auto kStreamReadForms = std::to_array<OptionForm>(
    {{"STREAMS", 1, true}, {"GROUP", 2}, {"COUNT", 1}, {"BLOCK", 1}, {"CLAIM", 1}});
inline constexpr OptionSyntax kStreamReadSyntax{.first = 1, .forms = kStreamReadForms};

inline constexpr auto kSortForms =
    std::to_array<OptionForm>({{"LIMIT", 2}, {"BY", 1}, {"GET", 1}, {"STORE", 1}});
inline constexpr OptionSyntax kSortSyntax{.first = 2, .forms = kSortForms};

inline constexpr auto kMigrateForms =
    std::to_array<OptionForm>({{"AUTH", 1}, {"AUTH2", 2}, {"KEYS", 0, true}});
inline constexpr OptionSyntax kMigrateSyntax{.first = 6, .forms = kMigrateForms};

}  // namespace quoris::command
