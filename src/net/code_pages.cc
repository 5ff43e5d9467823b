#include "net/code_pages.h"

#include <sys/mman.h>
#include <unistd.h>

#include <charconv>
#include <string>
#include <string_view>

#include "base/text_file.h"
#include "net/files.h"

namespace quoris::net {
namespace {

uint64_t resident_file_bytes() {
  const auto statm = read_file("/proc/self/statm");
  if (!statm) return 0;
  // They are the third number, in pages.
  const size_t space = statm->find(' ', statm->find(' ') + 1);
  if (space == std::string::npos) return 0;
  uint64_t pages = 0;
  std::from_chars(statm->data() + space + 1, statm->data() + statm->size(), pages);
  return pages * static_cast<uint64_t>(getpagesize());
}

}  // namespace

// Each mapping has a line "BEGIN-END PERMISSIONS ... PATH", and then lines with its statistics. A
// read-only mapping with anonymous pages was relocated, and would lose those changes.
CodePages::CodePages() {
  constexpr int kHex = 16;
  const auto smaps = read_file("/proc/self/smaps");
  if (!smaps) return;
  Mapping mapping;
  bool is_read_only_file = false;
  for (const std::string_view line : text_file::lines(*smaps)) {
    if (line.starts_with("Anonymous:")) {
      if (is_read_only_file && line.ends_with(" 0 kB")) mappings_.push_back(mapping);
      is_read_only_file = false;
      continue;
    }
    const size_t dash = line.find('-');
    const size_t space = line.find(' ');
    if (dash >= space || space == std::string_view::npos) continue;
    std::from_chars(line.data(), line.data() + dash, mapping.begin, kHex);
    std::from_chars(line.data() + dash + 1, line.data() + space, mapping.end, kHex);
    const std::string_view rest = line.substr(space + 1);
    is_read_only_file = rest.starts_with("r-") && rest.find(" /") != std::string_view::npos;
  }
}

void CodePages::release_above(uint64_t bytes) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_look_) return;
  next_look_ = now + std::chrono::seconds(1);
  if (resident_file_bytes() <= bytes) return;
  for (const Mapping& mapping : mappings_) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel reports addresses as numbers
    madvise(reinterpret_cast<void*>(mapping.begin), mapping.end - mapping.begin, MADV_DONTNEED);
  }
}

}  // namespace quoris::net
