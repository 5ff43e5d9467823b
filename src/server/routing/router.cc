#include "server/routing/router.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/units.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/tls_ports.h"
#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/client_address.h"
#include "server/routing/remote_request.h"
#include "server/routing/shared_data.h"
#include "server/routing/sort_patterns.h"
#include "server/routing/tracing/tracer.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

constexpr std::string_view kReplicaMissing =
    "-UNAVAILABLE nothing was done: ALL needs every copy of these keys, and one is missing\r\n";

// The error names the command that kills what blocks the other node.
std::string_view busy_reply(const member::BusyNodes& busy) {
  static const std::string script_reply = '-' + std::string(errors::kBusy) + "\r\n";
  static const std::string function_reply = '-' + std::string(errors::kBusyFunction) + "\r\n";
  const bool is_function = std::ranges::any_of(busy.scripts(), [](const auto& one) {
    return one.script.is_past_threshold && one.script.is_function;
  });
  return is_function ? function_reply : script_reply;
}

AskedAt asked_at(const Consistency& levels, bool is_write) {
  return {.level = is_write ? levels.write : levels.read, .is_write = is_write};
}

// It always has one key, at the same place.
bool has_one_key(const command::Command& command) {
  return command.first_key != 0 && command.first_key == command.last_key &&
         !command.has(command::movablekeys);
}

// Whose rules count while the command runs; null: nobody's.
const access::User* user_of(const Session& session, const command::Command& command) {
  return needs_rules(command) ? session.bound_by : nullptr;
}

// Writes at ANY that this node can't take itself are on a majority before their answer: at no time
// is one lost.
Level write_level(const Consistency& levels) {
  return levels.write == Level::any ? Level::quorum : levels.write;
}

member::Command request_of(SessionId session, const Consistency& levels, PartitionIndex partition,
                           bool is_read, std::string content) {
  return {.connection = raw(session),
          .partition = partition,
          .read = levels.read,
          .write = write_level(levels),
          .is_read = is_read,
          .content = std::move(content)};
}

}  // namespace

uint32_t Router::partitions() const {
  return static_cast<uint32_t>(cluster_.map().partitions.size());
}

bool Router::serves_slots() const {
  return runtime_.values().cluster_client_mode == ClusterClientMode::slots;
}

bool Router::serves_slots(const Session& session) const {
  return serves_slots() && !session.is_asking;
}

std::vector<PartitionIndex> Router::asked_partitions(const Session& session) const {
  std::vector<PartitionIndex> asked;
  const std::vector<topology::Partition>& partitions = cluster_.map().partitions;
  const auto count = static_cast<uint16_t>(partitions.size());
  for (uint16_t i = 0; i < count; ++i) {
    const bool is_own = partitions[i].primary.node == cluster_.number();
    if (is_own || !serves_slots(session)) asked.push_back(PartitionIndex{i});
  }
  return asked;
}

bool Router::has_moved(const Session& session, PartitionIndex partition, Slot slot,
                       resp::ReplyWriter& reply) const {
  const topology::ClusterMap& map = cluster_.map();
  const NodeNumber primary = map.partitions[raw(partition)].primary.node;
  const topology::Member* const member = map.find(primary);
  if (!serves_slots(session) || primary == cluster_.number() || member == nullptr) return false;
  const uint16_t port = topology::client_port(map, *member, session.stream().is_encrypted());
  reply.error(errors::moved(raw(slot), client_address(*member, port)));
  return true;
}

