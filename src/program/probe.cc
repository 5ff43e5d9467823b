#include "program/probe.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <set>

#include "base/log_line.h"
#include "base/text.h"
#include "net/os_error.h"

namespace quoris::program {
namespace {

constexpr std::string_view kProbeHelp =
    "usage: quoris probe [live | ready] [PID]\n\n"
    "Checks the node in this container, whatever its ports, TLS and passwords. Without a PID, all\n"
    "nodes of this machine or container must pass. Exit status: 0 passed, 1 failed.\n\n"
    "  live   the node answers within 5 s, even while it loads (the default)\n"
    "  ready  the node should get clients, as with /health/ready\n";

constexpr std::string_view kReadyAnswer = "ready";
constexpr time_t kProbeTimeoutS = 5;
constexpr size_t kProbeAnswerBytesMax = 1'024;
constexpr int kProbeAnswersPerTurn = 16;

// Containers that share a network namespace, as in a pod, may all have a node with PID 1.
std::string probe_name_prefix() {
  struct stat pid_namespace{};

  const bool is_known = stat("/proc/self/ns/pid", &pid_namespace) == 0;
  return fmt::format("quoris-probe/{}/", is_known ? pid_namespace.st_ino : 0);
}

// Calls bind() or connect() with the socket address of the node that has this PID.
int use_probe_address(int (*call)(int, const sockaddr*, socklen_t), int socket, int64_t pid) {
  const std::string name = probe_name_prefix() + std::to_string(pid);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t length = name.copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return call(socket, reinterpret_cast<const sockaddr*>(&address),
              static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length));
}

std::set<int64_t> find_local_nodes() {
  const std::string prefix = " @" + probe_name_prefix();
  std::set<int64_t> pids;
  std::ifstream sockets("/proc/net/unix");
  for (std::string line; std::getline(sockets, line);) {
    const size_t at = line.find(prefix);
    if (at == std::string::npos) continue;
    if (const auto pid = parse_int64(line.substr(at + prefix.size()))) pids.insert(*pid);
  }
  return pids;
}

Result<std::string> ask_local_node(int64_t pid) {
  const net::FileDescriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const timeval timeout{.tv_sec = kProbeTimeoutS, .tv_usec = 0};
  // An address without a name makes the kernel choose one, to which the node can reply.
  const sockaddr unnamed{.sa_family = AF_UNIX, .sa_data = {}};
  if (!socket || bind(socket.get(), &unnamed, sizeof unnamed.sa_family) != 0 ||
      setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
      setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0) {
    return net::os_error("cannot open a socket", errno);
  }
  if (use_probe_address(&connect, socket.get(), pid) != 0)
    return Error{Errc::not_found, "not running"};
  std::array<char, kProbeAnswerBytesMax> answer{};
  const ssize_t length = send(socket.get(), "?", 1, MSG_NOSIGNAL) < 0
                             ? -1
                             : recv(socket.get(), answer.data(), answer.size(), 0);
  if (length < 0) return Error{Errc::io, "no answer"};
  return std::string(answer.data(), static_cast<size_t>(length));
}

}  // namespace

Result<std::unique_ptr<ProbeSocket>> ProbeSocket::open(net::EventLoop& loop,
                                                       WhyNotReady why_not_ready) {
  constexpr std::string_view kWhat = "cannot open the socket for `quoris probe`";
  std::unique_ptr<ProbeSocket> self(new ProbeSocket(std::move(why_not_ready)));
  self->socket_ =
      net::FileDescriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!self->socket_ || use_probe_address(&bind, self->socket_.get(), getpid()) != 0)
    return net::os_error(kWhat, errno);
  self->poll_ = net::make_uv_handle<uv_poll_t>();
  const int status = uv_poll_init(loop.raw(), self->poll_.get(), self->socket_.get());
  if (status != 0) return net::uv_error(kWhat, status);
  self->poll_->data = self.get();
  uv_poll_start(self->poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) {
    static_cast<ProbeSocket*>(poll->data)->answer_waiting();
  });
  return self;
}

void ProbeSocket::answer_waiting() {
  std::string answer;
  for (int answered = 0; answered < kProbeAnswersPerTurn; ++answered) {
    sockaddr_un sender{};
    auto* const address = reinterpret_cast<sockaddr*>(&sender);
    socklen_t length = sizeof sender;
    char request = 0;
    if (recvfrom(socket_.get(), &request, 1, 0, address, &length) < 0) return;
    if (answer.empty()) {
      const std::string reason = why_not_ready_();
      answer = reason.empty() ? std::string(kReadyAnswer) : "not ready: " + reason;
    }
    // This fails if the probe has given up.
    sendto(socket_.get(), answer.data(), answer.size(), MSG_NOSIGNAL, address, length);
  }
}

int run_probe(std::span<const std::string> arguments) {
  bool needs_ready = false;
  std::set<int64_t> pids;
  for (const std::string& word : arguments) {
    if (word == "live" || word == "ready") {
      needs_ready = word == "ready";
    } else if (const auto pid = parse_int64(word)) {
      pids.insert(*pid);
    } else {
      const bool asks_for_help = word == "--help" || word == "-h";
      fmt::print(asks_for_help ? stdout : stderr, "{}", kProbeHelp);
      return asks_for_help ? EXIT_SUCCESS : EXIT_FAILURE;
    }
  }
  if (pids.empty()) pids = find_local_nodes();
  if (pids.empty()) fmt::print("no node is running\n");
  bool has_passed = !pids.empty();
  for (const int64_t pid : pids) {
    const Result<std::string> answer = ask_local_node(pid);
    fmt::print("process {}: {}\n", pid, answer ? in_one_line(*answer) : answer.error().message);
    if (!answer || (needs_ready && *answer != kReadyAnswer)) has_passed = false;
  }
  return has_passed ? EXIT_SUCCESS : EXIT_FAILURE;
}

}  // namespace quoris::program
