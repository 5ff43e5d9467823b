#include "program/ports.h"

#include <deque>
#include <utility>

#include "base/join_strings.h"
#include "sentinel/sentinel.h"
#include "server/settings/special_settings.h"

namespace quoris::program {

namespace {

using server::SettingValues;

constexpr std::string_view kAnswerToPlain =
    "-ERR this port speaks TLS: connect with TLS (redis-cli --tls), or to the port without it\r\n";

TcpPort::Place place_of(int64_t port, const SettingValues& values) {
  return {.addresses = values.bind,
          .port = port,
          .backlog = values.tcp_backlog,
          .keepalive_s = values.tcp_keepalive_s};
}

}  // namespace

Ports::Ports(const Context& context)
    : context_(context),
      plain_({.loop = context.loop,
              .acceptor = context.node.connections().clients(),
              .log = context.node.runtime().log()}),
      tls_acceptor_(context.encryption.around(context.timers), context.encryption.context(),
                    context.encryption.client_terms(kAnswerToPlain),
                    context.node.connections().clients()),
      tls_({.loop = context.loop,
            .acceptor = tls_acceptor_,
            .log = context.node.runtime().log(),
            .accepts_per_turn = kTlsAcceptsPerTurn}) {}

void Ports::make_http() {
  http_ = std::make_unique<HttpEdge>(context_.loop, context_.clock, context_.timers,
                                     context_.encryption, context_.node);
}

void Ports::tell_http() const {
  std::vector<std::string> addresses;
  if (http_) http_->port().add_addresses(addresses);
  if (addresses.empty()) return;
  context_.node.runtime().log().write(LogLevel::notice, "listening for HTTP on {}",
                                      join_strings(addresses, ", "));
}

Status Ports::open_cluster_listeners(const SettingValues& values) {
  if (context_.node.runtime().cluster() == nullptr) return ok();
  const ClusterListener::Context context{.loop = context_.loop,
                                         .timers = context_.timers,
                                         .encryption = context_.encryption,
                                         .clients = context_.node.connections().clients(),
                                         .sentinel = context_.node.modules().sentinel->port,
                                         .log = context_.node.runtime().log()};
  for (const ClusterListener::Kind& kind : ClusterListener::configured(values)) {
    cluster_listeners_.emplace_back(context, kind,
                                    context_.encryption.client_terms(kAnswerToPlain));
    if (Status opened = cluster_listeners_.back().port().open(place_of(kind.number, values));
        !opened)
      return opened;
  }
  return ok();
}

Status Ports::open(const SettingValues& values) {
  Status opened = plain_.open(place_of(values.port, values));
  if (opened) opened = tls_.open(place_of(values.tls_port, values));
  if (opened) opened = open_cluster_listeners(values);
  if (opened && values.http_port != 0) {
    make_http();
    opened = http_->port().open(place_of(values.http_port, values));
  }
  if (!opened) return opened;
  tell_http();
  if (values.unixsocket.empty()) return ok();
  auto listener =
      net::Listener::open_unix({.loop = context_.loop,
                                .acceptor = context_.node.connections().clients(),
                                .log = context_.node.runtime().log()},
                               {.path = values.unixsocket,
                                .permissions = static_cast<unsigned>(values.unixsocketperm),
                                .backlog = static_cast<int>(values.tcp_backlog),
                                .group = values.unixsocketgroup});
  if (!listener) return listener.error();
  unix_ = std::move(listener).value();
  return ok();
}

Status Ports::move(const SettingValues& wished) {
  if (!http_ && wished.http_port != 0) make_http();

  struct Change {
    TcpPort& port;
    TcpPort::Place to;
    TcpPort::Place from;
  };

  // Those that close go first: another one may take their number.
  std::deque<Change> changes;
  const auto add = [&](TcpPort& port, int64_t number) {
    Change change{port, place_of(number, wished), port.place()};
    if (change.to.is_same_as(change.from)) return;
    if (number == 0) {
      changes.push_front(std::move(change));
    } else {
      changes.push_back(std::move(change));
    }
  };
  add(plain_, wished.port);
  add(tls_, wished.tls_port);
  for (ClusterListener& each : cluster_listeners_) add(each.port(), each.kind().number);
  if (http_) add(http_->port(), wished.http_port);
  for (size_t i = 0; i < changes.size(); ++i) {
    Status moved = changes[i].port.move(changes[i].to);
    if (moved) continue;
    // The log has what can't be undone.
    while (i-- > 0) static_cast<void>(changes[i].port.move(changes[i].from));
    return moved;
  }
  if (changes.empty()) return ok();
  context_.node.runtime().log().write(LogLevel::notice, "listening on {}", addresses());
  tell_http();
  return ok();
}

void Ports::close() {
  plain_.close();
  tls_.close();
  for (ClusterListener& each : cluster_listeners_) each.port().close();
  unix_.reset();
  if (http_) http_->port().close();
}

void Ports::accept_ready() {
  plain_.accept_ready();
  tls_.accept_ready();
  tls_acceptor_.read_now();
  for (ClusterListener& each : cluster_listeners_) {
    each.port().accept_ready();
    each.tls_acceptor().read_now();
  }
  if (unix_) unix_->accept_ready();
  if (http_) http_->serve_while_busy();
}

Status Ports::set_keepalive(int64_t keepalive_s) {
  Status set = plain_.set_keepalive(keepalive_s);
  if (set) set = tls_.set_keepalive(keepalive_s);
  for (ClusterListener& each : cluster_listeners_) {
    if (set) set = each.port().set_keepalive(keepalive_s);
  }
  return set && http_ ? http_->port().set_keepalive(keepalive_s) : set;
}

void Ports::encryption_changed() {
  tls_acceptor_.set_terms(context_.encryption.client_terms(kAnswerToPlain));
  for (ClusterListener& each : cluster_listeners_) {
    each.tls_acceptor().set_terms(context_.encryption.client_terms(kAnswerToPlain));
  }
  if (http_) http_->encryption_changed();
}

bool Ports::is_open() const { return plain_.is_open() || tls_.is_open() || unix_ != nullptr; }

int64_t Ports::client_port() const {
  return plain_.place().port != 0 ? plain_.place().port : tls_.place().port;
}

std::string Ports::addresses() const {
  std::vector<std::string> addresses;
  plain_.add_addresses(addresses);
  tls_.add_addresses(addresses);
  for (const ClusterListener& each : cluster_listeners_) each.port().add_addresses(addresses);
  if (unix_) addresses.push_back(unix_->address());
  return addresses.empty() ? "nothing" : join_strings(addresses, ", ");
}

uint64_t Ports::descriptors(const SettingValues& values, size_t handshakes_max) {
  // Each listener has a spare descriptor, and `bind` can be changed to its maximum of addresses.
  uint64_t cluster = 0;
  for (const ClusterListener::Kind& kind : ClusterListener::configured(values)) {
    cluster +=
        uint64_t{2} * server::special::kBindAddressesMax + (kind.is_tls ? handshakes_max : 0);
  }
  return cluster + (values.tls_port != 0 ? handshakes_max : 0) +
         (values.http_port != 0 ? http::Port::kUnusedMax + handshakes_max : 0);
}

}  // namespace quoris::program