Routed Router::route(Session& session, const command::Command& command,
                     std::span<const std::string_view> arguments, PlannedKey key,
                     resp::ReplyWriter& reply) {
  using command::Routing;
  const command::CommandSpec& spec = *command.spec;
  if (spec.has(command::runs_queue)) {
    if (exec_.tracking().is_on() && session.in_multi()) [[unlikely]] {
      session.transaction()->for_each(
          [&](const command::Command& queued, auto words) { note_sent(session, queued, words); });
    }
    return transactions_.execute(session, reply) ? Routed::away : Routed::here;
  }
  if (spec.has(command::watches) && !session.in_multi()) {
    // What it promises is the primary's to keep, whatever reads may do here.
    if (refuse_if_cut_off(session, true, reply)) return Routed::away;
    transactions_.watch(session, arguments.subspan(1));
    return Routed::away;
  }
  if (spec.handler == nullptr) return Routed::here;
  if (spec.routing == Routing::node_local || spec.routing == Routing::refused) return Routed::here;
  const bool is_debugged = Scripts::is_debugged(session, command);
  if (!serves_slots(session) && !is_debugged &&
      hinted_handoff_.run(session, command, arguments, reply)) {
    count(asked_at(session.consistency, command.may_change_data()), member::Outcome::done,
          since(exec_.dispatcher().clock_ns()));
    if (exec_.tracking().is_on()) [[unlikely]]
      exec_.tracking().note_unfollowed(session, command, arguments);
    return Routed::away;
  }
  if (refuse_if_cut_off(session, command.may_change_data(), reply)) return Routed::away;
  const bool may_lie_apart = !serves_slots(session) || !command::takes_keys(command);
  if (spec.routing == Routing::scattered && partitions() > 1 && may_lie_apart) {
    scatter_.run(session, command, arguments, reply);
    return note_sent(session, command, arguments);
  }
  // One key that was looked at already, for a client that doesn't mind where it lies.
  const bool is_planned = has_one_key(command) &&
                          command.first_key == static_cast<int>(key.argument) &&
                          !serves_slots(session);
  const std::optional<PartitionIndex> partition =
      is_planned ? PartitionIndex{raw(key.db)} : partition_of(session, command, arguments, reply);
  if (!partition) return Routed::away;
  if (spec.has(command::blocking)) {
    waits_.ask(session, *partition, command, arguments);
  } else if (const auto run = begin_run(session, *partition, !command.may_change_data())) {
    run_here(session, *partition, *run, command, arguments, key, reply);
    return Routed::away;
  } else if (is_debugged) {
    Debugging::refuse(session, reply, no_debug(session, *partition));
    return Routed::away;
  } else {
    send(session, *partition, command, arguments);
  }
  return note_sent(session, command, arguments);
}

Routed Router::note_sent(Session& session, const command::Command& command,
                         std::span<const std::string_view> arguments) {
  if (exec_.tracking().is_on()) [[unlikely]]
    exec_.tracking().note_sent(session, command, arguments);
  return Routed::away;
}

std::optional<PartitionIndex> Router::partition_of(const Session& session,
                                                   const command::Command& command,
                                                   std::span<const std::string_view> arguments,
                                                   resp::ReplyWriter& reply) const {
  const uint32_t count = partitions();
  const auto partition_here = [&](Slot slot) -> std::optional<PartitionIndex> {
    const PartitionIndex partition = topology::partition_of(slot, count);
    if (has_moved(session, partition, slot, reply)) return std::nullopt;
    return partition;
  };
  if (has_one_key(command)) {
    return partition_here(topology::slot_of(arguments[static_cast<size_t>(command.first_key)]));
  }
  if (count == 1) return partition_here(Slot{0});
  const auto keys = command::find_keys(command, arguments);
  // A number of keys that is none, or the like: the command itself says what is wrong, anywhere.
  if (!keys || keys->empty()) return PartitionIndex{0};
  const Slot slot = topology::slot_of(arguments[keys->front().position]);
  for (const command::FoundKey& key : *keys) {
    if (topology::slot_of(arguments[key.position]) == slot) continue;
    reply.error(errors::kCrossSlot);
    return std::nullopt;
  }
  if (!patterns_stay_in(slot, command, arguments)) {
    reply.error(errors::kPatternElsewhere);
    return std::nullopt;
  }
  return partition_here(slot);
}

bool Router::lies_apart(const command::Command& command,
                        std::span<const std::string_view> arguments) const {
  if (command.spec->handler == nullptr || has_one_key(command) || partitions() == 1) return false;
  const auto keys = command::find_keys(command, arguments);
  return keys && std::ranges::any_of(*keys, [&](const command::FoundKey& key) {
           return topology::slot_of(arguments[key.position]) !=
                  topology::slot_of(arguments[keys->front().position]);
         });
}

void Router::debug_object(Session& session, std::string_view key) {
  RemoteRequestWriter request(RemoteRequestKind::debug_object, session);
  request.word(key);
  const SlotId slot = connections_.replies().open_slot(session);
  ask(session, topology::partition_of(topology::slot_of(key), partitions()), true, request.take(),
      [this, slot](member::Outcome /*outcome*/, std::string&& reply) {
        connections_.replies().fill(slot, std::string_view(reply));
      });
}

void Router::send(Session& session, PartitionIndex partition, const command::Command& command,
                  std::span<const std::string_view> arguments) {
  const SlotId slot = connections_.replies().open_slot(session);
  ask(session, partition, command, arguments,
      [this, slot](member::Outcome /*outcome*/, std::string&& reply) {
        connections_.replies().fill(slot, std::string_view(reply));
      });
}

