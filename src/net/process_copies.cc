#include "net/process_copies.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "net/os_error.h"

namespace quoris::net {

namespace {

constexpr uint64_t kLookEveryUs = 100'000;

bool is_copy = false;

// Holds back signals, so that none reaches a copy that still has this process's handlers: what
// those write to, both share.
class SignalsHeld {
 public:
  SignalsHeld() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }

  ~SignalsHeld() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

  SignalsHeld(const SignalsHeld&) = delete;
  SignalsHeld& operator=(const SignalsHeld&) = delete;

 private:
  sigset_t before_{};
};

void close_between(unsigned first, unsigned last) {
  if (first > last || close_range(first, last, 0) == 0) return;
  // A kernel before 5.9.
  const auto limit = static_cast<unsigned>(std::max(sysconf(_SC_OPEN_MAX), 0L));
  for (unsigned descriptor = first; descriptor <= std::min(last, limit); ++descriptor) {
    ::close(static_cast<int>(descriptor));
  }
}

// The socket keeps its number. So nothing that still knows another one can take it for its own.
void keep_only(int socket) {
  const int nothing = ::open("/dev/null", O_RDWR);
  for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (nothing < 0 || dup2(nothing, standard) < 0) ::close(standard);
  }
  const auto kept = static_cast<unsigned>(socket);
  close_between(STDERR_FILENO + 1, kept - 1);
  close_between(kept + 1, ~0U);
}

void become_copy(pid_t original, int socket) {
  is_copy = true;
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) std::signal(signal, SIG_DFL);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != original) _exit(EXIT_FAILURE);  // it has died in between
  keep_only(socket);
  std::signal(SIGXFSZ, SIG_IGN);
  const rlimit no_files{.rlim_cur = 0, .rlim_max = 0};
  setrlimit(RLIMIT_FSIZE, &no_files);
}

}  // namespace

bool is_process_copy() { return is_copy; }

Result<pid_t> ProcessCopies::begin(int socket) {
  collect();
  if (running_.size() >= kMax) {
    return Error{Errc::limit_exceeded,
                 fmt::format("the limit of {} debugging sessions is reached", kMax)};
  }
  const SignalsHeld held;
  const pid_t original = getpid();
  const pid_t copy = fork();
  if (copy < 0) return os_error("cannot fork the process", errno);
  if (copy == 0) {
    become_copy(original, socket);
    return copy;
  }
  running_.push_back(copy);
  look_later();
  return copy;
}

void ProcessCopies::end_all() {
  timers_.cancel(std::exchange(timer_, TimerId{0}));
  for (const pid_t copy : running_) kill(copy, SIGKILL);
  for (const pid_t copy : running_) {
    static_cast<void>(retried([&] { return waitpid(copy, nullptr, 0); }));
  }
  running_.clear();
}

void ProcessCopies::look_later() {
  if (timer_ != TimerId{0}) return;
  timer_ = timers_.schedule(kLookEveryUs, [this] { look(); });
}

void ProcessCopies::look() {
  timer_ = TimerId{0};
  collect();
  if (!running_.empty()) look_later();
}

void ProcessCopies::collect() {
  std::vector<pid_t> ended;
  std::erase_if(running_, [&](pid_t copy) {
    if (waitpid(copy, nullptr, WNOHANG) == 0) return false;
    ended.push_back(copy);
    return true;
  });
  for (const pid_t copy : ended) on_ended_(copy);
}

}  // namespace quoris::net
