// URLs on a command line: redis[s]://[[USER:]PASSWORD@]HOST[:PORT][/0], as redis-cli reads them.
// valkey[s]:// means the same.
#include <charconv>
#include <optional>

#include "tools/common/arguments.h"

namespace quoris::tools {

namespace {

Error url_error(const std::string& what) {
  return {Errc::invalid_argument, "invalid URL: " + what};
}

Status add_decoded_flag(std::string_view flag, std::string_view text,
                        std::vector<std::string>& flags) {
  if (text.empty()) return ok();
  std::string value;
  for (size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<uint8_t>(text[i]);
    if (byte == '%') {
      const char* const digits = text.data() + i + 1;
      if (i + 2 >= text.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) {
        return url_error("% must be followed by two hexadecimal digits");
      }
      i += 2;
    }
    value += static_cast<char>(byte);
  }
  flags.emplace_back(flag);
  flags.push_back(value);
  return ok();
}

// Returns HOST:PORT. `rest` follows the scheme.
Result<std::string> split_url(std::string_view rest, std::vector<std::string>& flags) {
  if (const size_t at = rest.rfind('@'); at != std::string_view::npos) {
    std::string_view login = rest.substr(0, at);
    rest.remove_prefix(at + 1);
    Status added = ok();
    if (const size_t colon = login.find(':'); colon != std::string_view::npos) {
      added = add_decoded_flag("--user", login.substr(0, colon), flags);
      login.remove_prefix(colon + 1);
    }
    if (added) added = add_decoded_flag("--password", login, flags);
    if (!added) return added.error();
  }
  std::string address(rest.substr(0, rest.find_first_of("/?#")));
  rest.remove_prefix(address.size());
  if (!rest.empty() && rest != "/" && rest != "/0") {
    return url_error("remove the database and the options; this command covers all databases");
  }
  if (address.ends_with(']') || address.find(':') == std::string::npos) address += ":6379";
  if (!parse_host_port(address)) return url_error("the host or the port is malformed");
  return address;
}

}  // namespace

Result<std::vector<std::string>> expand_urls(std::span<const std::string> words) {
  std::vector<std::string> expanded(words.begin(), words.end());
  std::vector<std::string> flags;
  std::optional<bool> uses_tls;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--user" || word == "--password" || word == "--match") ++i;
    const bool is_tls = word.starts_with("rediss://") || word.starts_with("valkeys://");
    if (!is_tls && !word.starts_with("redis://") && !word.starts_with("valkey://")) continue;
    if (uses_tls.value_or(is_tls) != is_tls)
      return url_error("redis:// and rediss:// can't be mixed");
    uses_tls = is_tls;
    const Result<std::string> address = split_url(word.substr(word.find("//") + 2), flags);
    if (!address) return address.error();
    expanded[i] = *address;
  }
  if (uses_tls.value_or(false)) flags.emplace_back("--tls");
  expanded.insert(expanded.begin(), flags.begin(), flags.end());
  return expanded;
}

}  // namespace quoris::tools