void Router::ask(const Session& session, PartitionIndex partition, const command::Command& command,
                 std::span<const std::string_view> arguments, Ended ended) {
  member::Command request =
      request_of(session.id(), session.consistency, partition, !command.may_change_data(),
                 content_of(session, command, arguments));
  // Copies don't tell what changes.
  const bool is_kept = session.tracking() != nullptr && session.tracking()->keeps_reads();
  if (!is_kept) name_keys(session, request, command, arguments);
  submit(std::move(request), asked_at(session.consistency, command.may_change_data()),
         std::move(ended));
}

void Router::name_keys(const Session& session, member::Command& request,
                       const command::Command& command,
                       std::span<const std::string_view> arguments) const {
  if (!command.has(command::readonly) || !command.has(command::fast)) return;
  if (serves_slots(session)) return;
  const member::Requests& requests = replication_.requests();
  if (has_one_key(command)) {
    const std::string_view key = arguments[static_cast<size_t>(command.first_key)];
    if (!requests.has_hint(key)) request.key = std::string(key);
    return;
  }
  const auto keys = command::find_keys(command, arguments);
  if (!keys || keys->empty()) return;
  const auto has_hint = [&](const command::FoundKey& key) {
    return requests.has_hint(arguments[key.position]);
  };
  if (std::ranges::any_of(*keys, has_hint)) return;
  if (keys->size() == 1) {
    request.key = std::string(arguments[keys->front().position]);
  } else {
    request.has_keys = true;
  }
}

std::optional<member::LocalRun> Router::begin_run(const Session& session, PartitionIndex partition,
                                                  bool is_read) {
  // Within another command's batch (CONSISTENCY ALL SET k v) nobody could tell what it changed.
  if (storage_.outbox().is_open()) return std::nullopt;
  if (session.is_source) return std::nullopt;  // submit() stamps its requests
  return replication_.requests().begin_run(partition, raw(session.id()), session.consistency.read,
                                           write_level(session.consistency), is_read);
}

std::string Router::no_debug(const Session& session, PartitionIndex partition) const {
  const topology::ClusterMap& map = cluster_.map();
  const NodeNumber primary = map.partitions[raw(partition)].primary.node;
  const topology::Member* const member = map.find(primary);
  if (primary == cluster_.number() || member == nullptr) return std::string(errors::kNoDebugNow);
  const uint16_t port = topology::client_port(map, *member, session.stream().is_encrypted());
  return errors::debug_elsewhere(client_address(*member, port));
}

void Router::run_here(Session& session, PartitionIndex partition, const member::LocalRun& run,
                      const command::Command& command, std::span<const std::string_view> arguments,
                      PlannedKey key, resp::ReplyWriter& reply) {
  LocalCaller caller(session, DbIndex{raw(partition)});
  // What most likely leaves at once is written to its place.
  ByteChain apart;
  const bool is_apart = !command.has(command::readonly) ||
                        session.consistency.read == Level::quorum ||
                        session.consistency.read == Level::all;
  const size_t begin = reply.out().size();
  const uint64_t began_ns = exec_.dispatcher().clock_ns();
  resp::ReplyWriter writer(is_apart ? apart : reply.out(), session.protocol);
  exec_.dispatcher().run_for(caller, command, arguments, writer, key);
  const AskedAt asked = asked_at(session.consistency, command.may_change_data());
  const uint64_t ended_ns = exec_.dispatcher().clock_ns();
  member::Requests& requests = replication_.requests();
  if (requests.is_settled(partition, run, ended_ns / kNsPerUs)) {
    count(asked, member::Outcome::done, ended_ns - began_ns);
    if (is_apart) reply.out().splice(std::move(apart));
    return;
  }
  if (!is_apart) apart = reply.out().take_behind(begin);
  const SlotId slot = connections_.replies().open_slot(session);
  connections_.replies().put(slot, std::move(apart));
  // A script that has blocked this node would block the next primary too.
  const auto threshold_ms = static_cast<uint64_t>(runtime_.values().busy_reply_threshold_ms);
  const bool has_blocked = threshold_ms > 0 && (ended_ns - began_ns) / kNsPerMs >= threshold_ms;
  const bool may_retry = !has_blocked && !Scripts::is_debugged(caller, command);
  auto ended = [this, slot, asked, began_ns](member::Outcome outcome, std::string&& new_reply) {
    count(asked, outcome, since(began_ns));
    if (outcome != member::Outcome::done) new_reply = error_of(outcome);
    if (!new_reply.empty()) connections_.replies().retract(slot);
    connections_.replies().fill(slot, std::string_view(new_reply));
  };
  requests.settle_later(request_of(session.id(), session.consistency, partition, run.is_read,
                                   may_retry ? content_of(session, command, arguments) : ""),
                        run, std::move(ended));
}

