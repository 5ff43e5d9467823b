#include "server/settings/container_values.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/text.h"
#include "base/text_file.h"
#include "server/settings/usable_memory.h"

namespace quoris::server {
namespace {

void read_secret_file(Assignment& assignment, std::span<const Assignment> all,
                      const ConfigFiles& files) {
  constexpr std::string_view kSuffix = "-file";
  const std::string_view name = assignment.name;
  if (assignment.source != SettingSource::environment || !name.ends_with(kSuffix)) return;
  const SettingRow* const row = find_setting(name.substr(0, name.size() - kSuffix.size()));
  if (row == nullptr || !row->has(sensitive)) return;
  const bool is_ambiguous = std::ranges::any_of(all, [row](const Assignment& each) {
    return each.source == SettingSource::environment && find_setting(each.name) == row;
  });
  if (is_ambiguous) {
    assignment.problem = "the variable without _FILE is set too; remove one of them";
    return;
  }
  const Result<std::string> text = files.read(assignment.words.front());
  if (!text) {
    assignment.problem = text.error().message;
    return;
  }
  if (text_file::is_utf16(*text)) {
    assignment.problem = text_file::kUtf16Problem;
    return;
  }
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  const std::string secret =
      text->substr(text->starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
  assignment.name = row->name;
  assignment.words = {secret.substr(0, secret.find_last_not_of("\r\n") + 1)};
  assignment.is_secret_file = true;
  // Trimming would lock out the clients and members that use the secret as it is.
  if (assignment.words.front().ends_with(' ') || assignment.words.front().ends_with('\t')) {
    assignment.warning = "the file ends with a space or tab, which is part of the secret";
  }
  // An empty secret would turn authentication off.
  assignment.problem = assignment.words.front().empty() ? "the file is empty" : "";
}

}  // namespace

void resolve_size(Assignment& assignment, uint64_t whole) {
  const SettingRow* const row = find_setting(assignment.name);
  if (row == nullptr || assignment.words.size() != 1) return;
  if (!std::holds_alternative<MemorySize>(row->kind) && row->name != "maxmemory-clients") return;
  std::string& word = assignment.words.front();
  if (parse_memory_size(word)) return;
  double number = 0;
  const char* const begin = word.data();
  const char* const end = begin + word.size();
  const auto parsed = std::from_chars(begin, end, number, std::chars_format::fixed);
  if (parsed.ec != std::errc()) return;
  std::string unit = to_lower(std::string_view(parsed.ptr, end));
  double bytes = 0;
  if (unit == "%" && (row->name == "maxmemory" || row->name == "memory-limit")) {
    bytes = number * static_cast<double>(whole) / 100;
    if (bytes < 1) assignment.problem = "cannot read /proc/meminfo; give a size instead";
    if (number <= 0 || number > 100)
      assignment.problem = "a percentage must be above 0 and at most 100";
  } else if (unit.find_first_of("kmg") == 0) {
    if (unit.substr(1) == "i" || unit.substr(1) == "ib") unit = {unit.front(), 'b'};
    const auto factor = parse_memory_size("1" + unit);
    if (factor) bytes = number * static_cast<double>(*factor);
  }
  // A value must not round to 0, which means no limit.
  if (bytes >= 1 && bytes < 0x1p63) {
    assignment.notation = std::exchange(word, std::to_string(static_cast<uint64_t>(bytes)));
  }
}

void resolve_container_values(std::span<Assignment> assignments, const ConfigFiles& files) {
  const uint64_t usable = usable_memory(files);
  uint64_t limit = 0;
  for (Assignment& assignment : assignments) {
    if (!equals_ignoring_case(assignment.name, "memory-limit") || assignment.words.empty())
      continue;
    resolve_size(assignment, usable);
    if (const auto bytes = parse_memory_size(assignment.words.front())) limit = *bytes;
  }
  if (limit == 0) limit = usable;
  for (Assignment& assignment : assignments) {
    read_secret_file(assignment, assignments, files);
    resolve_size(assignment, limit);
  }
}

}  // namespace quoris::server
