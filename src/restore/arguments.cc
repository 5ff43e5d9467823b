#include "restore/arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "persistence/dump.h"

namespace quoris::restore {

namespace {

class LineReader {
 public:
  LineReader(std::span<const std::string> words, const LineForm& form)
      : words_(words), form_(form) {}

  Result<Arguments> read() {
    while (at_ < words_.size() && !arguments_.shows_help) {
      if (Status taken = take(words_[at_++]); !taken) return taken.error();
    }
    if (arguments_.shows_help) return std::move(arguments_);
    if (arguments_.paths.empty()) return wrong(form_.no_paths);
    if (arguments_.filler.target.addresses.empty()) {
      return wrong("say where to, as in --to 127.0.0.1:7001");
    }
    return std::move(arguments_);
  }

 private:
  [[nodiscard]] Error wrong(std::string_view what) const {
    return {Errc::invalid_argument, fmt::format("{}: {}\n{}", form_.command, what, form_.usage)};
  }

  Status take(const std::string& word) {
    if (word == "--help" || word == "-h") {
      arguments_.shows_help = true;
    } else if (word == "--replace") {
      arguments_.filler.replaces = true;
    } else if (!word.empty() && std::ranges::count(form_.flags, word) > 0) {
      arguments_.flags.insert(word);
    } else if (word == "--to" || word == "--user" || word == "--password") {
      if (at_ == words_.size()) return wrong(word + " wants a value");
      return take_value(word, words_[at_++]);
    } else if (word.empty() || word.front() == '-' || arguments_.paths.size() == form_.paths_max) {
      return wrong(persistence::json_string(word) + " is not expected here");
    } else {
      arguments_.paths.push_back(word);
    }
    return ok();
  }

  Status take_value(std::string_view flag, const std::string& value) {
    Target::Options& target = arguments_.filler.target;
    if (flag != "--to") {
      (flag == "--user" ? target.user : target.password) = value;
      return ok();
    }
    Result<HostPort> address = parse_host_port(value);
    if (!address) return wrong("--to: " + address.error().message);
    target.addresses.push_back(std::move(address).value());
    return ok();
  }

  std::span<const std::string> words_;
  const LineForm& form_;
  size_t at_ = 0;
  Arguments arguments_;
};

}  // namespace

Result<Arguments> parse_arguments(std::span<const std::string> words, const LineForm& form) {
  return LineReader(words, form).read();
}

std::string help_for(const LineForm& form, std::string_view about) {
  return fmt::format(
      "{}\n\n{}\n"
      "  --to HOST:PORT   a node, by its port for clients; more of them stand in for it\n"
      "  --replace        keys that are there already are replaced; others stay as they are\n"
      "  --user NAME      as whom to log in; by default the user `default`\n"
      "  --password WORD  of that user; by default what $REDISCLI_AUTH holds\n",
      form.usage, about);
}

}  // namespace quoris::restore
