#include "tools/remote/rclone_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "base/text.h"

namespace quoris::tools::remote {

namespace {

using RcloneOptions = std::map<std::string, std::string>;

// These keep their files in the remote of their option `remote`.
constexpr auto kWrappingBackends =
    std::to_array<std::string_view>({"alias", "cache", "chunker", "compress", "crypt", "hasher"});

// "NAME,KEY=VALUE:PATH", or a local path. A name that begins with ':' is that of a backend.
struct RemoteSpec {
  std::string name = {};
  RcloneOptions options = {};
  std::string path = {};
};

RemoteSpec parse_remote_spec(std::string_view text) {
  const size_t name_end = text.find_first_of(",:/", 1);
  if (name_end == std::string_view::npos || text.front() == '/' || text[name_end] == '/')
    return {.path = std::string(text)};
  RemoteSpec spec{.name = std::string(text.substr(0, name_end))};
  std::string option;
  char quote = 0;
  for (size_t at = name_end; at < text.size(); ++at) {
    const char next = text[at];
    if (quote == 0 ? next == '"' || next == '\'' : next == quote) {
      quote = quote == 0 ? next : '\0';
    } else if (quote != 0 || (next != ',' && next != ':')) {
      option += next;
    } else {
      const size_t equals = option.find('=');
      spec.options[option.substr(0, equals)] =
          equals == std::string::npos ? "true" : option.substr(equals + 1);
      option.clear();
      if (next == ',') continue;
      spec.path = text.substr(at + 1);
      return spec;
    }
  }
  return {.path = std::string(text)};
}

RcloneOptions section_of(std::string_view config, const std::string& name) {
  RcloneOptions options;
  for (bool is_inside = false; !config.empty();) {
    const std::string_view line = config.substr(0, config.find('\n'));
    config.remove_prefix(std::min(line.size() + 1, config.size()));
    if (line.starts_with('[')) is_inside = line == "[" + name + "]";
    const size_t equals = line.find(" = ");
    if (is_inside && equals != std::string_view::npos)
      options.emplace(line.substr(0, equals), line.substr(equals + 3));
  }
  return options;
}

// Adds the variables with this prefix, unless the option is set already.
void add_variables(RcloneOptions& options, const std::string& prefix,
                   std::span<const std::string> environment) {
  const std::string start = to_upper(prefix);
  for (const std::string& variable : environment) {
    const size_t equals = variable.find('=');
    if (!variable.starts_with(start) || equals == std::string::npos) continue;
    options.emplace(to_lower(variable.substr(start.size(), equals - start.size())),
                    variable.substr(equals + 1));
  }
}

// In rclone's order of precedence.
RcloneOptions options_of(const RemoteSpec& spec, std::string_view config,
                         std::span<const std::string> environment) {
  RcloneOptions options = spec.options;
  if (spec.name.starts_with(':')) options["type"] = spec.name.substr(1);
  add_variables(options, fmt::format("RCLONE_CONFIG_{}_", spec.name), environment);
  RcloneOptions section = section_of(config, spec.name);
  options.emplace("type", section["type"]);
  add_variables(options, fmt::format("RCLONE_{}_", options["type"]), environment);
  options.merge(section);
  return options;
}

}  // namespace

Result<StoreSetup> resolve_remote(std::string_view remote, std::string_view config,
                                  std::span<const std::string> environment) {
  constexpr int kLayersMax = 16;
  StoreSetup setup;
  std::string path;  // the innermost one that is not empty
  RemoteSpec spec = parse_remote_spec(remote);
  for (int layer = 0; layer < kLayersMax; ++layer) {
    if (!spec.path.empty()) path = spec.path;
    RcloneOptions options = {{"type", "local"}};
    if (!spec.name.empty()) options = options_of(spec, config, environment);
    const std::string type = options["type"];
    if (type.empty()) break;
    if (type == "local" && !path.starts_with('/')) setup.relative_folder = "./" + path;
    if (!std::ranges::contains(kWrappingBackends, type)) return setup;
    const std::string plain = to_lower(options["no_data_encryption"]);
    if (type == "crypt" && !setup.is_encrypted) {
      setup.is_encrypted = plain.empty() || plain == "false" || plain == "0";
      setup.crypt_root = spec.name + ":";
      setup.crypt_store = options["remote"];
    }
    spec = parse_remote_spec(options["remote"]);
  }
  return Error{Errc::invalid_argument,
               fmt::format("rclone didn't find section \"{}\" in its configuration, or that refers "
                           "to itself (RCLONE_CONFIG names the file)",
                           spec.name)};
}

bool is_encrypted_name(std::string_view name) {
  // Blocks of 16 bytes in base32hex.
  const size_t bytes = name.size() * 5 / 8;
  return bytes > 0 && bytes % 16 == 0 &&
         name.find_first_not_of("0123456789abcdefghijklmnopqrstuv") == std::string_view::npos;
}

}  // namespace quoris::tools::remote
