#include "tools/common/arguments.h"

#include <fmt/format.h>

// As in the server's command line: all users of cxxopts must agree on this.
#define CXXOPTS_NO_REGEX true

#include <algorithm>
#include <array>
#include <cxxopts.hpp>

#include "base/text.h"

namespace quoris::tools {

namespace {

constexpr auto kConnectionFlags = std::to_array<Flag>({
    {"user", "NAME", "the user to log in as; by default `default`"},
    {"password", "WORD", "that user's password; by default $REDISCLI_AUTH or $VALKEYCLI_AUTH"},
    {"timeout", "SECONDS", "gives up after this long without progress"},
    {"tls", "", "connects over TLS"},
    {"cacert", "FILE", "trusted CA certificates; by default the system's"},
    {"cacertdir", "DIR", "a directory of trusted CA certificates"},
    {"cert", "FILE", "the client certificate"},
    {"key", "FILE", "its private key"},
    {"sni", "NAME", "the name to send and to verify; by default the server's host"},
    {"no-verify-name", "", "accepts a certificate of a trusted CA for any name"},
    {"insecure", "", "skips certificate verification"},
    {"h,help", "", "prints this text"},
});

std::string usage_of(const Syntax& syntax) {
  return fmt::format("usage: quoris {} {}", syntax.command, syntax.usage);
}

cxxopts::Options declare_flags(const Syntax& syntax) {
  constexpr size_t kColumns = 100;
  cxxopts::Options options("", fmt::format("{}\n\n{}", usage_of(syntax), syntax.about));
  options.custom_help("").set_width(kColumns).allow_unrecognised_options();
  const auto declare = [&options](const Flag& flag) {
    options.add_options()(
        std::string(flag.name), std::string(flag.help),
        flag.value.empty() ? cxxopts::value<bool>() : cxxopts::value<std::string>(),
        std::string(flag.value));
  };
  std::ranges::for_each(syntax.flags, declare);
  std::ranges::for_each(kConnectionFlags, declare);
  return options;
}

bool is_switch(const Syntax& syntax, std::string_view name) {
  const auto matches = [name](const Flag& flag) { return flag.name == name && flag.value.empty(); };
  return std::ranges::any_of(syntax.flags, matches) ||
         std::ranges::any_of(kConnectionFlags, matches);
}

Status check_operands(const Arguments& arguments) {
  for (size_t i = 0; i < arguments.operands.size(); ++i) {
    const std::string& word = arguments.operands[i];
    const bool is_flag = word.size() > 1 && word.front() == '-';
    const bool is_misplaced_url =
        !arguments.syntax.takes_addresses && word.find("://") != std::string::npos;
    if (!word.empty() && !is_flag && !is_misplaced_url && i < arguments.syntax.operands_max)
      continue;
    if (word == "-a" || word == "--pass") {
      return arguments.error(word + " is not expected here; use --password or REDISCLI_AUTH");
    }
    const bool is_short_flag = is_flag && word[1] != '-';
    std::string shown = word.substr(0, is_short_flag ? 2 : word.find_first_of("=: "));
    if (shown != word) shown += "...";
    return arguments.error(quote_key(shown) + " is not expected here");
  }
  return ok();
}

}  // namespace

Result<Arguments> parse_arguments(std::span<const std::string> words, const Syntax& syntax) {
  Arguments arguments{.syntax = syntax};
  std::vector<const char*> argv{"quoris"};
  for (const std::string& word : words) argv.push_back(word.c_str());
  try {
    const cxxopts::ParseResult parsed =
        declare_flags(syntax).parse(static_cast<int>(argv.size()), argv.data());
    arguments.operands = parsed.unmatched();
    for (const cxxopts::KeyValue& flag : parsed.arguments()) {
      if (is_switch(syntax, flag.key()) && !parsed[flag.key()].as<bool>()) continue;
      arguments.flags.emplace_back(flag.key(), flag.value());
    }
  } catch (const cxxopts::exceptions::missing_argument&) {
    return arguments.error(words.back() + " needs a value");
  } catch (const cxxopts::exceptions::exception&) {
    return arguments.error("a switch takes no value other than true or false");
  }
  // cxxopts also finds -h inside a mistyped flag such as -match.
  if (arguments.has("help")) {
    if (std::ranges::count(words, "--help") > 0 || words.back() == "-h") return arguments;
    if (std::ranges::count(words, "-h") > 0)
      return arguments.error("-h takes no host; give the server as HOST:PORT, or use --help");
  }
  if (const Status checked = check_operands(arguments); !checked) return checked.error();
  return arguments;
}

std::string help_for(const Syntax& syntax) {
  std::string text = declare_flags(syntax).help({}, false);
  if (const size_t gap = text.find("\n\n\n"); gap != std::string::npos) text.erase(gap, 1);
  return text;
}

std::vector<std::string> Arguments::all(std::string_view flag) const {
  std::vector<std::string> values;
  for (const auto& [name, value] : flags) {
    if (name == flag) values.push_back(value);
  }
  return values;
}

std::string Arguments::last(std::string_view flag) const {
  return has(flag) ? all(flag).back() : "";
}

Result<uint64_t> Arguments::number(std::string_view flag, uint64_t otherwise) const {
  if (!has(flag)) return otherwise;
  const std::optional<uint64_t> value = parse_uint64(last(flag));
  if (value && *value <= UINT32_MAX) return *value;
  return error(fmt::format("--{} needs a whole number", flag));
}

Status check_remote_name(std::string_view remote) {
  if (!remote.empty() && remote.front() != ':' && remote.front() != '-' &&
      remote.substr(0, remote.find(':')).find(',') == std::string::npos &&
      remote.find("://") == std::string::npos) {
    return ok();
  }
  return Error{Errc::invalid_argument,
               "--remote needs NAME:PATH, where NAME is a remote in the configuration of rclone"};
}

Result<std::string> Arguments::remote() const {
  if (all("remote").size() > 1) return error("--remote is given twice");
  const Status valid = has("remote") ? check_remote_name(last("remote")) : ok();
  if (!valid) return error(valid.error().message);
  return last("remote");
}

Result<KeySelection> Arguments::selection() const {
  KeySelection selected{.patterns = all("match"), .databases = {}};
  for (const std::string& word : all("db")) {
    const std::optional<uint64_t> db = parse_uint64(word);
    if (!db || *db >= UINT16_MAX) return error("--db needs a database number");
    selected.databases.insert(static_cast<DbIndex>(*db));
  }
  return selected;
}

Error Arguments::error(std::string_view what) const {
  return {Errc::invalid_argument,
          fmt::format("{}: {}\n{}", syntax.command, what, usage_of(syntax))};
}

}  // namespace quoris::tools
