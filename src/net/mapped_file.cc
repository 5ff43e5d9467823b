#include "net/mapped_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "net/file_descriptor.h"
#include "net/files.h"
#include "net/os_error.h"

namespace quoris::net {

Result<MappedFile> MappedFile::open(const std::string& path) {
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file) return os_error("cannot open " + path, errno);
  return map(file.get(), path);
}

std::string MappedFile::spool_directory() {
  const char* const chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

Result<MappedFile> MappedFile::spool(const std::function<Status(const Sink&)>& produce) {
  const std::string directory = spool_directory();
  const std::string name = "a temporary file in " + directory + " (TMPDIR)";
  std::string path = directory + "/quoris-XXXXXX";
  const FileDescriptor file(mkostemp(path.data(), O_CLOEXEC));
  if (!file) return os_error("cannot create " + name, errno);
  unlink(path.c_str());
  const Status written =
      produce([&](std::string_view bytes) { return write_all(file.get(), bytes, name); });
  if (!written) return written.error();
  return map(file.get(), name);
}

Result<MappedFile> MappedFile::spool_standard_input() {
  return spool([](const Sink& sink) -> Status {
    std::string block(size_t{64} << 10, '\0');
    for (;;) {
      const ssize_t count = ::read(STDIN_FILENO, block.data(), block.size());
      const int error = errno;
      if (count == 0) return ok();
      if (count < 0 && error == EINTR) continue;
      if (count < 0) return os_error("cannot read standard input", error);
      if (Status kept = sink({block.data(), static_cast<size_t>(count)}); !kept) return kept;
    }
  });
}

Result<MappedFile> MappedFile::map(int descriptor, const std::string& path) {
  struct stat status {};

  if (fstat(descriptor, &status) != 0) return os_error("cannot read " + path, errno);
  if (!S_ISREG(status.st_mode)) return Error{Errc::invalid_argument, path + " is not a file"};
  const auto size = static_cast<size_t>(status.st_size);
  if (size == 0) return MappedFile({});
  void* const memory = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, descriptor, 0);
  if (memory == MAP_FAILED) return os_error("cannot read " + path, errno);
  madvise(memory, size, MADV_SEQUENTIAL);
  return MappedFile({static_cast<const char*>(memory), size});
}

void MappedFile::page_out(std::string_view bytes) {
  const size_t lead =
      reinterpret_cast<uintptr_t>(bytes.data()) % static_cast<size_t>(getpagesize());
  madvise(const_cast<char*>(bytes.data()) - lead, bytes.size() + lead, MADV_DONTNEED);
}

MappedFile::MappedFile(MappedFile&& other) noexcept : bytes_(std::exchange(other.bytes_, {})) {}

MappedFile& MappedFile::operator=(MappedFile&& other) noexcept {
  std::swap(bytes_, other.bytes_);
  return *this;
}

MappedFile::~MappedFile() {
  if (!bytes_.empty()) munmap(const_cast<char*>(bytes_.data()), bytes_.size());
}

}  // namespace quoris::net
