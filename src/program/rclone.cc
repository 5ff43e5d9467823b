#include "program/rclone.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "base/text.h"
#include "net/mapped_file.h"
#include "net/os_error.h"

namespace quoris::program {

namespace {

// The callers repeat what fails, so rclone gives up early. No setting may turn a call into a no-op
// or a question.
constexpr auto kRcloneFlags = std::to_array<std::string_view>(
    {"--contimeout=10s", "--timeout=30s", "--retries=1", "--low-level-retries=3", "--log-format=",
     "--ask-password=false", "--dry-run=false", "--interactive=false", "--progress=false"});

// rclone has no exit status for these.
constexpr auto kRcloneDamageTexts = std::to_array<std::string_view>(
    {"failed to authenticate decrypted block", "too short to be encrypted", "bad magic",
     "truncated block header"});
constexpr auto kRcloneConfigTexts = std::to_array<std::string_view>(
    {"didn't find section in config file", "Failed to load config file", "didn't find backend",
     "failed to decrypt password", "password not set in config file"});

std::vector<std::string> rclone_lines(std::string_view text) {
  std::vector<std::string> lines;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (!line.empty()) lines.emplace_back(line);
  }
  return lines;
}

Error rclone_error(const net::ProgramResult& result) {
  constexpr int kNoFolder = 3;
  constexpr int kNoFile = 4;
  const auto says = [&result](std::string_view text) {
    return result.errors.find(text) != std::string::npos;
  };
  Errc code = result.status == kNoFolder || result.status == kNoFile ? Errc::not_found : Errc::io;
  if (std::ranges::any_of(kRcloneDamageTexts, says)) code = Errc::corrupt;
  if (std::ranges::any_of(kRcloneConfigTexts, says)) code = Errc::invalid_argument;
  // A message of the S3 client continues on further lines.
  const size_t failure = result.errors.rfind("Failed to ");
  std::vector<std::string> lines =
      rclone_lines(result.errors.substr(failure == std::string::npos ? 0 : failure));
  if (lines.empty()) lines.push_back(fmt::format("exit status {}", result.status));
  if (code == Errc::invalid_argument) lines.emplace_back("(RCLONE_CONFIG names that file)");
  return {code, fmt::format("rclone: {}", fmt::join(lines, " "))};
}

// Returns the value of a string in the top level of rclone's indented JSON.
std::string rclone_field(const std::string& json, std::string_view name) {
  const std::string key = fmt::format("\n\t\"{}\": \"", name);
  const size_t at = json.find(key);
  if (at == std::string::npos) return {};
  return json.substr(at + key.size(), json.find('"', at + key.size()) - at - key.size());
}

// Returns true for a line of the configuration or the environment that stores plain contents.
bool turns_encryption_off(const std::string& line) {
  const std::string lower = to_lower(line);
  return lower.find("no_data_encryption") < lower.find('=') && !lower.ends_with("false") &&
         !lower.ends_with('0');
}

}  // namespace

Result<std::string> Rclone::run(std::vector<std::string> words, std::string_view input) {
  words.insert(words.begin(), "rclone");
  words.insert(words.end(), kRcloneFlags.begin(), kRcloneFlags.end());
  Result<net::ProgramResult> result = net::run_program(std::move(words), input, is_cancelled_);
  if (!result && result.error().code == Errc::not_found)
    return Error{Errc::invalid_argument, "--remote needs the program rclone; install it"};
  if (!result) return Error{Errc::io, result.error().message};
  if (result->status != 0) return rclone_error(*result);
  return std::move(result->output);
}

std::string Rclone::path_of(const std::string& name) const {
  return remote_ + (remote_.ends_with(':') || remote_.ends_with('/') ? "" : "/") + name;
}

Result<bool> Rclone::is_encrypted() {
  // This resolves an alias.
  const Result<std::string> features = run({"backend", "features", remote_});
  if (!features) return features.error();
  if (!rclone_field(*features, "String").starts_with("Encrypted drive")) return false;
  const std::string section = rclone_field(*features, "Name");
  const Result<std::string> config = run({"config", "show", section.substr(0, section.find('{'))});
  if (!config) return config.error();
  std::vector<std::string> settings = rclone_lines(*config);
  for (char** entry = environ; *entry != nullptr; ++entry) settings.emplace_back(*entry);
  return std::ranges::none_of(settings, turns_encryption_off);
}

Result<std::vector<std::string>> Rclone::list(const std::string& folder) {
  const Result<std::string> text = run({"lsf", "--dir-slash=false", path_of(folder)});
  if (!text && text.error().code != Errc::not_found) return text.error();
  std::vector<std::string> names = rclone_lines(text ? *text : std::string());
  std::ranges::sort(names);
  return names;
}

Status Rclone::put(const std::string& name, std::string_view bytes) {
  const auto done = run({"rcat", fmt::format("--size={}", bytes.size()), path_of(name)}, bytes);
  return done ? ok() : Status(Error{Errc::io, done.error().message});
}

Status Rclone::get_one(const std::string& name, const Visitor& visit) {
  const auto ends_early = [](const Result<std::string>& read) {
    return !read && read.error().message.ends_with("unexpected EOF");
  };
  Result<std::string> bytes = run({"cat", path_of(name)});
  // A truncated file looks like a broken connection, but does so every time.
  if (ends_early(bytes)) bytes = run({"cat", path_of(name)});
  if (ends_early(bytes)) return visit(name, Error{Errc::corrupt, bytes.error().message});
  // A store without folders shows a missing file as an empty folder.
  if (bytes && bytes->empty()) return visit(name, Error{Errc::not_found, {}});
  if (bytes) return visit(name, std::string_view(*bytes));
  const Errc code = bytes.error().code;
  if (code != Errc::not_found && code != Errc::corrupt) return bytes.error();
  return visit(name, bytes.error());
}

Status Rclone::get(std::span<const std::string> names, const Visitor& visit) {
  if (names.size() == 1) return get_one(names.front(), visit);
  std::string folder = net::MappedFile::spool_directory() + "/quoris-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr)
    return Error{Errc::io, net::os_error("cannot create " + folder + " (TMPDIR)", errno).message};
  // One process downloads all in parallel. A file that it leaves out is asked for again, to learn
  // why. After a failure, one that it has left unfinished is too.
  const Result<std::string> copied =
      run({"copy", "--files-from-raw=-", "--no-traverse", "--transfers=16", "--checkers=16",
           "--buffer-size=0", remote_, folder},
          fmt::format("{}\n", fmt::join(names, "\n")));
  Status done = ok();
  for (size_t i = 0; done && i < names.size(); ++i) {
    const Result<net::MappedFile> file = net::MappedFile::open(folder + "/" + names[i]);
    done = file && copied ? visit(names[i], file->bytes()) : get_one(names[i], visit);
  }
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  return done;
}

Status Rclone::remove(std::span<const std::string> names) {
  const auto done = run({"delete", "--files-from-raw=-", "--no-traverse", remote_},
                        fmt::format("{}\n", fmt::join(names, "\n")));
  return done ? ok() : Status(done.error());
}

Status Rclone::purge(const std::string& folder) {
  const auto done = run({"purge", path_of(folder)});
  return done || done.error().code == Errc::not_found ? ok() : Status(done.error());
}

}  // namespace quoris::program
