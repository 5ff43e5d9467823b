#include "tools/import/inputs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "rdb/file_reader.h"
#include "tools/import/manifest.h"

namespace quoris::tools::importing {

namespace {

struct ArchiveFormat {
  std::string_view name;
  std::string_view magic;
  size_t offset = 0;
};

constexpr auto kArchiveFormats = std::to_array<ArchiveFormat>({
    {.name = "bzip2", .magic = "BZh"},
    {.name = "lz4", .magic = "\x04\x22\x4d\x18"},
    {.name = "tar", .magic = "ustar", .offset = 257},
    {.name = "xz", .magic = "\xfd\x37zXZ"},
    {.name = "zip", .magic = "PK\x03\x04"},
    {.name = "zstd", .magic = "\x28\xb5\x2f\xfd"},
});

Error input_error(const std::string& name, std::string_view problem) {
  return {Errc::corrupt, fmt::format("{}: {}", name, problem)};
}

// Returns `name` or its gzipped form, whichever exists.
std::optional<std::string> existing_name(const Files& files, const std::string& name) {
  if (files.exists(name)) return name;
  if (files.exists(name + ".gz")) return name + ".gz";
  return std::nullopt;
}

bool has_extension(std::string_view name, std::string_view extension) {
  if (name.ends_with(".gz")) name = name.substr(0, name.rfind('.'));
  return name.ends_with(extension);
}

Result<std::string_view> read_decompressed(const Files& files, const std::string& name) {
  Result<std::string_view> bytes = files.read(name);
  if (!bytes || !is_gzip(*bytes)) return bytes;
  Result<std::string_view> content =
      files.spool([&bytes](const ByteSink& sink) { return gunzip(*bytes, sink); });
  if (!content) return input_error(name, content.error().message);
  return content;
}

// A log begins with a command, or with the timestamp annotation in front of one.
bool is_command_log(std::string_view bytes) {
  return bytes.starts_with('*') || bytes.starts_with("#TS:");
}

Result<Input> open_input(const Files& files, const std::string& name, bool may_be_empty) {
  const Result<std::string_view> bytes = read_decompressed(files, name);
  if (!bytes) return bytes.error();
  if (bytes->empty() && !may_be_empty) return input_error(name, "the file is empty");
  if (bytes->empty() || rdb::is_file(*bytes) || is_command_log(*bytes)) {
    return Input{.name = name, .bytes = *bytes};
  }
  for (const ArchiveFormat& format : kArchiveFormats) {
    if (!bytes->substr(std::min(format.offset, bytes->size())).starts_with(format.magic)) continue;
    return input_error(name,
                       fmt::format("this file is in {} format; unpack it first", format.name));
  }
  return input_error(name, "this is neither an RDB file nor an append-only file");
}

Result<std::vector<Input>> open_manifest(const Files& files, const std::string& manifest) {
  const Result<std::string_view> text = read_decompressed(files, manifest);
  if (!text) return text.error();
  const Result<std::vector<std::string>> names = files_of_manifest(*text);
  if (!names) return input_error(manifest, names.error().message);
  if (names->empty()) return input_error(manifest, "the manifest names no file");
  const std::string directory = manifest.substr(0, manifest.rfind('/') + 1);
  std::vector<Input> inputs;
  for (const std::string& name : *names) {
    const std::string path = directory + name;
    // Redis leaves a log empty until the first write, but never a dump.
    Result<Input> input =
        open_input(files, existing_name(files, path).value_or(path), !name.ends_with(".rdb"));
    if (!input) return input.error();
    inputs.push_back(std::move(input).value());
  }
  return inputs;
}

// Chooses a directory's log, or else its dump. Any other path is returned as it is.
Result<std::string> choose_input(const Files& files, const std::string& path) {
  const std::string logs = path + "/appendonlydir";
  for (const std::string& directory : {path, logs}) {
    if (auto name = existing_name(files, directory + "/appendonly.aof.manifest")) return *name;
  }
  if (files.exists(logs)) {
    // A dump.rdb beside the logs is probably older than they are.
    return input_error(
        logs, "there is no appendonly.aof.manifest; name the manifest or the dump to read");
  }
  for (const char* file : {"/appendonly.aof", "/dump.rdb"}) {
    if (auto name = existing_name(files, path + file)) return *name;
  }
  return path;
}

Result<std::vector<Input>> open_files(const Files& files, const std::string& name) {
  if (has_extension(name, ".manifest")) return open_manifest(files, name);
  Result<Input> input = open_input(files, name, /*may_be_empty=*/false);
  if (!input) return input.error();
  return std::vector<Input>{std::move(input).value()};
}

}  // namespace

Result<Inputs> open_inputs(const Files& files, const std::string& path) {
  const Result<std::string> name = choose_input(files, path);
  if (!name) return name.error();
  Result<std::vector<Input>> opened = open_files(files, *name);
  if (!opened) return opened.error();
  Inputs inputs{.files = std::move(opened).value()};
  const std::optional<std::string> dump = existing_name(files, path + "/dump.rdb");
  if (!dump || *dump == *name) return inputs;
  if (files.modified_ns(inputs.files.back().name) <= files.modified_ns(*dump)) {
    return Error{Errc::invalid_argument,
                 fmt::format("{} has an append-only file and a dump that is no older. Name the one "
                             "to import:\n{} if Redis last ran with `appendonly yes`\n{} otherwise",
                             path, *name, *dump)};
  }
  inputs.older_dump = *dump;
  return inputs;
}

}  // namespace quoris::tools::importing
