#include "tests/cluster/data/data_world.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "sim/check/linearizability.h"
#include "tests/cluster/data/data_machine.h"
#include "tests/cluster/data/given_up.h"

namespace quoris::data::testing {

namespace {

// Returns all keys that clients use in a partition. They are read after every turn.
const std::vector<std::string>& key_names(uint16_t partition) {
  static const auto names = [] {
    std::vector<std::vector<std::string>> all(kPartitions);
    for (uint16_t i = 0; i < kPartitions; ++i) {
      for (size_t k = 0; k < kKeys; ++k) all[i].push_back(key_name(i, k));
      for (size_t k = 0; k < kKeys; ++k) all[i].push_back(hinted_key_name(i, k));
    }
    return all;
  }();
  return names[partition];
}

}  // namespace

// --- the world ----------------------------------------------------------------------------------

DataWorld::DataWorld(const WorldOptions& options) : options_(options), rng_(options.seed) {
  cut_.assign(options.nodes, std::vector<bool>(options.nodes));
  map_.version = LogIndex{1};
  map_.id = "test";
  for (size_t i = 0; i < options.nodes; ++i) {
    topology::Member member;
    member.number = static_cast<NodeNumber>(i + 1);
    member.boot = BootNumber{1};
    member.state = topology::MemberState::up;
    map_.members.push_back(member);
    machines_.push_back(std::make_unique<Machine>(*this, i));
  }
  topology::Partition entry;
  entry.epoch = Epoch{1};
  entry.primary = {.node = NodeNumber{1}, .boot = BootNumber{1}};
  for (size_t i = 0; i < options.replicas; ++i) {
    entry.replicas.push_back(static_cast<NodeNumber>(i + 1));
  }
  map_.partitions.assign(kPartitions, entry);
  for (size_t i = 0; i < options.nodes; ++i) start(i);
  for (size_t i = 0; i < 4; ++i) {
    clients_.push_back(std::make_unique<Client>());
    at(draw(1'000, 100'000), [this, i] { ask(i); });
  }
}

DataWorld::~DataWorld() = default;

void DataWorld::at(uint64_t delay_us, std::function<void()> event) {
  ++order_;
  events_.emplace(now_us_ + delay_us, std::move(event));
}

void DataWorld::run_until(uint64_t time_us) {
  while (!events_.empty() && events_.begin()->first <= time_us && complaint_.empty()) {
    const auto next = events_.begin();
    now_us_ = std::max(now_us_, next->first);
    const std::function<void()> event = std::move(next->second);
    events_.erase(next);
    event();
  }
  now_us_ = std::max(now_us_, time_us);
}

void DataWorld::say(const std::string& line) {
  if (options_.trace) std::printf("%9.3f %s\n", static_cast<double>(now_us_) / 1000, line.c_str());
}

void DataWorld::complain(const std::string& what) {
  if (complaint_.empty()) complaint_ = what;
  say("*** " + what);
}

// --- the leader ---------------------------------------------------------------------------------

void DataWorld::commit(const std::function<void(topology::ClusterMap&)>& change,
                       const std::string& what) {
  map_.version = static_cast<LogIndex>(raw(map_.version) + 1);
  change(map_);
  say(fmt::format("MAP {}: {}", raw(map_.version), what));
  for (size_t i = 0; i < machines_.size(); ++i) spread_map(i, false);
}

void DataWorld::spread_map(size_t node, bool at_once) {
  const topology::ClusterMap map = map_;
  at(at_once ? 0 : draw(100, chance(30) && !is_healed_ ? 200'000 : 5'000), [this, node, map] {
    Machine& machine = *machines_[node];
    if (machine.life == nullptr || machine.paused_until > now_us_) return;
    if (map.version <= machine.applied || machine.deaf_until > now_us_) return;
    machine.applied = map.version;
    machine.life->replicator->on_map(map);
    turn(node);
  });
}

void DataWorld::give_primary(topology::ClusterMap& map, topology::Partition& entry,
                             bool is_forced) {
  const auto is_up = [&map](NodeNumber node) {
    const topology::Member* member = map.find(node);
    return member != nullptr && member->state == topology::MemberState::up;
  };
  std::vector<NodeNumber> fit;
  std::ranges::copy_if(entry.replicas, std::back_inserter(fit), is_up);
  const bool is_well = !is_forced && is_up(entry.primary.node) &&
                       topology::contains(entry.replicas, entry.primary.node) &&
                       map.find(entry.primary.node)->boot == entry.primary.boot;
  if (is_well || fit.empty()) return;
  const NodeNumber node = fit[rng_.next() % fit.size()];
  entry.primary = {node, map.find(node)->boot};
  entry.epoch = static_cast<Epoch>(raw(entry.epoch) + 1);
  say(fmt::format("  partition {}: epoch {}, primary {}.{}", &entry - map.partitions.data(),
                  raw(entry.epoch), raw(node) - 1, raw(entry.primary.boot)));
}

void DataWorld::lead() {
  if (is_over_) return;
  for (size_t i = 0; i < machines_.size(); ++i) {
    Machine& machine = *machines_[i];
    const bool answers =
        machine.life != nullptr && std::max(machine.paused_until, machine.deaf_until) <= now_us_;
    const topology::Member& member = *map_.find(machine.number);
    if (answers && (is_healed_ || chance(970))) machine.heard_us = now_us_;
    const bool is_silent = now_us_ > machine.heard_us + 150'000;
    if (answers && member.boot != machine.boot) {
      commit(
          [&](topology::ClusterMap& map) {
            topology::Member& known = *map.find(machine.number);
            known.boot = machine.boot;
            known.state = topology::MemberState::up;
            for (topology::Partition& entry : map.partitions) give_primary(map, entry, false);
          },
          fmt::format("node {} lives for the {}. time", i, raw(machine.boot)));
    } else if (is_silent && member.state == topology::MemberState::up &&
               now_us_ > machine.granted_until_us) {
      commit(
          [&](topology::ClusterMap& map) {
            map.find(machine.number)->state = topology::MemberState::down;
            for (topology::Partition& entry : map.partitions) give_primary(map, entry, false);
          },
          fmt::format("node {} is down", i));
    } else if (answers && member.state == topology::MemberState::down) {
      commit(
          [&](topology::ClusterMap& map) {
            map.find(machine.number)->state = topology::MemberState::up;
            for (topology::Partition& entry : map.partitions) give_primary(map, entry, false);
          },
          fmt::format("node {} is up", i));
    }
    if (!answers || is_silent || map_.find(machine.number)->state != topology::MemberState::up ||
        map_.find(machine.number)->boot != machine.boot) {
      continue;
    }
    // A lease: the holder counts from the question, the leader from its answer.
    const uint64_t asked_us = now_us_;
    machine.granted_until_us = now_us_ + kLeaseUs + 2'000;
    at(draw(50, 2'000), [this, i, asked_us, map = map_.version, boot = machine.boot] {
      Machine& holder = *machines_[i];
      if (holder.life == nullptr || holder.boot != boot || holder.paused_until > now_us_) return;
      holder.lease_until_us = asked_us + kLeaseUs;
      holder.lease_map = map;
      if (holder.applied < map) spread_map(i, true);
      at(1, [this, i, map, boot] {
        Machine& one = *machines_[i];
        if (one.life == nullptr || one.boot != boot || one.is_open || one.applied < map) return;
        one.is_open = true;
        one.life->replicator->open();
        turn(i);
      });
    });
  }
  if (options_.has_moves && !is_healed_ && chance(30)) begin_move();
  if (options_.faults > 0 && !is_healed_ && chance(5)) {
    commit(
        [this](topology::ClusterMap& map) {
          give_primary(map, map.partitions[rng_.next() % map.partitions.size()], true);
        },
        "a primary is replaced");
  }
  at(10'000, [this] { lead(); });
}

void DataWorld::begin_move() {
  topology::Partition& entry = map_.partitions[rng_.next() % map_.partitions.size()];
  std::vector<NodeNumber> wanted;
  if (entry.is_moving()) {
    if (!chance(100)) return;
    commit(
        [&](topology::ClusterMap& map) {
          entry.future.clear();
          give_primary(map, entry, true);
        },
        "a move is cancelled");
    return;
  }
  const size_t size = std::max<size_t>(entry.replicas.size(), 3);
  while (wanted.size() < size) {
    const auto node = static_cast<NodeNumber>(1 + rng_.next() % options_.nodes);
    if (!topology::contains(wanted, node)) wanted.push_back(node);
    std::ranges::sort(wanted);
  }
  if (wanted == entry.replicas) return;
  commit(
      [&](topology::ClusterMap& map) {
        entry.future = wanted;
        entry.epoch = static_cast<Epoch>(raw(entry.epoch) + 1);
        static_cast<void>(map);
      },
      fmt::format("partition {} moves", &entry - map_.partitions.data()));
}

void DataWorld::on_report(PartitionIndex partition, Epoch epoch) {
  at(draw(100, 5'000), [this, partition, epoch] {
    topology::Partition& entry = map_.partitions[raw(partition)];
    if (entry.epoch != epoch || !entry.is_moving()) return;
    commit(
        [&](topology::ClusterMap& map) {
          entry.replicas = std::exchange(entry.future, {});
          const Epoch before = entry.epoch;
          // The primary stays if it has a copy, as with a real leader. Under faults it may be any.
          give_primary(map, entry, options_.faults > 0);
          if (entry.epoch == before) entry.epoch = static_cast<Epoch>(raw(before) + 1);
        },
        fmt::format("partition {} has moved", raw(partition)));
  });
}

// --- machines -----------------------------------------------------------------------------------

void DataWorld::start(size_t node) {
  Machine& machine = *machines_[node];
  if (machine.life != nullptr || dead_ == node) return;
  machine.boot = static_cast<BootNumber>(raw(machine.boot) + 1);
  machine.life = std::make_unique<Machine::Life>(machine.number);
  Machine::Life& life = *machine.life;
  // As recovery does: what a walk brought counts as it stands, the rest is replayed.
  ReplicaStateScanner state_scanner(kPartitions);
  Tombstones tombstones(kPartitions, kSecret);
  for (const std::string& bytes : machine.log) {
    std::vector<store::Mutation> batch;
    if (!persistence::decode_batches(bytes, batch)) complain("the log is damaged");
    state_scanner.on_batch(batch);
    tombstones.on_batch(batch);
    for (const store::Mutation& mutation : batch) {
      if (!store::apply(life.store, mutation)) complain("the log can't be applied");
    }
  }
  life.store.versions().observe(machine.ceiling);
  machine.appended_ = machine.log.size();
  machine.synced_ = machine.log.size();
  machine.is_syncing = false;
  machine.is_open = false;
  machine.lease_until_us = 0;
  machine.applied = LogIndex{0};
  life.outbox.add_listener(machine);
  life.replicator = std::make_unique<Replicator>(
      Replicator::Parts{
          .now_us = [this] { return now_us_; },
          .now_ms = [&machine] { return machine.wall_ms(); },
          .lease_until_us =
              [&machine] {
                return machine.applied >= machine.lease_map ? machine.lease_until_us : 0;
              },
          .report_move = [this](PartitionIndex p, Epoch epoch) { on_report(p, epoch); },
          .log =
              [this, node](std::string_view line) {
                ++losses_;
                say(fmt::format("node {}: {}", node, line));
                // Nothing rots here.
                if (line.find("differs") != std::string_view::npos) complain(std::string(line));
              },
          .store = life.store,
          .outbox = life.outbox,
          .journal = machine,
          .network = machine,
          .executor = machine,
          .self = machine.number,
          .boot = machine.boot,
          .lease_us = kLeaseUs + 10'000,
          .backlog_bytes_max = options_.backlog_bytes,
          .waiting_bytes_max = options_.waiting_bytes,
          // Every other world has walks of many steps, and a turn between them.
          .resyncs = options_.seed % 2 == 0 ? ResyncSizes()
                                            : ResyncSizes{.keys_of_leaf = 1,
                                                          .leaves_at_once = 1,
                                                          .bytes_at_once = 1,
                                                          .lookups_per_turn = 1,
                                                          .fan_out_bits = 1,
                                                          .segment_height = 2},
          .anti_entropy_interval_us = 40'000,
          .partition_of = partition_of_name},
      kPartitions);
  life.replicator->hint_delivery().restore(std::move(tombstones), false);
  life.replicator->restore(state_scanner.replica_states(),
                           std::exchange(machine.is_truncated, false),
                           std::exchange(machine.has_forgotten, false));
  life.outbox.end_turn();
  say(fmt::format("START {}.{}", node, raw(machine.boot)));
  for (size_t other = 0; other < machines_.size(); ++other) {
    if (other != node && machines_[other]->life != nullptr) cut(node, other, cut_[node][other]);
  }
  const auto tick = [this, node, boot = machine.boot](const auto& self) -> void {
    Machine& one = *machines_[node];
    if (is_over_ || one.life == nullptr || one.boot != boot) return;
    if (one.paused_until <= now_us_) {
      one.life->replicator->tick();
      turn(node);
    }
    at(25'000, [self] { self(self); });
  };
  at(draw(0, 25'000), [tick] { tick(tick); });
  spread_map(node, chance(500));
  at(50'000, [this, node] { spread_map(node, true); });
}

void DataWorld::crash(size_t node, bool is_power_cut) {
  Machine& machine = *machines_[node];
  if (machine.life == nullptr) return;
  say(fmt::format("{} {}", is_power_cut ? "POWER CUT" : "KILL", node));
  machine.ceiling = std::max(machine.ceiling, machine.life->store.versions().last());
  machine.life.reset();
  machine.log.resize(machine.appended_);
  if (is_power_cut) {
    machine.log.resize(draw(machine.synced_, machine.appended_));
    machine.is_truncated = !options_.is_always;
  }
  if (options_.has_amnesia && chance(300)) {
    say(fmt::format("  {} forgets everything", node));
    machine.log.clear();
    machine.has_forgotten = true;
  }
  lose_hints(node, false);
  for (size_t i = 0; i < machines_.size(); ++i) {
    ++machine.links[i];
    ++machines_[i]->links[node];
    if (machines_[i]->life != nullptr) {
      machines_[i]->life->replicator->on_link(machine.number, false);
    }
  }
  for (size_t i = 0; i < history_.size(); ++i) {
    if (history_[i].outcome == sim::Outcome::pending && history_[i].node == node) {
      note_end(i, raw(machine.boot), Outcome::uncertain, {});
    }
  }
}

void DataWorld::turn(size_t node) {
  Machine& machine = *machines_[node];
  if (machine.life == nullptr || machine.paused_until > now_us_) return;
  for (int i = 0; i == 0 || (machine.life->replicator->wants_turn() && i < 2); ++i) {
    machine.life->replicator->run();
    machine.life->outbox.end_turn();
  }
  start_anti_entropy(node);
  if (!machine.life->replicator->wants_turn() || std::exchange(machine.is_turn_due, true)) return;
  at(draw(10, 300), [this, node] {
    machines_[node]->is_turn_due = false;
    turn(node);
  });
}

void DataWorld::cut(size_t a, size_t b, bool is_cut) {
  cut_[a][b] = cut_[b][a] = is_cut;
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    ++machines_[from]->links[to];
    if (machines_[from]->life == nullptr) continue;
    machines_[from]->life->replicator->on_link(machines_[to]->number, false);
    if (!is_cut && machines_[to]->life != nullptr) {
      machines_[from]->life->replicator->on_link(machines_[to]->number, true);
    }
  }
}

void DataWorld::strike() {
  if (is_healed_) return;
  size_t node = rng_.next() % machines_.size();
  if (chance(500)) node = raw(map_.partitions[0].primary.node) - 1UL;
  const uint64_t lasts_us = chance(500) ? draw(1'000, 100'000) : draw(100'000, 900'000);
  switch (rng_.next() % 8) {
    case 0:
    case 1: {
      const bool is_power_cut = chance(500);
      const bool is_all = chance(200);
      for (size_t i = 0; i < machines_.size(); ++i) {
        if (i != node && !is_all) continue;
        crash(i, is_power_cut);
        at(lasts_us + draw(0, 100'000), [this, i] { start(i); });
      }
      break;
    }
    case 2:
      say(fmt::format("PAUSE {}", node));
      machines_[node]->paused_until = std::max(machines_[node]->paused_until, now_us_ + lasts_us);
      break;
    case 3:
      say(fmt::format("DEAF {}", node));
      machines_[node]->deaf_until = now_us_ + lasts_us;
      break;
    case 4:
    case 5:
    case 6:
      say(fmt::format("CUT OFF {}", node));
      if (chance(500)) machines_[node]->deaf_until = now_us_ + lasts_us;
      for (size_t i = 0; i < machines_.size(); ++i) {
        if (i != node) cut(node, i, true);
      }
      at(lasts_us, [this, node] {
        for (size_t i = 0; i < machines_.size(); ++i) {
          if (i != node && !is_healed_) cut(node, i, false);
        }
      });
      break;
    default:
      machines_[node]->skew_us += static_cast<int64_t>(draw(0, 400'000)) - 200'000;
      if (options_.has_hints) {
        machines_[node]->skew_us += static_cast<int64_t>(draw(0, 10'000'000)) - 5'000'000;
      }
  }
}

void DataWorld::heal() {
  say("--- all faults end");
  is_healed_ = true;
  if (options_.has_dead) {
    dead_ =
        chance(500) ? raw(map_.partitions[0].primary.node) - 1UL : rng_.next() % machines_.size();
    crash(*dead_, false);
    lose_hints(*dead_, true);
    at(1'000'000, [this] {
      commit(
          [this](topology::ClusterMap& map) {
            topology::Member& dead = *map.find(machines_[*dead_]->number);
            dead.departs = true;
            dead.state = topology::MemberState::down;
            set_given_up(map, dead.number);
          },
          fmt::format("node {} is removed for good", *dead_));
    });
  }
  for (size_t i = 0; i < machines_.size(); ++i) {
    machines_[i]->paused_until = 0;
    machines_[i]->deaf_until = 0;
    start(i);
  }
  for (size_t i = 0; i < machines_.size(); ++i) {
    for (size_t j = 0; j < i; ++j) cut(i, j, false);
    spread_map(i, true);
  }
}

// --- clients ------------------------------------------------------------------------------------

void DataWorld::ask(size_t index) {
  if (are_clients_done_) return;
  Client& client = *clients_[index];
  at(draw(500, chance(500) ? 5'000 : 60'000), [this, index] { ask(index); });
  Machine* machine = machines_[client.node].get();
  if (machine->life == nullptr || machine->boot != client.life || chance(10)) {
    client.node = rng_.next() % machines_.size();
    machine = machines_[client.node].get();
    if (machine->life == nullptr) return;
    client.life = machine->boot;
    client.connection = ++order_;
    client.open = 0;
    client.window = chance(500) ? 1 : 3;
  }
  if (client.open >= client.window || machine->paused_until > now_us_) return;
  if (options_.has_hints && chance(400)) return write_hint(index);
  const auto partition = static_cast<uint16_t>(rng_.next() % kPartitions);
  const std::string key = key_name(partition, rng_.next() % kKeys);
  sim::Operation operation{.id = history_.size(),
                           .client = index,
                           .node = client.node,
                           .command = "",
                           .invoked_us = now_us_,
                           .actions = {}};
  sim::Action action{.target = key};
  std::string content;
  switch (rng_.next() % 8) {
    case 0:
    case 1:
      action.kind = sim::ActionKind::write;
      action.argument = fmt::format("v{}.", operation.id);
      content = fmt::format("SET {} {}", key, action.argument);
      break;
    case 2:
      action.kind = sim::ActionKind::remove;
      content = "DEL " + key;
      break;
    case 3:
      action.kind = sim::ActionKind::append;
      action.argument = fmt::format("a{}.", operation.id);
      content = fmt::format("APPEND {} {}", key, action.argument);
      break;
    default:
      content = "GET " + key;
  }
  operation.actions.push_back(action);
  const size_t position = history_.size();
  history_.push_back(operation);
  ++client.open;
  const auto level =
      std::array{Level::quorum, Level::strong, Level::quorum, Level::all}[rng_.next() % 4];
  say(fmt::format("  op{} c{} at {}: {}", position, index, client.node, content));
  Command command{.connection = client.connection,
                  .partition = PartitionIndex{partition},
                  .read = level == Level::all ? Level::quorum : level,
                  .write = level,
                  .is_read = action.kind == sim::ActionKind::read,
                  .content = content,
                  .key = action.kind == sim::ActionKind::read ? key : ""};
  if (!options_.runs_here || !run_here(position, index, command)) {
    submit(client.node, position, index, std::move(command));
  }
  turn(client.node);
}

void DataWorld::submit(size_t node, size_t position, size_t index, Command command) {
  Machine& machine = *machines_[node];
  const uint64_t connection = command.connection;
  machine.life->replicator->submit(std::move(command),
                                   [this, position, index, connection, life = raw(machine.boot)](
                                       Outcome outcome, std::string&& reply) {
                                     note_end(position, life, outcome, reply);
                                     if (clients_[index]->connection == connection)
                                       --clients_[index]->open;
                                   });
}

bool DataWorld::run_here(size_t position, size_t index, const Command& command) {
  Client& client = *clients_[index];
  Machine& machine = *machines_[client.node];
  Replicator& replicator = *machine.life->replicator;
  const std::optional<LocalRun> run = replicator.local_runs().begin_run(
      command.partition, command.connection, command.read, command.write, command.is_read);
  if (!run) return false;
  std::string reply;
  machine.execute(command.partition, command.content, reply);
  const auto ended = [this, position, index, connection = command.connection,
                      life = raw(machine.boot), reply](Outcome outcome, std::string&& new_reply) {
    note_end(position, life, outcome, new_reply.empty() ? reply : new_reply);
    if (clients_[index]->connection == connection) --clients_[index]->open;
  };
  if (replicator.local_runs().is_settled(command.partition, *run, now_us_)) {
    ended(Outcome::done, {});
  } else {
    replicator.local_runs().settle_later(Command(command), *run, Ended(ended));
  }
  return true;
}

void DataWorld::note_end(size_t position, uint64_t /*life*/, Outcome outcome,
                         const std::string& reply) {
  sim::Operation& operation = history_[position];
  if (operation.outcome != sim::Outcome::pending) return;
  say(fmt::format("  op{} -> {} {}", position,
                  outcome == Outcome::done        ? "OK"
                  : outcome == Outcome::uncertain ? "?"
                                                  : "NO",
                  reply));
  operation.ended_us = now_us_;
  if (outcome == Outcome::uncertain) {
    operation.outcome = sim::Outcome::unknown;
    return;
  }
  operation.returned_us = now_us_;
  operation.outcome = outcome == Outcome::done ? sim::Outcome::ok : sim::Outcome::refused;
  if (outcome != Outcome::done) return;
  ++answered_;
  sim::Action& action = operation.actions[0];
  if (action.kind == sim::ActionKind::read && reply.starts_with('=')) action.text = reply.substr(1);
  if (action.kind == sim::ActionKind::remove) action.done = reply == "1";
  if (action.kind == sim::ActionKind::append) action.number = std::stoll(reply);
}

// --- judgement ----------------------------------------------------------------------------------

void DataWorld::start_anti_entropy(size_t node) {
  Machine::Life& life = *machines_[node]->life;
  if (life.replicator->total().replicas_differed > 0) {
    complain(fmt::format("node {} has a copy whose digest isn't its primary's", node));
  }
  for (uint16_t i = 0; i < kPartitions; ++i) {
    const ReplicaState& state = life.replicator->partition(PartitionIndex{i}).replica().state();
    if (!state.is_complete()) continue;
    std::string& values = scratch_;
    values.clear();
    store::Keyspace& keyspace = life.store.db(DbIndex{i});
    char digits[kInt64TextMax + 1];
    for (const std::string& key : key_names(i)) {
      const store::Entry* entry = keyspace.find(keyspace.hashed(key));
      if (entry == nullptr) {
        values += '-';
      } else {
        const std::string_view text = entry->string().text(digits);
        values.append(text.data(), text.size());
      }
      values += ',';
    }
    Machine::Life::Compared& last = life.compared[i];
    if (last.synced == raw(state.position.synced) && last.count == state.position.count &&
        last.values == values) {
      continue;
    }
    last.synced = raw(state.position.synced);
    last.count = state.position.count;
    last.values = values;
    const auto position = std::tuple(i, raw(state.position.synced), state.position.count);
    const auto [known, is_new] = values_at_.try_emplace(position, values);
    if (!is_new && known->second != values) {
      complain(fmt::format("copies differ: partition {} at ({}, {}) on node {}: {} instead of {}",
                           i, raw(state.position.synced), state.position.count, node, values,
                           known->second));
    }
  }
}

bool DataWorld::is_settled() {
  const auto is_open = [](const sim::Operation& operation) {
    return operation.outcome == sim::Outcome::pending;
  };
  if (std::ranges::any_of(history_, is_open) || !are_debts_settled()) return false;
  for (uint16_t i = 0; i < kPartitions; ++i) {
    const topology::Partition& entry = map_.partitions[i];
    const Machine& leader = *machines_[raw(entry.primary.node) - 1UL];
    if (entry.is_moving() || leader.life == nullptr) return false;
    const Partition& led = leader.life->replicator->partition(PartitionIndex{i});
    if (!led.is_led_here()) return false;
    for (const NodeNumber node : entry.replicas) {
      const Machine& machine = *machines_[raw(node) - 1UL];
      if (dead_ == machine.index) continue;
      if (machine.life == nullptr) return false;
      const Replica& replica = machine.life->replicator->partition(PartitionIndex{i}).replica();
      if (!replica.is_in_sync() || replica.state().position != led.replica().state().position)
        return false;
    }
  }
  return true;
}

void DataWorld::tell_state(uint16_t partition) {
  const topology::Partition& entry = map_.partitions[partition];
  say(fmt::format("partition {}: epoch {}, primary {}.{}, moving: {}", partition, raw(entry.epoch),
                  raw(entry.primary.node) - 1, raw(entry.primary.boot), entry.is_moving()));
  for (const auto& machine : machines_) {
    if (machine->life == nullptr) continue;
    const Partition& part = machine->life->replicator->partition(PartitionIndex{partition});
    const ReplicaState& state = part.replica().state();
    say(fmt::format("  node {}: replica {}, epoch {}, ({}, {}) state {}, in line {}, leads {}",
                    machine->index, topology::contains(entry.replicas, machine->number),
                    raw(part.entry().epoch), raw(state.position.synced), state.position.count,
                    raw(state.completeness), part.replica().is_in_sync(), part.is_led_here()));
  }
}

void DataWorld::run() {
  lead();
  for (unsigned i = 0; i < options_.faults; ++i) {
    at(draw(200'000, options_.time_us), [this] { strike(); });
  }
  run_until(options_.time_us + 100'000);
  heal();
  const uint64_t healed_us = now_us_;
  run_until(now_us_ + 500'000);
  are_clients_done_ = true;
  for (int i = 0; i < 80 && complaint_.empty() && !is_settled(); ++i) run_until(now_us_ + 100'000);
  if (complaint_.empty() && !is_settled()) {
    for (uint16_t i = 0; i < kPartitions; ++i) tell_state(i);
    complain("copies are not in line eight seconds after the last fault");
  }
  say(fmt::format("settled after {} ms", (now_us_ - healed_us) / 1000));
  // By then nothing is owed, and all members have said so.
  if (options_.has_hints && complaint_.empty()) run_until(now_us_ + 4'000'000);
  is_over_ = true;
  if (complaint_.empty() && losses_ == 0) judge();
  if (complaint_.empty() && losses_ == 0) judge_hints();
}

void DataWorld::judge() {
  std::map<std::string, std::vector<sim::Call>> by_key;
  for (const sim::Operation& operation : history_) {
    if (operation.outcome == sim::Outcome::refused) continue;
    const bool has_result = operation.outcome == sim::Outcome::ok;
    const sim::Action& action = operation.actions[0];
    if (!has_result && action.kind == sim::ActionKind::read) continue;
    by_key[action.target].push_back({.action = &action,
                                     .invoked_us = operation.invoked_us,
                                     .returned_us = operation.returned_us,
                                     .has_result = has_result});
  }
  for (const auto& [key, calls] : by_key) {
    const sim::LinearizabilityVerdict verdict = sim::check_register(calls, {});
    if (verdict.outcome == sim::Linearizability::broken) {
      complain(fmt::format("{} is not linearizable: {}", key, verdict.explanation));
    }
  }
}

}  // namespace quoris::data::testing
