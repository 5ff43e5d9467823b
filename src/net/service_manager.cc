#include "net/service_manager.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "net/file_descriptor.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

// A start or a stop asks for more time so often, and for so much: one sign may be late.
constexpr uint64_t kBusyPeriodUs = 10'000'000;
constexpr uint64_t kMoreTimeUs = 6 * kBusyPeriodUs;

// A number in the environment; 0: there is none.
uint64_t number_of(const char* variable) {
  const char* const value = std::getenv(variable);
  const auto number = parse_int64(value != nullptr ? value : "");
  return number && *number > 0 ? static_cast<uint64_t>(*number) : 0;
}

}  // namespace

Status tell_service_manager(const std::string& address, std::string_view news) {
  const std::string what = "cannot notify the service manager at " + address;
  sockaddr_un name{};
  name.sun_family = AF_UNIX;
  const bool is_abstract = address.starts_with('@');
  if ((!is_abstract && !address.starts_with('/')) || address.size() >= sizeof name.sun_path) {
    return Error{Errc::invalid_argument, what + ": it is neither a path nor an abstract name"};
  }
  std::ranges::copy(address, std::begin(name.sun_path));
  if (is_abstract) name.sun_path[0] = '\0';
  const FileDescriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!socket) return os_error(what, errno);
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.size());
  const ssize_t sent = retried([&] {
    return sendto(socket.get(), news.data(), news.size(), MSG_NOSIGNAL,
                  reinterpret_cast<const sockaddr*>(&name), length);
  });
  return sent < 0 ? Status(os_error(what, errno)) : ok();
}

std::string news_of_reload() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);  // the service manager compares it with its own
  const int64_t now_us = int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1000;
  return fmt::format("RELOADING=1\nMONOTONIC_USEC={}", now_us);
}

uint64_t watchdog_of_environment() {
  const uint64_t process = number_of("WATCHDOG_PID");
  if (process != 0 && process != static_cast<uint64_t>(getpid())) return 0;
  return number_of("WATCHDOG_USEC");
}

SignsOfLife::SignsOfLife(Clock& clock, Timers& timers, uint64_t watchdog_us, Tell tell)
    : clock_(clock),
      timers_(timers),
      watchdog_us_(watchdog_us),
      tell_(std::move(tell)),
      period_us_(watchdog_us > 0 ? std::min(watchdog_us / 2, kBusyPeriodUs) : kBusyPeriodUs) {
  if (watchdog_us_ > 0) give();
}

SignsOfLife::~SignsOfLife() { timers_.cancel(timer_); }

void SignsOfLife::set_busy(bool is_busy) {
  if (std::exchange(is_busy_, is_busy) != is_busy && is_busy) give();
}

void SignsOfLife::give() {
  timers_.cancel(timer_);
  if (watchdog_us_ == 0 && !is_busy_) return;
  due_ns_ = clock_.monotonic_ns() + period_us_ * kNsPerUs;
  timer_ = timers_.schedule(period_us_, [this] { give(); });
  std::string news;
  if (watchdog_us_ > 0) news += "WATCHDOG=1\n";
  if (is_busy_) news += fmt::format("EXTEND_TIMEOUT_USEC={}\n", kMoreTimeUs);
  tell_(news);
}

}  // namespace quoris::net
