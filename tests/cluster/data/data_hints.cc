// Keys of a DataWorld that are written at ANY beside QUORUM: the newest stamp wins, whoever took
// it.
#include <algorithm>
#include <utility>

#include "tests/cluster/data/data_machine.h"

namespace quoris::data::testing {

// "SET key v7." and "DEL key v7." at QUORUM say which write they are.
void DataWorld::note_stamp(const std::vector<std::string>& words, store::Version version) {
  if (words[1][2] == 'a') stamped_.at(std::stoull(words[2].substr(1))).version = raw(version);
}

void DataWorld::write_hint(size_t index) {
  Client& client = *clients_[index];
  const auto partition = static_cast<uint16_t>(rng_.next() % kPartitions);
  const std::string key = hinted_key_name(partition, rng_.next() % kKeys);
  const bool is_removal = chance(400);
  const uint64_t id = ++order_;
  const std::string content = fmt::format("{} {} v{}", is_removal ? "DEL" : "SET", key, id);
  if (chance(600)) {
    take_at_any(client.node, key, id, is_removal);
    return turn(client.node);
  }
  say(fmt::format("  c{} at {}: {}", index, client.node, content));
  stamped_[id] = {.key = key, .is_removal = is_removal};
  Machine& machine = *machines_[client.node];
  machine.life->replicator->submit(
      {.connection = client.connection, .partition = PartitionIndex{partition}, .content = content},
      [this, id](Outcome outcome, std::string&& /*reply*/) {
        stamped_[id].is_answered = outcome == Outcome::done;
      });
  turn(client.node);
}

void DataWorld::take_at_any(size_t node, const std::string& key, uint64_t id, bool is_removal) {
  Machine& machine = *machines_[node];
  HintDelivery& hint_delivery = machine.life->replicator->hint_delivery();
  if (!hint_delivery.may_take()) return;
  machine.life->outbox.begin();
  if (is_removal) {
    hint_delivery.remove(key, {});
  } else {
    store::Writer writer(machine.life->store, hint_delivery.database(), machine.life->stats, rng_,
                         machine.wall_ms(), {.sink = machine.life->outbox.sink()});
    writer.put_string(writer.keyspace().hashed(key), store::best_string(fmt::format("v{}", id)),
                      store::kNoExpiry);
  }
  const uint64_t version = raw(machine.life->store.versions().last());
  machine.life->outbox.end();
  say(fmt::format("  node {} owes {} {} v{}, stamped {}", node, is_removal ? "DEL" : "SET", key, id,
                  version));
  stamped_[id] = {.key = key,
                  .is_removal = is_removal,
                  .is_answered = true,
                  .version = version,
                  .taker = node,
                  .logged = machine.log.size()};
}

void DataWorld::lose_hints(size_t node, bool is_for_good) {
  for (auto& [id, write] : stamped_) {
    const bool is_lost = is_for_good || write.logged > machines_[node]->log.size();
    if (write.taker == node && is_lost) write.is_answered = false;
  }
}

bool DataWorld::are_debts_settled() {
  return std::ranges::all_of(machines_, [](const auto& machine) {
    return machine->life == nullptr ||
           machine->life->replicator->hint_delivery().hints().size() == 0;
  });
}

void DataWorld::judge_hints() {
  if (!options_.has_hints) return;
  for (uint16_t i = 0; i < kPartitions; ++i) {
    const Machine& leader = *machines_[raw(map_.partitions[i].primary.node) - 1UL];
    for (size_t k = 0; k < kKeys; ++k) {
      const std::string key = hinted_key_name(i, k);
      uint64_t answered = 0;
      uint64_t removed = 0;
      for (const auto& [id, write] : stamped_) {
        if (write.key != key) continue;
        if (write.is_answered) answered = std::max(answered, write.version);
        if (write.is_removal) removed = std::max(removed, write.version);
      }
      store::Keyspace& keyspace = leader.life->store.db(DbIndex{i});
      const store::Entry* entry = keyspace.find(keyspace.hashed(key));
      if (entry != nullptr && raw(entry->version()) < answered) {
        complain(fmt::format("{} is {}, stamped {}, but {} was answered", key,
                             Machine::text_of(*entry), raw(entry->version()), answered));
      }
      if (entry == nullptr && removed < answered) {
        complain(fmt::format("{} is gone, but {} was answered", key, answered));
      }
    }
  }
  if (dead_ || options_.has_amnesia) return;
  for (const auto& machine : machines_) {
    if (!machine->life->replicator->hint_delivery().tombstones().is_empty()) {
      complain(fmt::format("node {} still remembers removals", machine->index));
    }
  }
}

}  // namespace quoris::data::testing
