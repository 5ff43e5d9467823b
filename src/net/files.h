// Small files in one piece: the config file, the pid file, directories.
//
// Blocking; for the start, the stop and CONFIG REWRITE, never for the way of a command.
// Errors carry the path and the system's text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::net {

// Longest file that is read: a config file is a few KiB.
inline constexpr size_t kFileSizeMax = 16UL * 1024 * 1024;

// Errors: not_found; limit_exceeded above kFileSizeMax.
[[nodiscard]] Result<std::string> read_file(const std::string& path);

// The same of standard input, also where its file could not be opened a second time.
[[nodiscard]] Result<std::string> read_standard_input();

// The files that a pattern of the shell names (`conf.d/*.conf`), sorted; none is no error.
[[nodiscard]] Result<std::vector<std::string>> match_files(const std::string& pattern);

[[nodiscard]] bool exists(const std::string& path);

// Returns when the file was last written, in nanoseconds since 1970; 0 if that is unknown.
[[nodiscard]] int64_t modified_ns(const std::string& path);

// A file can stand at `path` as far as directories go; nobody makes those of a mistyped one.
// Errors: without `path`, as a clause.
[[nodiscard]] Status check_place_of_file(const std::string& path);

// Checks that `path` is a directory, or that no file is in the way of creating it.
[[nodiscard]] Status check_place_of_directory(const std::string& path);

// Writes all of `content`. `path` names the file in errors.
[[nodiscard]] Status write_all(int descriptor, std::string_view content, const std::string& path);

// This process may make files in it.
[[nodiscard]] bool is_writable_directory(const std::string& path);

// Afterwards the file has the new content or the old one, also after a power cut: a temporary
// file beside it is written, synced and renamed. Keeps the permissions of a file that was there,
// and gives a new one mode 0600.
[[nodiscard]] Status replace_file(const std::string& path, std::string_view content);

// This process's id and a line end.
[[nodiscard]] Status write_pid_file(const std::string& path);
// If it still holds this process's id.
void remove_own_pid_file(const std::string& path);

// No error when it isn't there.
[[nodiscard]] Status remove_file(const std::string& path);

// Makes a directory remember what was made, renamed or removed in it.
[[nodiscard]] Status sync_directory(const std::string& path);

// With all parents, durable at once; fine when it exists. Those that were missing, `path` first.
// A new `path` gets mode 0700.
[[nodiscard]] Result<std::vector<std::string>> make_directories(const std::string& path);
// In this order, as far as they are empty.
void remove_directories(const std::vector<std::string>& paths);

// `path` as it is if absolute, else behind the current directory; without "." and empty parts.
// ".." stays: it means another directory where a symbolic link stands before it.
[[nodiscard]] Result<std::string> absolute_path(const std::string& path);

// The one path of an existing file or directory, without symbolic links, "." and "..".
[[nodiscard]] Result<std::string> real_path(const std::string& path);

}  // namespace quoris::net
