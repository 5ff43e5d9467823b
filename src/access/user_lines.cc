#include "access/user_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "base/text_file.h"

namespace quoris::access {

namespace {

// Takes a line apart at white space.
class UserLine {
 public:
  explicit UserLine(std::string_view line) : rest_(line) {}

  // Quotes are ordinary characters here, because line_of() writes them as they are. Empty at the
  // end of the line.
  std::string_view word() {
    skip_space();
    const std::string_view found = rest_.substr(0, rest_.find_first_of(text_file::kSpace));
    rest_.remove_prefix(found.size());
    return found;
  }

  std::optional<std::string_view> name() {
    // This is how line_of() and Redis write the user whose name is empty.
    if (rest_.starts_with("  on ") || rest_.starts_with("  off ")) return "";
    const std::string_view found = word();
    return found.empty() ? std::nullopt : std::optional(found);
  }

  // No rule begins with a quote, so such a word is quoted as in a config file. The error is the
  // word whose quote is not closed.
  Result<std::vector<std::string>, std::string_view> rules() {
    std::vector<std::string> found;
    for (skip_space(); !rest_.empty(); skip_space()) {
      if (rest_.front() != '"' && rest_.front() != '\'') {
        found.emplace_back(word());
        continue;
      }
      const std::string_view first_word = UserLine(rest_).word();
      std::string quoted = take_quoted();
      std::string_view decoded;
      LineWords decoder(quoted.data(), quoted.data() + quoted.size());
      if (decoder.next(decoded) != LineWords::Step::word) return first_word;
      found.emplace_back(decoded);
    }
    return found;
  }

 private:
  void skip_space() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(text_file::kSpace), rest_.size()));
  }

  // Includes the character behind the closing quote, which the decoder requires to be white space.
  std::string take_quoted() {
    const char quote = rest_.front();
    size_t end = 1;
    while (end < rest_.size() && rest_[end] != quote) {
      const bool escapes = quote == '"' || rest_.substr(end + 1).starts_with(quote);
      end += rest_[end] == '\\' && escapes ? size_t{2} : size_t{1};
    }
    std::string quoted(rest_.substr(0, end + 2));
    rest_.remove_prefix(quoted.size());
    return quoted;
  }

  std::string_view rest_;
};

// A word for an error message. Passwords and their hashes are masked.
std::string masked_word(std::string_view word) {
  constexpr size_t kLengthMax = 100;
  // A password may stand inside a word, if the separators are not ASCII white space.
  const bool is_password_rule = word.find_first_of("><#!") == 0;
  // Behind a quote, an escape sequence may spell the sign of a password.
  const std::string_view signs = word.find_first_of("\"'") == 0 ? "><#!\\" : ">";
  const size_t shown = is_password_rule ? 1 : std::min(word.find_first_of(signs), kLengthMax) + 1;
  const std::string escaped = quote_for_display(word.substr(0, shown));
  return fmt::format("'{}{}'", escaped.substr(1, escaped.size() - 2),
                     shown < word.size() ? "..." : "");
}

// The keyword may be quoted, as in a config file.
bool is_user_keyword(std::string_view word) {
  const std::optional<std::vector<std::string>> decoded = split_arguments(word);
  return decoded && decoded->size() == 1 && equals_ignoring_case(decoded->front(), "user");
}

// A file while it is read: what is wrong so far, and the users.
class UserFile {
 public:
  UserFile(std::string_view name, const RuleContext& context) : name_(name), context_(context) {}

  void read_line(std::string_view line, int number) {
    UserLine words(line);
    const std::string_view keyword = words.word();
    const std::optional<std::string_view> name = words.name();
    if (!is_user_keyword(keyword) || !name) {
      problems_ +=
          fmt::format("{}:{} should start with user keyword followed by the username, found {}. ",
                      name_, number, masked_word(keyword));
      return;
    }
    const std::string_view user = *name;
    if (has_space_or_zero(user)) {
      problems_ += fmt::format("{}:{}: username {} contains invalid characters. ", name_, number,
                               masked_word(user));
    } else if (std::ranges::find(users_, user, &User::name) != users_.end()) {
      problems_ += fmt::format("WARNING: Duplicate user '{}' found on line {}. ", user, number);
    } else {
      users_.emplace_back(std::string(user), context_);
      read_rules(words, number);
    }
  }

  [[nodiscard]] Result<std::vector<User>, std::string> take() {
    if (problems_.empty()) return std::move(users_);
    return problems_ +
           "WARNING: ACL errors detected, no change to the previously active ACL rules was "
           "performed";
  }

 private:
  // Each unknown command is told; of the other errors the first, for more may follow from it.
  void read_rules(UserLine& line, int number) {
    const auto words = line.rules();
    if (!words) {
      problems_ += fmt::format("{}:{}: A quote is not closed at {}. ", name_, number,
                               masked_word(words.error()));
      return;
    }
    const auto rules = join_selectors(std::vector<std::string_view>(words->begin(), words->end()));
    if (!rules) {
      problems_ += fmt::format("{}:{}: {} ", name_, number, rules.error());
      return;
    }
    bool has_told = false;
    for (const std::string& rule : *rules) {
      const RuleOutcome problem = users_.back().apply(rule, context_);
      const bool is_unknown = problem == RuleProblem::unknown_command;
      if (!problem || (has_told && !is_unknown)) continue;
      has_told = has_told || !is_unknown;
      problems_ += fmt::format("{}:{}: Error in applying operation {}: {}. ", name_, number,
                               masked_word(rule), to_string(*problem));
    }
  }

  std::string_view name_;
  const RuleContext& context_;
  std::string problems_;
  std::vector<User> users_;
};

}  // namespace

std::string line_of(const User& user) {
  return fmt::format("user {} {}", user.name(), user.describe());
}

std::vector<std::string> words_of(const User& user) {
  std::vector<std::string> words{user.name()};
  const std::string rules = user.describe();
  UserLine line(rules);
  for (std::string_view word = line.word(); !word.empty(); word = line.word()) {
    words.emplace_back(word);
  }
  return words;
}

Result<User, std::string> user_of_line(std::string_view line, const RuleContext& context) {
  auto users = read_users(line, "line", context);
  if (!users) return users.error();
  if (users->size() != 1) return std::string("expected exactly one user");
  return std::move(users->front());
}

Result<std::vector<User>, std::string> read_users(std::string_view text, std::string_view name,
                                                  const RuleContext& context) {
  if (text_file::is_utf16(text)) return fmt::format("{}: {}", name, text_file::kUtf16Problem);
  UserFile file(name, context);
  int number = 0;
  for (const std::string_view line : text_file::lines(text)) {
    ++number;
    if (!text_file::is_blank_or_comment(line)) file.read_line(line, number);
  }
  return file.take();
}

}  // namespace quoris::access
