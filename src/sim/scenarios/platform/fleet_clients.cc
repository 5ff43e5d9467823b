#include "sim/scenarios/platform/fleet_clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "base/units.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

// A standby that is further behind is not green.
constexpr uint64_t kArrivalMaxUs = 10 * kUsPerSecond;

std::string probe_error(std::string_view request, const Reply& reply) {
  if (reply.is_ok()) return {};
  return fmt::format("a {} through node {} fails with '{}'", request, reply.node + 1,
                     reply.value.text);
}

}  // namespace

FleetClients::FleetClients(World& world, Fleet& fleet, Losses& losses, Report complain,
                           FleetClients* source)
    : world_(world),
      fleet_(fleet),
      losses_(losses),
      complain_(std::move(complain)),
      source_(source),
      rng_(world.rng_for("clients of the fleet")),
      lives_(world.nodes()) {
  std::set<PartitionIndex> covered;
  for (size_t i = 0; covered.size() < world.options().partitions; ++i) {
    const std::string key = fmt::format("fleet:{}", i);
    if (covered.insert(final_partition_of(world, key)).second) keys_.push_back(key);
  }
  if (source != nullptr) keys_ = source->keys_;
  for (size_t i = 0; i < world.nodes(); ++i) clients_.emplace_back(world).pin(i);
}

// A connection to an earlier process may be half open.
ScriptedClient& FleetClients::client_of(const Machine& machine) {
  const size_t index = machine.index();
  if (std::exchange(lives_[index], machine.lives()) != machine.lives()) clients_[index].reconnect();
  return clients_[index];
}

void FleetClients::start() {
  constexpr uint64_t kPauseMaxUs = 200'000;
  Machine& machine = *fleet_.members()[rng_.below(fleet_.members().size())];
  if (probe_readiness(machine).empty()) {
    push(machine, rng_.below(keys_.size()), [](const Replies& /*replies*/) {});
  }
  world_.queue().schedule(rng_.below(kPauseMaxUs), [this] { start(); });
}

void FleetClients::fill_cache() {
  constexpr size_t kValueBytesMax = 32'000;
  Machine& machine = *fleet_.members()[rng_.below(fleet_.members().size())];
  if (probe_readiness(machine).empty()) {
    const std::string key = fmt::format("cache:{}", world_.now_us());
    client_of(machine).send({{"SETEX", key, "86400", std::string(rng_.below(kValueBytesMax), 'c')}},
                            [](const Replies& /*replies*/) {});
  }
  world_.queue().schedule(kUsPerSecond / 5, [this] { fill_cache(); });
}

void FleetClients::probe(Access access, const Report& done) {
  if (access == Access::write && source_ != nullptr) {
    return source_->probe(access, [this, done](const std::string& error) {
      if (!error.empty()) return done("at the source, " + error);
      ask_all(
          [this](const Machine& machine, size_t list, const Report& report) {
            await_arrival(machine, list, world_.now_us() + 1, report);
          },
          done);
    });
  }
  const bool reads = access == Access::read;
  ask_all(
      [this, reads](const Machine& machine, size_t list, const Report& report) {
        const ScriptedClient::Done judge = [reads, report](const Replies& replies) {
          report(probe_error(reads ? "read" : "write", replies[0]));
        };
        reads ? read(machine, list, judge) : push(machine, list, judge);
      },
      done);
}

void FleetClients::set_query(Words query, Judge judge) {
  query_ = std::move(query);
  judge_ = std::move(judge);
}

void FleetClients::probe_search(const Report& done) {
  const FleetClients& owner = source_ != nullptr ? *source_ : *this;
  if (owner.query_.empty()) return done({});
  ask_all(
      [this, &owner](const Machine& machine, size_t list, const Report& report) {
        if (list > 0) return report({});  // one query covers all partitions
        client_of(machine).send({owner.query_}, [&owner, report](const Replies& replies) {
          report(owner.judge_(replies[0]));
        });
      },
      done);
}

void FleetClients::ask_all(const Request& request, const Report& done) {
  struct Progress {
    size_t open = 0;
    std::string error;
  };

  if (fleet_.running().empty()) return done("no member runs");
  const auto progress = std::make_shared<Progress>();  // shared by the callbacks of all requests
  const Report count = [progress, done](const std::string& error) {
    if (!error.empty()) progress->error = error;
    if (--progress->open == 0) done(progress->error);
  };
  for (const Machine* machine : fleet_.running()) {
    for (size_t list = 0; list < keys_.size(); ++list) {
      ++progress->open;
      request(*machine, list, count);
    }
  }
}

void FleetClients::push(const Machine& machine, size_t list, const ScriptedClient::Done& done) {
  const size_t value = pushes_.size();
  pushes_.push_back({.list = list});
  client_of(machine).send({{"RPUSH", keys_[list], std::to_string(value)}},
                          [this, value, done](const Replies& replies) {
                            pushes_[value].outcome = replies[0].outcome;
                            pushes_[value].ended_us = replies[0].ended_us;
                            done(replies);
                          });
}

void FleetClients::read(const Machine& machine, size_t list, const ScriptedClient::Done& done) {
  client_of(machine).send(
      {{"LRANGE", keys_[list], "0", "-1"}}, [this, list, done](const Replies& replies) {
        const Reply& reply = replies[0];
        const std::string fault = source_ != nullptr ? source_->fault_in(list, reply, 0)
                                                     : fault_in(list, reply, reply.sent_us);
        if (reply.is_ok() && !fault.empty()) complain_(fault);
        done(replies);
      });
}

void FleetClients::await_arrival(const Machine& machine, size_t list, uint64_t due_us,
                                 const Report& done) {
  read(machine, list, [this, &machine, list, due_us, done](const Replies& replies) {
    if (!replies[0].is_ok()) return done(probe_error("read", replies[0]));
    const std::string fault = source_->fault_in(list, replies[0], due_us);
    if (fault.empty() || world_.now_us() > due_us + kArrivalMaxUs) return done(fault);
    world_.queue().schedule(kUsPerSecond / 2, [this, &machine, list, due_us, done] {
      await_arrival(machine, list, due_us, done);
    });
  });
}

std::string FleetClients::fault_in(size_t list, const Reply& reply, uint64_t due_us) const {
  std::multiset<std::string> present;
  for (const resp::Value& item : reply.value.items) present.insert(item.text);
  for (size_t value = 0; value < pushes_.size(); ++value) {
    const Push& pushed = pushes_[value];
    if (pushed.list != list) continue;
    const size_t count = present.count(std::to_string(value));
    const bool is_due = pushed.outcome == Outcome::ok && pushed.ended_us < due_us;
    if (count == 0 ? !is_due : count == 1 && pushed.outcome != Outcome::refused) continue;
    // The platform alone must lose nothing. Random power cuts may.
    if (count == 0 && fleet_.has_risked_logs() && losses_.excuses(keys_[list], pushed.ended_us))
      continue;
    return fmt::format("node {} has value {} of {} {} times; its push ended at {} us: {}",
                       reply.node + 1, value, keys_[list], count, pushed.ended_us,
                       name_of(pushed.outcome));
  }
  return {};
}

size_t FleetClients::acknowledged() const {
  return static_cast<size_t>(std::ranges::count(pushes_, Outcome::ok, &Push::outcome));
}

}  // namespace quoris::sim
