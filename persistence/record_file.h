// Small files that are read and replaced as a whole, as text that a person can read:
//   quoris <kind> <format version>
//   <name> <value>            any number of them, a name may stand several times
//   checksum <16 hexadecimal digits>   XXH3-64 of all before this line
// Replacing is atomic: whoever reads finds the old or the new text, after a power cut too.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/disk.h"
#include "store/data_format.h"

namespace quoris::persistence {

// The highest format version of such a file that this release reads.
inline constexpr uint64_t kRecordFormatMax = static_cast<uint64_t>(store::kNewestFormat);

struct Record {
  std::vector<std::pair<std::string, std::string>> fields;
  uint64_t format = 1;

  void add(std::string_view name, std::string value) {
    fields.emplace_back(name, std::move(value));
  }

  void add(std::string_view name, uint64_t value) { add(name, std::to_string(value)); }

  // The first of that name; null if there is none.
  [[nodiscard]] const std::string* find(std::string_view name) const;
  // False if it isn't there or no number.
  [[nodiscard]] bool get(std::string_view name, uint64_t& value) const;
};

[[nodiscard]] std::string record_text(std::string_view kind, const Record& record);

// Returns true if the text ends with its checksum.
[[nodiscard]] bool is_intact_record(std::string_view text);

// Errors: corrupt; unsupported if a later version wrote it.
[[nodiscard]] Result<Record> parse_record(std::string_view kind, std::string_view text);

// Errors: not_found, too; they name the file. A file above `size_max` counts as corrupt.
[[nodiscard]] Result<Record> read_record(Disk& disk, const std::string& path, std::string_view kind,
                                         uint64_t size_max = uint64_t{1} << 20);

// Durable when it returns. Errors: invalid_argument for a value of several lines. A file of this
// name with ".tmp" behind it is used on the way.
[[nodiscard]] Status replace_record(Disk& disk, const std::string& directory, std::string_view name,
                                    std::string_view kind, const Record& record);

}  // namespace quoris::persistence
