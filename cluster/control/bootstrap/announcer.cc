#include "cluster/control/bootstrap/announcer.h"

#include <algorithm>

#include "base/assert.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/sentinel_ports.h"
#include "cluster/topology/split.h"
#include "cluster/topology/starts.h"
#include "cluster/topology/tls_ports.h"

namespace quoris::control {

using topology::Member;

void Announcer::run(bool has_leader) {
  QUORIS_ASSERT(context_.phase != Phase::joining);
  save_secret();
  if (context_.phase != Phase::member) return;
  if (has_leader) correct_addresses();
  declare();
  announce_self();
  announce_token();
}

// A member that has accepted a link from this node knows the new secret. A link in the other
// direction may use the alternate secret.
void Announcer::save_secret() {
  const auto has_taken_it = [](const bus::LinkStatus& link) {
    return link.began_here && link.number != topology::kNoNode &&
           link.state == bus::Connection::State::open;
  };
  if (!self_.old_secret || std::ranges::none_of(links_.links(), has_taken_it)) return;
  self_.old_secret.reset();
  const Status kept = self_.save(context_.env.disk);
  context_.log.write(
      kept ? LogLevel::notice : LogLevel::warning,
      "cluster: another member has accepted this node's new cluster-secret, which {}",
      kept ? "is now saved in the data directory"
           : "must stay in its configuration, because it could not be saved in the data "
             "directory: " +
                 kept.error().message);
}

// Proposed ahead of the new boot number, but without delaying it.
void Announcer::declare() {
  const Member* self = context_.own_entry();
  if (self == nullptr || !declaration_ || context_.now_us() < declare_due_us_) return;
  const auto change = topology::announce_declaration(context_.map, *self, *declaration_);
  if (!change) return;
  declare_due_us_ = UINT64_MAX;
  propose_(*change, [this](const ProposalResult& result) {
    const bool is_refused = result.kind == ProposalResult::Kind::refused;
    declare_due_us_ = is_refused ? context_.now_us() + context_.options.join_refused_us : 0;
  });
}

std::optional<topology::MapChange> Announcer::missing_token() const {
  const Member* const self = context_.own_entry();
  if (self == nullptr) return std::nullopt;
  return topology::announce_start(context_.map, *self,
                                  {.boot = self_.file.boot, .tokens = self_.file.tokens});
}

bool Announcer::awaits_token() const { return !is_token_refused_ && missing_token().has_value(); }

// Follows the boot number at once, because the first lease waits for it.
void Announcer::announce_token() {
  const std::optional<topology::MapChange> change = missing_token();
  if (!change || context_.own_entry()->boot != self_.file.boot || context_.now_us() < token_due_us_)
    return;
  token_due_us_ = UINT64_MAX;
  propose_(*change, [this](const ProposalResult& result) {
    is_token_refused_ = result.kind == ProposalResult::Kind::refused;
    token_due_us_ = is_token_refused_ ? context_.now_us() + context_.options.join_refused_us : 0;
  });
}

void Announcer::announce_self() {
  const Member* self = context_.own_entry();
  if (self == nullptr || is_announcing_ || context_.now_us() < retry_due_us_) return;
  topology::Addresses wanted = self->addresses;
  if (!self_.host.empty()) wanted.host = self_.host;
  wanted.client_port = self_.file.announced_port();
  wanted.cluster_port = self_.file.cluster_port;
  std::optional<topology::MapChange> change;
  if (self->boot != self_.file.boot) {
    change = topology::AnnounceBoot{
        .number = self_.number, .boot = self_.file.boot, .program = self_.program};
  } else if (wanted != self->addresses) {
    change = topology::UpdateAddresses{
        .member = {.number = self_.number, .boot = self->boot, .version = context_.map.version},
        .addresses = wanted};
  } else if (topology::tls_port_of(context_.map, self_.number) != tls_port_) {
    change = topology::tls_port_is(self_.number, tls_port_);
  } else if (topology::slots_ports_of(context_.map, *self) != slots_ports_) {
    change = topology::announce_slots_ports(self_.number, slots_ports_);
  } else if (topology::sentinel_port_of(context_.map, *self) != sentinel_port_) {
    change = topology::announce_sentinel_port(self_.number, sentinel_port_);
  } else if (host_ && topology::host_identity_of(context_.map, *self) != host_) {
    change = topology::announce_host_identity(self_.number, *host_);
  } else if (topology::is_unsplit(context_.map) &&
             topology::has_slots_mode(context_.map, self_.number) != has_slots_mode_) {
    change = topology::announce_slots_mode(self_.number, has_slots_mode_);
  }
  if (!change) return;
  is_announcing_ = true;
  propose_(*change, [this](const ProposalResult& result) {
    is_announcing_ = false;
    if (context_.phase == Phase::member) announce_token();
    if (result.kind == ProposalResult::Kind::refused) {
      retry_due_us_ = context_.now_us() + context_.options.join_refused_us;
      context_.log.topic(
          LogTopic::raft,
          "cannot publish this node's addresses and version in the cluster map, will retry: {}",
          result.message);
    }
  });
}

// A member that listens on every interface may not know that it has moved, and it cannot tell a
// leader that has moved too. So any node that has found it proposes its new address.
void Announcer::correct_addresses() {
  if (is_correcting_ || !peers_.knows_moved()) return;
  for (const Member& member : context_.map.members) {
    const HostPort place = peers_.address_of(member);
    topology::Addresses found = member.addresses;
    found.host = place.host;
    found.cluster_port = place.port;
    // A member that is not connected may have moved again and told other nodes.
    const bool is_there = links_.is_up(member.number, bus::LinkKind::control);
    if (!is_there || found == member.addresses) continue;
    const bus::NodeFacts* facts = links_.facts(*links_.find(member.number));
    if (facts->client_address.port != 0) found.client_port = facts->client_address.port;
    is_correcting_ = true;
    return propose_(topology::UpdateAddresses{.member = {.number = member.number,
                                                         .boot = member.boot,
                                                         .version = context_.map.version},
                                              .addresses = std::move(found)},
                    [this](const ProposalResult& /*result*/) { is_correcting_ = false; });
  }
}

}  // namespace quoris::control
