#include "net/crash_report.h"

#include <cxxabi.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <typeinfo>

#include "base/crash_context.h"
#include "net/process_copies.h"
#include "net/spdlog_sink.h"
#include "net/stack_trace.h"

namespace quoris::net {

namespace {

struct FatalSignal {
  int number;
  std::string_view name;
};

constexpr std::array<FatalSignal, 7> kFatalSignals = {{{SIGSEGV, "SIGSEGV"},
                                                       {SIGABRT, "SIGABRT"},
                                                       {SIGBUS, "SIGBUS"},
                                                       {SIGILL, "SIGILL"},
                                                       {SIGFPE, "SIGFPE"},
                                                       {SIGTRAP, "SIGTRAP"},
                                                       {SIGSYS, "SIGSYS"}}};

// A blocked log or a held lock must not keep a crashed process alive for longer than this.
constexpr unsigned kReportSecondsMax = 10;
constexpr size_t kReportLineBytesMax = 2048;
constexpr size_t kSignalStackBytes = size_t{512} << 10;

// Nothing in here is on the heap, which may be what is damaged.
struct CrashState {
  std::string_view version;
  std::array<char, PATH_MAX> log_path{};
  bool is_in_journal = false;
  // Released for the log, the executable and its debug symbols.
  std::array<int, 3> spare_descriptors{};
  std::atomic<pid_t> reporting_thread = 0;
  std::atomic<int> signal = 0;
  std::atomic<const std::type_info*> uncaught = nullptr;
};

CrashState crash_state;
thread_local CrashListener* crash_listener = nullptr;

// Writes lines in the format of SpdlogSink, but without locks or allocations, and thus in UTC.
class CrashLog {
 public:
  CrashLog() {
    const char* const path = crash_state.log_path.data();
    if (*path != '\0') descriptor_ = ::open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
  }

  template <class... Arguments>
  void write(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
    std::array<char, kReportLineBytesMax> line{};
    char* end = put_prefix(line.data());
    const auto free_bytes = static_cast<size_t>(&line.back() - end);
    end = fmt::format_to_n(end, free_bytes, format, std::forward<Arguments>(arguments)...).out;
    *end++ = '\n';
    const ssize_t size = end - line.data();
    for (const int target : {descriptor_, STDERR_FILENO}) {
      if (::write(target, line.data(), static_cast<size_t>(size)) == size) return;
    }
  }

 private:
  static char* put_prefix(char* out) {
    if (crash_state.is_in_journal) return fmt::format_to(out, "<4>crash: ");
    namespace chrono = std::chrono;
    const auto now = chrono::floor<chrono::milliseconds>(chrono::system_clock::now());
    const auto midnight = chrono::floor<chrono::days>(now);
    const chrono::year_month_day date(midnight);
    const chrono::hh_mm_ss time(now - midnight);
    return fmt::format_to(
        out, "{} {}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}+00:00 warning crash: ", getpid(),
        static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()), time.hours().count(), time.minutes().count(),
        time.seconds().count(), time.subseconds().count());
  }

  int descriptor_ = STDOUT_FILENO;
};

void log_cause(const CrashLog& log, const siginfo_t& info) {
  const auto* const fatal = std::ranges::find(kFatalSignals, info.si_signo, &FatalSignal::number);
  log.write("Quoris {} crashed with signal {} ({}), code {}", crash_state.version, fatal->number,
            fatal->name, info.si_code);
  if (info.si_code == SI_USER) log.write("the signal was sent by process {}", info.si_pid);
  const CrashContext& context = crash_context;
  if (context.condition != nullptr) {
    log.write("assertion failed: {} ({}:{})", context.condition, context.file, context.line);
  }
  log.write("command: {}", context.command != nullptr ? context.command : "none");
  log.write("build id: {:02x}", fmt::join(build_id(), ""));
}

void log_stack(const CrashLog& log) {
  const StackTrace stack = StackTrace::capture();
  // Everything after this line needs memory, and may fail.
  log.write("stack addresses: {:#x}", fmt::join(stack.addresses(), " "));
  // Finding the symbols can take longer than a failover.
  if (crash_listener != nullptr) crash_listener->on_crash();
  // An exception's message may quote users' data.
  if (const std::type_info* const type = crash_state.uncaught) {
    log.write("uncaught exception: {}", DemangledName(type->name()).text());
  }
  stack.symbolise([&log](const StackFrame& frame) {
    if (frame.line == 0) {
      log.write("#{} {:#x} {:.300} in {}", frame.depth, frame.address, frame.function, frame.file);
    } else {
      log.write("#{} {:#x} {:.300} at {}:{}", frame.depth, frame.address, frame.function,
                frame.file, frame.line);
    }
  });
}

[[noreturn]] void die_of_first_signal(int /*latest*/) {
  const int signal = crash_state.signal;
  std::signal(signal, SIG_DFL);
  raise(signal);
  _exit(128 + signal);  // the first process of a container ignores its own signals
}

void on_fatal_signal(int signal, siginfo_t* info, void* /*context*/) {
  pid_t reporter = 0;
  if (!crash_state.reporting_thread.compare_exchange_strong(reporter, gettid())) {
    if (reporter == gettid()) die_of_first_signal(signal);
    for (;;) pause();  // the other thread ends the process
  }
  crash_state.signal = signal;
  std::signal(SIGALRM, &die_of_first_signal);
  alarm(kReportSecondsMax);
  if (!is_process_copy()) {
    for (const int spare : crash_state.spare_descriptors) ::close(spare);
    const CrashLog log;
    log_cause(log, *info);
    log_stack(log);
    log.write("end of the report, which holds no keys or values; see docs/troubleshooting.md");
  }
  die_of_first_signal(signal);
}

}  // namespace

void set_crash_listener(CrashListener* listener) { crash_listener = listener; }

void install_crash_report(std::string_view version, const std::string& log_path) {
  crash_state.version = version;
  auto& path = crash_state.log_path;
  path[log_path.copy(path.data(), path.size() - 1)] = '\0';
  crash_state.is_in_journal = log_path.empty() && is_output_in_journal();
  for (int& spare : crash_state.spare_descriptors) spare = ::open("/", O_PATH | O_CLOEXEC);

  static std::array<char, kSignalStackBytes> memory;
  const stack_t stack{.ss_sp = memory.data(), .ss_flags = 0, .ss_size = memory.size()};
  sigaltstack(&stack, nullptr);

  for (const FatalSignal& fatal : kFatalSignals) {
    struct sigaction action {};

    sigaction(fatal.number, nullptr, &action);
    if (action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN) continue;
    sigemptyset(&action.sa_mask);
    action.sa_sigaction = &on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER;
    sigaction(fatal.number, &action, nullptr);
  }
  std::set_terminate([] {
    crash_state.uncaught = abi::__cxa_current_exception_type();
    std::abort();
  });
}

}  // namespace quoris::net
