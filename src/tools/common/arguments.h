// The command lines of the subcommands that connect to a server, parsed by cxxopts.
//
// Errors never repeat a flag's value or an address, because either may hold a password.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "tools/common/client.h"
#include "tools/keys/source_key.h"

namespace quoris::tools {

struct Flag {
  std::string_view name;
  std::string_view value;  // its name in the help; empty for a switch
  std::string_view help;
};

// The flags for logins, timeouts and TLS are added to every syntax.
struct Syntax {
  std::string_view command;
  std::string_view usage;
  std::string_view about;
  size_t operands_max = SIZE_MAX;
  bool takes_addresses = false;  // as operands
  std::vector<Flag> flags = {};
};

inline constexpr Flag kFromFlag = {
    "from", "ADDRESS", "HOST:PORT, or a redis:// or rediss:// URL; repeat it for fallbacks"};
inline constexpr Flag kToFlag = {"to", "ADDRESS", kFromFlag.help};
inline constexpr Flag kReplaceFlag = {"replace", "",
                                      "overwrites existing keys, and keeps the others"};
inline constexpr Flag kRemoteFlag = {"remote", "NAME:PATH",
                                     "reads the backup from this remote of rclone"};
inline constexpr Flag kNoVerifyFlag = {"no-verify", "", "skips reading the keys back at the end"};

struct Endpoint {
  Client::Options client;
  bool uses_tls = false;
};

// Which login counts if both a URL and the flags have one.
enum class Login : uint8_t { prefer_flags, prefer_url };

struct Arguments {
  Syntax syntax;
  std::vector<std::string> operands = {};
  std::vector<std::pair<std::string, std::string>> flags = {};
  std::string default_password = {};

  [[nodiscard]] bool has(std::string_view flag) const { return !all(flag).empty(); }

  [[nodiscard]] std::vector<std::string> all(std::string_view flag) const;
  // Returns the last value; an empty string if there is none.
  [[nodiscard]] std::string last(std::string_view flag) const;
  [[nodiscard]] Result<uint64_t> number(std::string_view flag, uint64_t otherwise) const;

  // Returns --remote, or an empty string.
  [[nodiscard]] Result<std::string> remote() const;

  // Reads --match and --db.
  [[nodiscard]] Result<KeySelection> selection() const;

  // Combines addresses or URLs of one server or cluster with the connection flags.
  [[nodiscard]] Result<Endpoint> endpoint(const std::vector<std::string>& addresses,
                                          Login login = Login::prefer_flags) const;
  // Does the same for the values of a required flag.
  [[nodiscard]] Result<Endpoint> endpoint_of(const Flag& flag) const;

  // Returns an error that ends with the usage.
  [[nodiscard]] Error error(std::string_view what) const;
};

// `words` follow the subcommand's name. With --help, unknown words are no error.
[[nodiscard]] Result<Arguments> parse_arguments(std::span<const std::string> words,
                                                const Syntax& syntax);

// Refuses the forms in which rclone takes settings, and so secrets, as part of a remote's name.
[[nodiscard]] Status check_remote_name(std::string_view remote);

[[nodiscard]] std::string help_for(const Syntax& syntax);

}  // namespace quoris::tools
