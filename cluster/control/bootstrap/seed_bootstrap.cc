#include "cluster/control/bootstrap/seed_bootstrap.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "base/text.h"

namespace quoris::control {

namespace {

// One seed is not enough: it could not tell its first start from a restart with a lost disk, and
// every node might find itself behind a name such as localhost.
constexpr size_t kSeedsMin = 2;

// How long a call from an existing cluster blocks the bootstrap. Members call every 2 s or sooner.
constexpr uint64_t kCallerMemoryUs = 10'000'000;

}  // namespace

std::vector<std::string> SeedBootstrap::sorted_seeds() const {
  std::vector<std::string> addresses;
  addresses.reserve(self_.file.contacts.size());
  for (const HostPort& seed : self_.file.contacts) addresses.push_back(format_host_port(seed));
  std::ranges::sort(addresses);
  return addresses;
}

SeedAnswer SeedBootstrap::own_answer() const {
  if (!self_.file.cluster_id.empty()) return {.has_cluster = true};
  return {.seeds = join_strings(sorted_seeds(), " "),
          .promised_to = self_.file.promised_to,
          .caller = context_.now_us() < caller_expires_us_ ? caller_ : std::string()};
}

// --- asking --------------------------------------------------------------------------------------

std::optional<HostPort> SeedBootstrap::run(bool has_listened) {
  QUORIS_ASSERT(is_active());
  std::vector<std::string> addresses = sorted_seeds();
  bool is_joining = false;
  for (const std::string& address : addresses) {
    Seed& seed = seeds_[address];
    if (seed.identity == self_.identity) seed.answer = own_answer();
    is_joining = is_joining || seed.has_refused || (seed.answer && seed.answer->has_cluster);
  }
  // JOIN and the bus log their own refusals.
  if (is_joining || !has_listened) {
    send_queries(false);
    return std::nullopt;
  }
  if (QUORIS_PLANTED("control: a seed that does not answer counts as empty")) {
    std::erase_if(addresses, [this](const std::string& each) { return !seeds_[each].answer; });
    if (addresses.empty()) return std::nullopt;
  }
  const std::string& first = addresses.front();
  std::string obstacle = find_list_problem(addresses);
  for (const std::string& address : addresses) {
    if (obstacle.empty()) obstacle = find_objection(address, first);
  }
  const bool is_proposing = obstacle.empty() && seeds_[first].identity == self_.identity;
  send_queries(is_proposing);
  if (!obstacle.empty()) {
    log_once(LogLevel::warning,
             "cannot join or bootstrap yet (this node keeps trying): " + obstacle);
  } else if (!is_proposing) {
    log_once(LogLevel::notice,
             fmt::format("none of the seeds belongs to a cluster yet; {} will bootstrap a new one",
                         first));
  }
  const auto has_promised = [this](const std::string& address) {
    const std::optional<SeedAnswer>& answer = seeds_[address].answer;
    return answer && answer->promised_to == self_.identity;
  };
  if (!is_proposing || !promise(self_.identity) || !std::ranges::all_of(addresses, has_promised)) {
    return std::nullopt;
  }
  return parse_host_port(first).value();
}

std::string SeedBootstrap::find_list_problem(const std::vector<std::string>& addresses) const {
  std::map<std::string_view, std::string_view> address_by_identity;
  std::vector<std::string_view> silent;
  for (const std::string& address : addresses) {
    const Seed& seed = seeds_.at(address);
    if (!seed.answer) silent.push_back(address);
    if (seed.identity.empty()) continue;
    const auto [other, is_new] = address_by_identity.emplace(seed.identity, address);
    if (is_new) continue;
    return fmt::format(
        "the seeds {} and {} are the same node, or have copies of one data directory. List each "
        "node once",
        other->second, address);
  }
  if (!silent.empty()) {
    return fmt::format(
        "no answer from {}. A new cluster is created only after every seed has answered that it is "
        "not in a cluster already. Start the missing nodes, or correct the seed list on all nodes",
        join_strings(silent, ", "));
  }
  if (addresses.size() >= kSeedsMin) return {};
  return "the seed list names only one node, which is not in a cluster yet and cannot create one "
         "alone. List at least two nodes in the `seed` setting of all nodes, or start the first "
         "node without that setting";
}

std::string SeedBootstrap::find_objection(const std::string& address,
                                          const std::string& first) const {
  const std::optional<SeedAnswer>& answer = seeds_.at(address).answer;
  QUORIS_ASSERT(answer.has_value());
  if (const std::string own = own_answer().seeds; answer->seeds != own) {
    return fmt::format(
        "the seed {} has the seed list {}, but this node has {}. Give all nodes the same list, "
        "including their own address",
        address, quote_for_display(answer->seeds), quote_for_display(own));
  }
  if (!answer->caller.empty()) {
    return fmt::format(
        "{} belongs to an existing cluster and is contacting the seed {}, so no new cluster was "
        "created. To join the existing cluster, add one of its running nodes to the `seed` "
        "setting. To create a new one, stop the existing cluster's nodes or set another "
        "cluster-name",
        quote_for_display(answer->caller), address);
  }
  if (answer->promised_to.empty() || answer->promised_to == seeds_.at(first).identity) return {};
  return fmt::format(
      "the node that the seed {} chose to create the cluster was replaced or lost its data, so it "
      "is unknown whether the cluster was created. If any node has joined that cluster, add it to "
      "the `seed` setting. If none has, restart all seeds with empty data directories",
      address);
}

void SeedBootstrap::send_queries(bool wants_promise) {
  for (const bus::LinkStatus& link : links_.links()) {
    const auto seed = seeds_.find(link.address);
    const bool is_open = link.began_here && link.state == bus::Connection::State::open;
    if (!is_open || seed == seeds_.end()) continue;
    static_cast<void>(channel_.send(link.peer, SeedQuery{.wants_promise = wants_promise}));
  }
}

void SeedBootstrap::on_answer(const bus::Sender& from, const SeedAnswer& answer) {
  const bus::NodeFacts* const facts = links_.facts(from.peer);
  for (auto& [address, seed] : seeds_) {
    if (facts != nullptr && seed.identity == facts->identity) seed.answer = answer;
  }
}

// --- events of the bus ---------------------------------------------------------------------------

void SeedBootstrap::on_admitted(const bus::PeerFacts& peer) {
  if (!is_active() || !peer.began_here) return;
  Seed& seed = seeds_[peer.address];
  seed = {.identity = peer.node.identity};
  // The handshake is enough for this answer.
  if (!peer.cluster_id.empty()) seed.answer = SeedAnswer{.has_cluster = true};
}

void SeedBootstrap::on_refused(const bus::RefusalReport& report) {
  if (!is_active()) return;
  if (report.began_here) {
    const bool is_self = report.notice.reason == bus::Refusal::itself;
    seeds_[report.address] = {.identity = is_self ? self_.identity : "", .has_refused = !is_self};
  } else if (report.proven && report.notice.reason == bus::Refusal::other_identity) {
    caller_ = fmt::format("{} at {}", report.node.name, host_of(report.address));
    caller_expires_us_ = context_.now_us() + kCallerMemoryUs;
  }
}

void SeedBootstrap::on_link_down(bus::PeerId peer) {
  const bus::NodeFacts* const facts = links_.facts(peer);
  for (auto& [address, seed] : seeds_) {
    if (facts != nullptr && seed.identity == facts->identity) seed.answer.reset();
  }
}

// --- answering -----------------------------------------------------------------------------------

void SeedBootstrap::on_query(const bus::Sender& from, const SeedQuery& query) {
  const bus::NodeFacts* const facts = links_.facts(from.peer);
  if (facts == nullptr) return;
  if (query.wants_promise && self_.file.cluster_id.empty()) {
    static_cast<void>(promise(facts->identity));
  }
  static_cast<void>(channel_.send(from.peer, own_answer()));
}

// Returns true if this node's promise to `identity` is on disk.
bool SeedBootstrap::promise(const std::string& identity) {
  std::string& promised_to = self_.file.promised_to;
  if (!promised_to.empty()) return promised_to == identity;
  promised_to = identity;
  if (QUORIS_PLANTED("control: a seed does not store its promise")) return true;
  const Status saved = self_.save(context_.env.disk);
  if (saved) return true;
  promised_to.clear();
  log_once(LogLevel::warning,
           "cannot bootstrap a new cluster, because this node cannot save its vote in the data "
           "directory: " +
               saved.error().message + ". Check the disk and its free space");
  return false;
}

void SeedBootstrap::log_once(LogLevel level, const std::string& line) {
  if (logged_.may_log(line, context_.env.clock.monotonic_ns())) {
    context_.log.write(level, "cluster: {}", line);
  }
}

}  // namespace quoris::control
