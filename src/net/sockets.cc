#include "net/sockets.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "base/host_port.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

struct FreeAddresses {
  void operator()(addrinfo* list) const noexcept { freeaddrinfo(list); }
};

using Addresses = std::unique_ptr<addrinfo, FreeAddresses>;

std::string display(const TcpListenOptions& options) {
  return format_host_port({.host = options.address, .port = options.port});
}

Result<Addresses> resolve(const TcpListenOptions& options) {
  const bool any_v4 = options.address == "*";
  const bool any_v6 = options.address == "::*";
  addrinfo hints{};
  hints.ai_family = any_v6 || options.address.find(':') != std::string::npos ? AF_INET6 : AF_INET;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  const std::string port = std::to_string(options.port);
  addrinfo* found = nullptr;
  const int status = getaddrinfo(any_v4 || any_v6 ? nullptr : options.address.c_str(), port.c_str(),
                                 &hints, &found);
  if (status != 0) {
    return Error{Errc::invalid_argument,
                 fmt::format("cannot listen on {}: {}", display(options), gai_strerror(status))};
  }
  return Addresses(found);
}

Status set_option(int socket, int level, int name, int value) {
  if (setsockopt(socket, level, name, &value, sizeof value) == 0) return ok();
  return os_error("cannot set a socket option", errno);
}

Error listen_error(const std::string& where, int error) {
  if (error == EADDRINUSE) {
    return Error{Errc::already_exists, fmt::format("address {} is already in use", where)};
  }
  return os_error("cannot listen on " + where, error);
}

Result<FileDescriptor> open_socket(int family, const std::string& where) {
  FileDescriptor socket(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return listen_error(where, errno);
  return socket;
}

Status remove_stale_socket(const std::string& path) {
  struct stat state {};

  if (lstat(path.c_str(), &state) != 0) {
    if (errno == ENOENT) return ok();
    return os_error("cannot stat " + path, errno);
  }
  if (!S_ISSOCK(state.st_mode)) {
    return Error{Errc::already_exists,
                 fmt::format("cannot listen on {}: the file exists and is not a socket", path)};
  }
  // Only one that nobody answers on any more is stale.
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const FileDescriptor probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (probe &&
      (connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
       errno == EAGAIN)) {
    return Error{Errc::already_exists,
                 fmt::format("cannot listen on {}: another server is listening there", path)};
  }
  if (unlink(path.c_str()) != 0) return os_error("cannot remove the old socket " + path, errno);
  return ok();
}

Status set_socket_group(const UnixListenOptions& options) {
  if (options.group.empty()) return ok();
  const group* const found = getgrnam(options.group.c_str());
  if (found == nullptr) {
    return Error{Errc::invalid_argument, "unixsocketgroup: there is no group " + options.group};
  }
  if (chown(options.path.c_str(), static_cast<uid_t>(-1), found->gr_gid) == 0) return ok();
  return os_error("cannot set the group of " + options.path, errno);
}

}  // namespace

Status set_keepalive(int socket, int keepalive_s) {
  if (keepalive_s == 0) return set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 0);
  constexpr int kLongestS = 32'767;  // that Linux takes
  keepalive_s = std::min(keepalive_s, kLongestS);
  const int interval_s = std::max(keepalive_s / 3, 1);
  if (auto set = set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1); !set) return set;
  if (auto set = set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, keepalive_s); !set) return set;
  if (auto set = set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, interval_s); !set) return set;
  return set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, kKeepaliveProbes);
}

Status set_node_options(int socket, unsigned user_timeout_ms) {
  if (auto set = set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1); !set) return set;
  if (user_timeout_ms == 0) return ok();
  return set_option(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(user_timeout_ms));
}

Result<FileDescriptor> listen_tcp(const TcpListenOptions& options) {
  const std::string where = display(options);
  auto addresses = resolve(options);
  if (!addresses) return addresses.error();
  const addrinfo& first = *addresses.value();
  auto socket = open_socket(first.ai_family, where);
  if (!socket) return socket;
  const int descriptor = socket->get();
  if (auto set = set_option(descriptor, SOL_SOCKET, SO_REUSEADDR, 1); !set) return set.error();
  if (auto set = set_node_options(descriptor, options.user_timeout_ms); !set) return set.error();
  if (first.ai_family == AF_INET6) {
    if (auto set = set_option(descriptor, IPPROTO_IPV6, IPV6_V6ONLY, 1); !set) return set.error();
  }
  if (auto set = set_keepalive(descriptor, options.keepalive_s); !set) return set.error();
  if (bind(descriptor, first.ai_addr, first.ai_addrlen) != 0) return listen_error(where, errno);
  if (listen(descriptor, options.backlog) != 0) return listen_error(where, errno);
  return socket;
}

bool lacks_address(const std::string& address) {
  const auto addresses = resolve({.address = address});
  if (!addresses) return false;
  const addrinfo& first = *addresses.value();
  const auto socket = open_socket(first.ai_family, address);
  if (!socket) return false;
  // The test then takes no port from another program.
  static_cast<void>(set_option(socket->get(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1));
  return bind(socket->get(), first.ai_addr, first.ai_addrlen) != 0 && errno == EADDRNOTAVAIL;
}

Result<FileDescriptor> listen_unix(const UnixListenOptions& options) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (options.path.empty() || options.path.size() >= sizeof address.sun_path) {
    return Error{Errc::invalid_argument,
                 fmt::format("the path of a unix socket must have 1 to {} bytes: '{}'",
                             sizeof address.sun_path - 1, options.path)};
  }
  std::memcpy(static_cast<void*>(address.sun_path), options.path.data(), options.path.size());
  if (auto removed = remove_stale_socket(options.path); !removed) return removed.error();
  auto socket = open_socket(AF_UNIX, options.path);
  if (!socket) return socket;
  if (bind(socket->get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return listen_error(options.path, errno);
  }
  if (const Status owned = set_socket_group(options); !owned) {
    unlink(options.path.c_str());
    return owned.error();
  }
  const auto mode = static_cast<mode_t>(options.permissions);
  if (mode != 0 && chmod(options.path.c_str(), mode) != 0) {
    const Error error = os_error("cannot set the permissions of " + options.path, errno);
    unlink(options.path.c_str());
    return error;
  }
  if (listen(socket->get(), options.backlog) != 0) {
    const Error error = listen_error(options.path, errno);
    unlink(options.path.c_str());
    return error;
  }
  return socket;
}

bool has_hung_up(int socket) {
  pollfd watched{.fd = socket, .events = POLLRDHUP, .revents = 0};
  return poll(&watched, 1, 0) > 0;
}

size_t send_queue_bytes(int socket) {
  int bytes = 0;
  return ioctl(socket, SIOCOUTQ, &bytes) == 0 && bytes > 0 ? static_cast<size_t>(bytes) : 0;
}

bool has_unsent_bytes(int socket) {
  int bytes = 0;
  if (ioctl(socket, SIOCOUTQNSD, &bytes) != 0 || bytes <= 0) return false;
  // A reset frees the queue, but doesn't change that number.
  sockaddr_storage peer{};
  socklen_t length = sizeof peer;
  return getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &length) == 0;
}

}  // namespace quoris::net
