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
#include "tools/remote/rclone_config.h"

namespace quoris::program {

namespace {

// The callers repeat what fails, so rclone gives up early. No setting may turn a call into a no-op
// or a question.
constexpr auto kRcloneFlags = std::to_array<std::string_view>(
    {"--contimeout=10s", "--timeout=30s", "--retries=1", "--low-level-retries=3", "--log-format=",
     "--ask-password=false", "--dry-run=false", "--interactive=false", "--progress=false"});

// Spares the request with which rclone finds out whether a path is a file. A download needs it.
constexpr const char* kRcloneNoProbe = "--s3-no-head-object";

// Storage classes whose files can't be downloaded, in lower case.
constexpr auto kArchiveTiers =
    std::to_array<std::string_view>({"glacier", "deep_archive", "archive"});

// rclone has no exit status for these.
constexpr auto kRcloneArchiveTexts = std::to_array<std::string_view>(
    {"InvalidObjectState", "restore first", "BlobArchived", "archive tier"});
constexpr auto kRcloneFullTexts = std::to_array<std::string_view>(
    {"QuotaExceeded", "quota exceeded", "StorageFull", "cap_exceeded", "cap exceeded",
     "no space left", "InsufficientStorage", "Insufficient Storage", "insufficient_space"});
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
  if (std::ranges::any_of(kRcloneArchiveTexts, says)) code = Errc::unsupported;
  if (std::ranges::any_of(kRcloneFullTexts, says)) code = Errc::no_space;
  if (std::ranges::any_of(kRcloneConfigTexts, says)) code = Errc::invalid_argument;
  // A message of the S3 client continues on further lines.
  const size_t failure = result.errors.rfind("Failed to ");
  std::vector<std::string> lines =
      rclone_lines(result.errors.substr(failure == std::string::npos ? 0 : failure));
  if (lines.empty()) lines.push_back(fmt::format("exit status {}", result.status));
  if (code == Errc::invalid_argument) lines.emplace_back("(RCLONE_CONFIG names that file)");
  return {code, fmt::format("rclone: {}", fmt::join(lines, " "))};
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

Result<tools::remote::StoreSetup> Rclone::inspect() {
  const Result<std::string> config = run({"config", "show"});
  if (!config) return config.error();
  std::vector<std::string> variables;
  for (char** entry = environ; *entry != nullptr; ++entry) variables.emplace_back(*entry);
  return tools::remote::resolve_remote(remote_, *config, variables);
}

// A key that may list only its own path tells nothing.
bool Rclone::has_only_other_keys(const tools::remote::StoreSetup& setup) {
  if (setup.crypt_root.empty()) return false;
  const Result<std::string> stored = run({"lsf", "--dir-slash=false", setup.crypt_store});
  if (!stored || std::ranges::none_of(rclone_lines(*stored), tools::remote::is_encrypted_name))
    return false;
  const Result<std::string> opened = run({"lsf", setup.crypt_root});
  return opened && opened->empty();
}

Result<tools::remote::Listing> Rclone::list(const std::string& folder) {
  const Result<std::string> text =
      run({"lsf", "--recursive", "--fast-list", "--format=Tp", kRcloneNoProbe, path_of(folder)});
  if (!text && text.error().code != Errc::not_found) return text.error();
  tools::remote::Listing files;
  for (const std::string& line : rclone_lines(text ? *text : std::string())) {
    const std::string tier = to_lower(line.substr(0, line.find(';')));
    files.push_back({.name = folder + line.substr(line.find(';') + 1),
                     .is_archived = std::ranges::contains(kArchiveTiers, tier)});
  }
  std::ranges::sort(files);
  return files;
}

// This is one request. The next listing confirms the file.
Status Rclone::put(const std::string& name, std::string_view bytes) {
  std::vector<std::string> words{"rcat",
                                 fmt::format("--size={}", bytes.size()),
                                 path_of(name),
                                 "--s3-no-head",
                                 kRcloneNoProbe,
                                 "--s3-no-check-bucket",
                                 "--gcs-no-check-bucket"};
  Result<std::string> done = run(words, bytes);
  // Only then does rclone try to create the bucket, which many keys may not do.
  if (!done && (done.error().message.contains("NoSuchBucket") ||
                done.error().message.contains("bucket does not exist"))) {
    words.resize(words.size() - 2);
    done = run(words, bytes);
  }
  if (done) return ok();
  return Error{done.error().code == Errc::no_space ? Errc::no_space : Errc::io,
               done.error().message};
}

Status Rclone::get_one(const std::string& name, const Visitor& visit) {
  const auto ends_early = [](const Result<std::string>& read) {
    return !read && read.error().message.ends_with("unexpected EOF");
  };
  const std::vector<std::string> words{"cat", "--no-traverse", path_of(name)};
  Result<std::string> bytes = run(words);
  // A truncated file looks like a broken connection, but does so every time.
  if (ends_early(bytes)) bytes = run(words);
  if (ends_early(bytes)) return visit(name, Error{Errc::corrupt, bytes.error().message});
  // A store without folders shows a missing file as an empty folder.
  if (bytes && bytes->empty()) return visit(name, Error{Errc::not_found, {}});
  if (bytes) return visit(name, std::string_view(*bytes));
  const Errc code = bytes.error().code;
  if (code != Errc::not_found && code != Errc::corrupt && code != Errc::unsupported)
    return bytes.error();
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
  const auto done = run({"delete", "--files-from-raw=-", "--no-traverse", kRcloneNoProbe, remote_},
                        fmt::format("{}\n", fmt::join(names, "\n")));
  return done ? ok() : Status(done.error());
}

Status Rclone::purge(const std::string& folder) {
  const auto done = run({"purge", path_of(folder)});
  return done || done.error().code == Errc::not_found ? ok() : Status(done.error());
}

}  // namespace quoris::program
