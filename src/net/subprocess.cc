#include "net/subprocess.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include "net/file_descriptor.h"
#include "net/files.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

Result<pid_t> spawn_program(std::vector<std::string>& words, const std::array<int, 3>& streams) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (size_t i = 0; i < streams.size(); ++i)
    posix_spawn_file_actions_adddup2(&actions, streams[i], static_cast<int>(i));
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, arguments[0], &actions, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return os_error("cannot run " + words.front(), error);
  return pid;
}

// Returns the last bytes before the pipe's end.
std::string read_program_errors(int pipe, const std::atomic<bool>& is_cancelled) {
  constexpr int kPollMs = 100;
  constexpr size_t kBytesMax = size_t{16} << 10;
  std::string text;
  std::array<char, 4096> block{};
  for (pollfd watched{.fd = pipe, .events = POLLIN, .revents = 0}; !is_cancelled;) {
    if (poll(&watched, 1, kPollMs) <= 0) continue;
    const ssize_t count = retried([&] { return read(pipe, block.data(), block.size()); });
    if (count <= 0) break;
    text.append(block.data(), static_cast<size_t>(count));
    text.erase(0, text.size() - std::min(text.size(), kBytesMax));
  }
  return text;
}

}  // namespace

// Input and output are files in memory, so neither side waits for the other.
Result<ProgramResult> run_program(std::vector<std::string> words, std::string_view input,
                                  const std::atomic<bool>& is_cancelled) {
  const std::string what = "cannot run " + words.front();
  const FileDescriptor in(memfd_create("input", MFD_CLOEXEC));
  const FileDescriptor out(memfd_create("output", MFD_CLOEXEC));
  std::array<int, 2> ends{};
  if (!in || !out || pipe2(ends.data(), O_CLOEXEC) != 0) return os_error(what, errno);
  const FileDescriptor errors(ends[0]);
  FileDescriptor errors_in(ends[1]);
  if (const Status written = write_all(in.get(), input, what); !written) return written.error();
  lseek(in.get(), 0, SEEK_SET);
  const Result<pid_t> pid = spawn_program(words, {in.get(), out.get(), errors_in.get()});
  if (!pid) return pid.error();
  errors_in.reset();
  ProgramResult result{.output = {}, .errors = read_program_errors(errors.get(), is_cancelled)};
  if (is_cancelled) kill(*pid, SIGKILL);
  int status = 0;
  if (retried([&] { return waitpid(*pid, &status, 0); }) < 0) return os_error(what, errno);
  constexpr int kSignalBase = 128;
  result.status = WIFEXITED(status) ? WEXITSTATUS(status) : kSignalBase + WTERMSIG(status);
  result.output.resize(static_cast<size_t>(std::max<off_t>(lseek(out.get(), 0, SEEK_END), 0)));
  if (pread(out.get(), result.output.data(), result.output.size(), 0) != std::ssize(result.output))
    return os_error(what, EIO);
  return result;
}

}  // namespace quoris::net
