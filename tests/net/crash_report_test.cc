#include "net/crash_report.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <csignal>
#include <stdexcept>
#include <string>
#include <thread>

#include "base/assert.h"
#include "base/crash_context.h"
#include "net/files.h"
#include "tests/net/temporary_directory.h"

namespace quoris::net::crash_report_test {

using Catch::Contains;

struct Child {
  testing::TemporaryDirectory directory;
  std::string log_path = directory.path + "/log";
  std::string errors_path = directory.path + "/errors";

  // Runs `crash` in a child process, and returns the signal that killed it.
  int run(void (*crash)()) const {
    const pid_t child = fork();
    if (child == 0) {
      const rlimit none{};
      setrlimit(RLIMIT_CORE, &none);
      dup2(creat(errors_path.c_str(), 0600), STDERR_FILENO);
      for (const int signal : {SIGSEGV, SIGABRT}) std::signal(signal, SIG_DFL);
      install_crash_report("1.2.3", log_path);
      crash();
      _exit(0);
    }
    int status = 0;
    REQUIRE(waitpid(child, &status, 0) == child);
    REQUIRE(WIFSIGNALED(status));
    return WTERMSIG(status);
  }

  [[nodiscard]] std::string log() const { return *read_file(log_path); }
};

void fail_assertion() {
  const CommandNameScope outer("eval");
  { const CommandNameScope inner("get"); }
  QUORIS_ASSERT(getpid() == 0);
}

void throw_with_data() { throw std::out_of_range("a user's secret"); }

int recurse(int depth) { return depth < 0 ? 0 : recurse(depth + 1) + 1; }

TEST_CASE("crash report: an assertion is logged with its command and stack", "[net]") {
  const Child child;
  CHECK(child.run(&fail_assertion) == SIGABRT);
  const std::string log = child.log();
  CHECK_THAT(log, Contains("Quoris 1.2.3 crashed with signal 6 (SIGABRT)"));
  CHECK_THAT(log, Contains("assertion failed: getpid() == 0 (tests/net/crash_report_test.cc:"));
  CHECK_THAT(log, Contains("command: eval\n"));
  CHECK_THAT(log, Contains("crash_report_test::fail_assertion() at "));
  CHECK_THAT(log, Contains("end of the report"));
}

TEST_CASE("crash report: an exception in any thread shows its origin but not its text", "[net]") {
  const Child child;
  CHECK(child.run([] { std::thread(&throw_with_data).join(); }) == SIGABRT);
  CHECK_THAT(child.log(), Contains("uncaught exception: std::out_of_range\n"));
  CHECK_THAT(child.log(), Contains("throw_with_data"));
  CHECK_THAT(child.log() + *read_file(child.errors_path), !Contains("secret"));
}

TEST_CASE("crash report: a stack overflow is reported", "[net]") {
  const Child child;
  const int signal = child.run([] {
    const rlimit megabyte{.rlim_cur = 1 << 20, .rlim_max = 1 << 20};
    setrlimit(RLIMIT_STACK, &megabyte);
    recurse(0);
  });
  CHECK(signal == SIGSEGV);
  CHECK_THAT(child.log(), Contains("recurse(int)") && Contains("end of the report"));
}

TEST_CASE("crash report: it needs no free descriptor", "[net]") {
  const Child child;
  const int signal = child.run([] {
    const rlimit few{.rlim_cur = 256, .rlim_max = 256};
    setrlimit(RLIMIT_NOFILE, &few);
    while (dup(STDERR_FILENO) >= 0) continue;
    fail_assertion();
  });
  CHECK(signal == SIGABRT);
  CHECK_THAT(child.log(), Contains("fail_assertion"));
}

TEST_CASE("crash report: standard error takes it if the log cannot be written", "[net]") {
  Child child;
  child.log_path = GENERATE(as<std::string>{}, "/dev/full", "/no/such/folder/log");
  CHECK(child.run(&fail_assertion) == SIGABRT);
  CHECK_THAT(*read_file(child.errors_path), Contains("end of the report"));
}

TEST_CASE("crash report: a blocked log does not keep the process alive", "[net]") {
  const Child child;
  REQUIRE(mkfifo(child.log_path.c_str(), 0600) == 0);
  CHECK(child.run(&fail_assertion) == SIGABRT);
}

}  // namespace quoris::net::crash_report_test
