#include "program/cluster_listener.h"

#include <utility>

#include "server/settings/client_port.h"

namespace quoris::program {

using server::ClientPort;
using server::SettingValues;

namespace {

uint16_t port_to_announce(int64_t port, int64_t mapped) {
  return static_cast<uint16_t>(port != 0 && mapped != 0 ? mapped : port);
}

}  // namespace

Status check_slots_ports(const SettingValues& values) {
  if (!values.key_groups.empty() && server::serves_slots(values)) {
    return Error{Errc::invalid_argument, std::string(server::kGroupsExcludeSlots)};
  }
  if (values.slots_replica_port != 0 && values.slots_port == 0) {
    return Error{Errc::invalid_argument, "slots-replica-port needs slots-port: set both"};
  }
  if (values.tls_slots_replica_port != 0 && values.tls_slots_port == 0) {
    return Error{Errc::invalid_argument, "tls-slots-replica-port needs tls-slots-port: set both"};
  }
  return ok();
}

topology::SlotsPorts announced_slots_ports(const SettingValues& values) {
  return {
      .master = port_to_announce(values.slots_port, values.cluster_announce_slots_port),
      .tls_master = port_to_announce(values.tls_slots_port, values.cluster_announce_tls_slots_port),
      .replica =
          port_to_announce(values.slots_replica_port, values.cluster_announce_slots_replica_port),
      .tls_replica = port_to_announce(values.tls_slots_replica_port,
                                      values.cluster_announce_tls_slots_replica_port)};
}

uint16_t announced_sentinel_port(const SettingValues& values) {
  return port_to_announce(values.sentinel_port, values.cluster_announce_sentinel_port);
}

std::vector<ClusterListener::Kind> ClusterListener::configured(const SettingValues& values) {
  std::vector<Kind> kinds = {
      {.is_tls = values.tls_sentinel, .number = values.sentinel_port},
      {.role = ClientPort::slots, .is_tls = false, .number = values.slots_port},
      {.role = ClientPort::slots, .is_tls = true, .number = values.tls_slots_port},
      {.role = ClientPort::slots_replica, .is_tls = false, .number = values.slots_replica_port},
      {.role = ClientPort::slots_replica, .is_tls = true, .number = values.tls_slots_replica_port}};
  std::erase_if(kinds, [](const Kind& kind) { return kind.number == 0; });
  return kinds;
}

ClusterListener::ClusterListener(const Context& context, const Kind& kind,
                                 const tls::ServerTerms& terms)
    : clients_(context.clients),
      sentinel_(context.sentinel),
      kind_(kind),
      tls_acceptor_(context.encryption.around(context.timers), context.encryption.context(), terms,
                    *this),
      port_(kind.is_tls ? net::Listener::Context{.loop = context.loop,
                                                 .acceptor = tls_acceptor_,
                                                 .log = context.log,
                                                 .accepts_per_turn = kTlsAcceptsPerTurn}
                        : net::Listener::Context{
                              .loop = context.loop, .acceptor = *this, .log = context.log}) {}

StreamHandler* ClusterListener::accept(std::unique_ptr<Stream> stream) {
  if (!kind_.role) return sentinel_.accept(std::move(stream));
  return clients_.accept_at(*kind_.role, std::move(stream));
}

void ClusterListener::on_unserved() { clients_.on_unserved(); }

}  // namespace quoris::program
