#include "net/mapped_words.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <random>
#include <utility>

#include "base/hash.h"
#include "base/planted.h"
#include "net/file_descriptor.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

constexpr size_t kMappedBytes = MappedWords::kCount * sizeof(uint64_t);

class FileWords;

thread_local const FileWords* volatile accessed_words = nullptr;
struct sigaction earlier_bus_action = {};

class FileWords final : public MappedWords {
 public:
  FileWords(std::string path, void* page, size_t bytes, uint64_t origin, uint64_t file_id)
      : path_(std::move(path)), page_(page), bytes_(bytes), origin_(origin), file_id_(file_id) {}

  ~FileWords() override { munmap(page_, bytes_); }

  [[nodiscard]] uint64_t load(size_t index) const override {
    accessed_words = this;
    const uint64_t value = static_cast<volatile uint64_t*>(page_)[index];
    accessed_words = nullptr;
    return value;
  }

  void store(size_t index, uint64_t value) override {
    accessed_words = this;
    static_cast<volatile uint64_t*>(page_)[index] = value;
    accessed_words = nullptr;
  }

  [[nodiscard]] uint64_t origin() const override { return origin_; }

  [[nodiscard]] uint64_t file_id() const override { return file_id_; }

  [[nodiscard]] uint64_t change_stamp() const override {
    struct stat state = {};
    if (::stat(path_.c_str(), &state) != 0) return 0;
    return mix_bits(static_cast<uint64_t>(state.st_ctim.tv_sec)) ^
           static_cast<uint64_t>(state.st_ctim.tv_nsec);
  }

  // Replaces the page with plain memory, in which the failed access succeeds. Async-signal-safe.
  [[nodiscard]] bool detach() const {
    const int error = errno;
    unlink(path_.c_str());
    const void* const plain =
        mmap(page_, bytes_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
    errno = error;
    return plain == page_;
  }

 private:
  std::string path_;
  void* page_;
  size_t bytes_;
  uint64_t origin_;
  uint64_t file_id_;
};

void on_bus_error(int signal, siginfo_t* info, void* context) {
  const FileWords* const words = accessed_words;
  if (words != nullptr && info->si_code != SI_USER && words->detach()) return;
  if ((earlier_bus_action.sa_flags & SA_SIGINFO) != 0) {
    return earlier_bus_action.sa_sigaction(signal, info, context);
  }
  sigaction(signal, &earlier_bus_action, nullptr);
  raise(signal);
}

void handle_bus_errors() {
  struct sigaction action = {};
  sigaction(SIGBUS, nullptr, &action);
  if (action.sa_sigaction == &on_bus_error) return;
  sigemptyset(&action.sa_mask);
  action.sa_sigaction = &on_bus_error;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
  sigaction(SIGBUS, &action, &earlier_bus_action);
}

// ext4 and XFS create a directory in sysfs whenever they mount a device, with a new inode number.
uint64_t sysfs_mount_number(dev_t device) {
  std::error_code error;
  const std::filesystem::path block = std::filesystem::read_symlink(
      fmt::format("/sys/dev/block/{}:{}", major(device), minor(device)), error);
  if (error) return 0;
  for (const char* const type : {"ext4", "xfs"}) {
    const std::string path = fmt::format("/sys/fs/{}/{}", type, block.filename().string());
    struct stat state = {};
    if (::stat(path.c_str(), &state) == 0) return state.st_ino;
  }
  return 0;
}

// Elsewhere a random number behind the words names the mount. It is valid while the inode has a
// write hint, which Linux keeps only in memory. So an inode that was evicted counts as remounted.
//
// A file of release 0.6.0 has no number. It gets 0, which keeps the origin that it has stored.
uint64_t drawn_mount_number(int file, bool is_unnumbered) {
  constexpr uint64_t kHint = RWH_WRITE_LIFE_NONE;  // it doesn't affect where blocks are placed
  uint64_t hint = 0;
  if (fcntl(file, F_GET_RW_HINT, &hint) != 0) return 0;
  uint64_t number = 0;
  constexpr ssize_t kBytes = sizeof number;
  if (hint == kHint && pread(file, &number, kBytes, kMappedBytes) == kBytes) return number;
  std::random_device random;
  number = is_unnumbered ? 0 : std::uniform_int_distribution<uint64_t>()(random);
  if (pwrite(file, &number, kBytes, kMappedBytes) != kBytes) return number;
  // A remount must not make the file unnumbered again.
  if (is_unnumbered && fdatasync(file) != 0) return number;
  return fcntl(file, F_SET_RW_HINT, &kHint) == 0 ? number : 0;
}

// Changes when the file system loses its cache. The mount's own id would not do, because it also
// changes with every restart of a container.
uint64_t mount_number(int file, const struct stat& state) {
  const uint64_t number = sysfs_mount_number(state.st_dev);
  if (QUORIS_PLANTED("files: only ext4 and XFS show a remount")) return number;
  return number != 0 ? number
                     : drawn_mount_number(file, std::cmp_equal(state.st_size, kMappedBytes));
}

// A copy that replaces a deleted file often gets its inode number, but never its time of birth.
uint64_t birth_number(int file) {
  struct statx state = {};
  if (statx(file, "", AT_EMPTY_PATH, STATX_BTIME, &state) != 0 ||
      (state.stx_mask & STATX_BTIME) == 0) {
    return 0;
  }
  return mix_bits(static_cast<uint64_t>(state.stx_btime.tv_sec)) ^ state.stx_btime.tv_nsec;
}

}  // namespace

Result<std::unique_ptr<MappedWords>> open_mapped_words(const std::string& path, mode_t mode) {
  const auto failed = [&path] {
    const int error = errno;
    return os_error("cannot map " + path, error);
  };
  const FileDescriptor file(retried(
      [&] { return ::openat(AT_FDCWD, path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, mode); }));
  struct stat state = {};
  if (!file || fstat(file.get(), &state) != 0) return failed();
  // A write allocates the block, which a store could not do on a full disk.
  const std::array<char, kMappedBytes> zeros{};
  if (state.st_size < std::ssize(zeros) &&
      pwrite(file.get(), zeros.data(), zeros.size(), 0) != std::ssize(zeros)) {
    return failed();
  }
  const size_t bytes = std::max(kMappedBytes, static_cast<size_t>(state.st_size));
  void* const page = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  if (page == MAP_FAILED) return failed();
  handle_bus_errors();
  const uint64_t origin =
      mix_bits(mix_bits(mix_bits(state.st_dev) ^ state.st_ino) ^ mount_number(file.get(), state)) ^
      birth_number(file.get());
  const uint64_t file_id = mix_bits(state.st_ino) ^ birth_number(file.get());
  return std::unique_ptr<MappedWords>(
      std::make_unique<FileWords>(path, page, bytes, origin, file_id));
}

}  // namespace quoris::net
