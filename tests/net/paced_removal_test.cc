#include "net/paced_removal.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <string>

#include "net/file_descriptor.h"
#include "net/files.h"
#include "tests/net/temporary_directory.h"

namespace quoris::net::paced_removal_test {

constexpr int64_t kFileBytes = 3 * PacedRemoval::kStepBytes + 1;

struct LargeFile {
  LargeFile() {
    REQUIRE(replace_file(path, std::string(kFileBytes, 'x')));
    // A descriptor with O_PATH shows the inode, but doesn't count as an open file.
    inode = FileDescriptor(::open(path.c_str(), O_PATH | O_CLOEXEC));
  }

  int64_t size_after_removal() {
    REQUIRE(removal.remove(path));
    REQUIRE_FALSE(exists(path));
    struct stat state = {};
    REQUIRE(fstat(inode.get(), &state) == 0);
    return state.st_size;
  }

  testing::TemporaryDirectory directory;
  std::string path = directory.path + "/snapshot";
  FileDescriptor inode;
  PacedRemoval removal;
};

TEST_CASE_METHOD(LargeFile, "paced removal: a file shrinks in steps beside the log", "[net]") {
  removal.note_log_job();
  const bool is_paced = PacedRemoval::suits_volume_of(path);
  const int64_t size = size_after_removal();
  CHECK((size < kFileBytes) == is_paced);
  CHECK((size % PacedRemoval::kStepBytes == 0) == is_paced);
  CHECK(removal.remove(path));
}

TEST_CASE("paced removal: it is only for local disks", "[net]") {
  CHECK_FALSE(PacedRemoval::suits_volume_of("/dev/shm"));
}

TEST_CASE_METHOD(LargeFile, "paced removal: an idle log causes no steps", "[net]") {
  CHECK(size_after_removal() == kFileBytes);
}

TEST_CASE_METHOD(LargeFile, "paced removal: a copy in progress stays whole", "[net]") {
  FileDescriptor reader;
  SECTION("the file is open") {
    reader = FileDescriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  }
  SECTION("it has a hard link") { REQUIRE(link(path.c_str(), (path + ".link").c_str()) == 0); }
  removal.note_log_job();
  CHECK(size_after_removal() == kFileBytes);
}

}  // namespace quoris::net::paced_removal_test