std::string Router::content_of(const Session& session, const command::Command& command,
                               std::span<const std::string_view> arguments) const {
  RemoteRequestWriter content(RemoteRequestKind::command, session, user_of(session, command));
  std::vector<std::string_view> scratch;
  content.words(exec_.scripts().for_others(command, arguments, scratch));
  return content.take();
}

std::string_view Router::error_of(member::Outcome outcome) const {
  if (outcome == member::Outcome::uncertain) return errors::kUncertain;
  if (outcome == member::Outcome::busy) return busy_reply(cluster_.busy());
  if (serves_slots()) return errors::kClusterDown;
  if (outcome == member::Outcome::unavailable) return kReplicaMissing;
  return replication_.is_cut_off() ? errors::kCutOffReply : errors::kNoPrimary;
}

void Router::ask(const Session& session, PartitionIndex partition, bool is_read,
                 std::string content, Ended ended) {
  submit(request_of(session.id(), session.consistency, partition, is_read, std::move(content)),
         asked_at(session.consistency, !is_read), std::move(ended));
}

void Router::ask_mixed(const Session& session, PartitionIndex partition, std::string content,
                       Ended ended) {
  member::Command request =
      request_of(session.id(), session.consistency, partition, false, std::move(content));
  request.write = stricter(request.read, request.write);
  submit(std::move(request), asked_at(session.consistency, true), std::move(ended));
}

void Router::probe(const Session& session, PartitionIndex partition, Level level,
                   std::string content, Ended ended) {
  submit({.connection = raw(session.id()),
          .partition = partition,
          .read = level,
          .write = level,
          .is_read = true,
          .content = std::move(content),
          .is_probe = true},
         std::nullopt, std::move(ended));
}

void Router::read(const Session& session, PartitionIndex partition, Level level,
                  std::string content, Ended ended) {
  const Consistency levels{.read = level, .write = session.consistency.write};
  submit(request_of(session.id(), levels, partition, true, std::move(content)),
         asked_at(levels, false), std::move(ended));
}

void Router::look(const Session& session, PartitionIndex partition, std::string content,
                  Ended ended) {
  submit({.connection = ~raw(session.id()),  // no session has that number
          .partition = partition,
          .read = Level::one,
          .write = Level::one,
          .is_read = true,
          .content = std::move(content)},
         std::nullopt, std::move(ended));
}

void Router::submit(member::Command command, std::optional<AskedAt> counted, Ended ended) {
  if (LinkStamper* const link = runtime_.upstream().link) [[unlikely]]
    ended = link->stamp(command, std::move(ended));
  if (shared_.tracer().is_between()) [[unlikely]]
    ended = shared_.tracer().sent(command, std::move(ended));
  const uint64_t began_ns = runtime_.env().clock.monotonic_ns();
  auto answer = [this, counted, began_ns, ended = std::move(ended)](member::Outcome outcome,
                                                                    std::string&& reply) {
    if (counted) count(*counted, outcome, since(began_ns));
    if (outcome != member::Outcome::done) reply = error_of(outcome);
    ended(outcome, std::move(reply));
  };
  replication_.requests().submit(std::move(command), std::move(answer));
}

uint64_t Router::since(uint64_t began_ns) const {
  return runtime_.env().clock.monotonic_ns() - began_ns;
}

void Router::count(const AskedAt& asked, member::Outcome outcome, uint64_t took_ns) {
  LevelCounts::Ends& ends = runtime_.stats().levels.at(asked);
  switch (outcome) {
    case member::Outcome::done:
      ++ends.answered;
      if (runtime_.values().latency_tracking) ends.note_latency(took_ns);
      break;
    case member::Outcome::uncertain:
    case member::Outcome::unknown:
      ++ends.uncertain;
      break;
    case member::Outcome::refused:
    case member::Outcome::unavailable:
    case member::Outcome::busy:
    case member::Outcome::overtaken:
      ++ends.refused;
      break;
  }
}

// Writes at ONE as well: what a primary takes here is lost when another one has taken over.
bool Router::refuse_if_cut_off(const Session& session, bool is_write, resp::ReplyWriter& reply) {
  if (!replication_.is_cut_off()) [[likely]]
    return false;
  if (!is_write && session.consistency.read < Level::quorum) return false;
  count(asked_at(session.consistency, is_write), member::Outcome::refused, 0);
  reply.error(cut_off_error(session));
  return true;
}

std::string_view Router::cut_off_error(const Session& session) const {
  return serves_slots(session) ? errors::kClusterCutOff : errors::kCutOff;
}

}  // namespace quoris::server
