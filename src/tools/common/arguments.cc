#include "tools/common/arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "persistence/dump.h"

namespace quoris::tools {

namespace {

class LineReader {
 public:
  LineReader(std::span<const std::string> words, const LineForm& form)
      : words_(words), form_(form) {}

  Result<Arguments> read() {
    while (at_ < words_.size() && !arguments_.shows_help) {
      if (Status taken = take(words_[at_++]); !taken) return taken.error();
    }
    if (arguments_.shows_help || form_.no_paths.empty()) return std::move(arguments_);
    if (arguments_.paths.empty()) return wrong(form_.no_paths);
    if (arguments_.filler.target.addresses.empty() && !arguments_.flags.contains("--dry-run")) {
      return wrong(
          fmt::format("--{} is missing: give the server's address, as in {} 127.0.0.1:7001",
                      address_flag().substr(2), address_flag()));
    }
    return std::move(arguments_);
  }

 private:
  [[nodiscard]] std::string_view address_flag() const {
    return form_.is_reader ? "--from" : "--to";
  }

  [[nodiscard]] Error wrong(std::string_view what) const { return usage_error(form_, what); }

  Status take(const std::string& word) {
    if (word == "--help" || word == "-h") {
      arguments_.shows_help = true;
    } else if (word == "--replace" && !form_.is_reader) {
      arguments_.filler.replaces = true;
    } else if (!word.empty() && std::ranges::count(form_.flags, word) > 0) {
      arguments_.flags.insert(word);
    } else if (!word.empty() && std::ranges::count(form_.valued_flags, word) > 0) {
      if (at_ == words_.size()) return wrong(word + " needs a value");
      arguments_.values.emplace_back(word, words_[at_++]);
    } else if (word == address_flag() || word == "--user" || word == "--password") {
      if (at_ == words_.size()) return wrong(word + " needs a value");
      return take_value(word, words_[at_++]);
    } else if (word.empty() || (word.front() == '-' && word != "-") ||
               arguments_.paths.size() == form_.paths_max) {
      return wrong(persistence::json_string(word) + " is not expected here");
    } else {
      arguments_.paths.push_back(word);
    }
    return ok();
  }

  Status take_value(std::string_view flag, const std::string& value) {
    Client::Options& target = arguments_.filler.target;
    if (flag != address_flag()) {
      (flag == "--user" ? target.user : target.password) = value;
      return ok();
    }
    Result<HostPort> address = parse_host_port(value);
    if (!address) return wrong(fmt::format("{}: {}", flag, address.error().message));
    target.addresses.push_back(std::move(address).value());
    return ok();
  }

  std::span<const std::string> words_;
  const LineForm& form_;
  size_t at_ = 0;
  Arguments arguments_;
};

}  // namespace

Error usage_error(const LineForm& form, std::string_view what) {
  return {Errc::invalid_argument, fmt::format("{}: {}\n{}", form.command, what, form.usage)};
}

Result<Arguments> parse_arguments(std::span<const std::string> words, const LineForm& form) {
  return LineReader(words, form).read();
}

std::string help_for(const LineForm& form, std::string_view about) {
  return fmt::format(
      "{}\n\n{}\n"
      "  {:<17}a node's client port, or a redis:// or rediss:// URL; repeat for fallbacks\n{}"
      "  --user NAME      the user to log in as; by default `default`\n"
      "  --password WORD  that user's password; by default $REDISCLI_AUTH\n",
      form.usage, about, form.is_reader ? "--from HOST:PORT" : "--to HOST:PORT",
      form.is_reader ? "" : "  --replace        overwrites existing keys, and keeps the others\n");
}

}  // namespace quoris::tools
