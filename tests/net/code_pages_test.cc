#include "net/code_pages.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>

#include <catch2/catch.hpp>
#include <string>

#include "net/file_descriptor.h"
#include "net/files.h"

namespace quoris::net {
namespace {

// Returns the resident kB of the mapping that begins at this address.
int resident_kb_at(const void* address) {
  const std::string smaps = read_file("/proc/self/smaps").value();
  const size_t mapping = smaps.find(fmt::format("{:08x}-", reinterpret_cast<uintptr_t>(address)));
  REQUIRE(mapping != std::string::npos);
  return std::stoi(smaps.substr(smaps.find("Rss:", mapping) + 4, 20));
}

}  // namespace

TEST_CASE("code pages: unchanged pages of files are released above the limit", "[net]") {
  constexpr size_t kBytes = 64 << 10;
  const FileDescriptor file(open("/proc/self/exe", O_RDONLY | O_CLOEXEC));
  const auto map = [&file](int protection) {
    void* const at = mmap(nullptr, kBytes, protection, MAP_PRIVATE | MAP_POPULATE, file.get(), 0);
    REQUIRE(at != MAP_FAILED);
    return static_cast<char*>(at);
  };
  char* const code = map(PROT_READ);
  char* const relocated = map(PROT_READ | PROT_WRITE);
  relocated[1] = 'x';
  REQUIRE(mprotect(relocated, kBytes, PROT_READ) == 0);

  CodePages().release_above(UINT64_MAX);
  CHECK(resident_kb_at(code) > 0);
  CodePages().release_above(0);
  CHECK(resident_kb_at(code) == 0);
  CHECK(code[1] == 'E');
  CHECK(relocated[1] == 'x');
  munmap(code, kBytes);
  munmap(relocated, kBytes);
}

}  // namespace quoris::net
