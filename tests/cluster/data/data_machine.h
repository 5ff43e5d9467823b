// The machines and clients of a DataWorld.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "persistence/mutation_codec.h"
#include "tests/cluster/data/data_world.h"

namespace quoris::data::testing {

inline constexpr uint16_t kPartitions = 2;
inline constexpr size_t kKeys = 3;  // of each partition
inline constexpr uint64_t kLeaseUs = 300'000;
inline constexpr HashSecret kSecret{.seed = 77};

inline std::string key_name(uint16_t partition, size_t key) {
  return fmt::format("p{}k{}", partition, key);
}

// Others, that are written at ANY as well.
inline std::string hinted_key_name(uint16_t partition, size_t key) {
  return fmt::format("p{}a{}", partition, key);
}

inline PartitionIndex partition_of_name(std::string_view key) {
  return PartitionIndex{static_cast<uint16_t>(key.at(1) - '0')};
}

inline std::vector<std::string> words_of(std::string_view content) {
  std::vector<std::string> words;
  while (!content.empty()) {
    const size_t space = content.find(' ');
    words.emplace_back(content.substr(0, space));
    content = space == std::string_view::npos ? std::string_view() : content.substr(space + 1);
  }
  return words;
}

// --- a machine ----------------------------------------------------------------------------------

// Its log outlives its processes.
struct DataWorld::Machine : store::BatchListener, Journal, Network, Executor {
  struct Life {
    explicit Life(NodeNumber number) : store(databases_of(kPartitions), kSecret, number) {}

    store::Store store;
    store::Outbox outbox;
    store::KeyspaceStats stats;
    std::unique_ptr<Replicator> replicator;

    // The position and the values with which each replica was last compared with the others.
    struct Compared {
      uint64_t synced = 0;
      uint64_t count = 0;
      std::string values;
    } compared[kPartitions];
  };

  Machine(DataWorld& of, size_t position)
      : world(of), index(position), number(static_cast<NodeNumber>(position + 1)) {}

  // BatchListener: the log.
  void on_batch(std::span<const store::Mutation> batch) override {
    std::string bytes(persistence::MutationEncoder::size_max(batch), '\0');
    persistence::MutationEncoder encoder;
    bytes.resize(static_cast<size_t>(encoder.encode(batch, bytes.data()) - bytes.data()));
    log.push_back(std::move(bytes));
  }

  void on_turn_end() override {
    if (appended_ == log.size()) return;
    appended_ = log.size();
    if (world.options_.is_always) request_sync();
  }

  // Journal.
  [[nodiscard]] uint64_t appended() const override { return appended_; }

  [[nodiscard]] uint64_t acknowledged() const override {
    return world.options_.is_always ? synced_ : appended_;
  }

  [[nodiscard]] uint64_t synced() const override { return synced_; }

  void request_sync() override {
    if (std::exchange(is_syncing, true)) return;
    const uint64_t to = log.size();
    const BootNumber now = boot;
    world.at(world.draw(100, 6'000), [this, to, now] {
      if (life == nullptr || boot != now) return;
      is_syncing = false;
      synced_ = std::max(synced_, to);
      if (synced_ < log.size()) request_sync();
      world.turn(index);
    });
  }

  // Network.
  [[nodiscard]] bool send(NodeNumber to, const Frame& frame) override {
    const size_t target = raw(to) - 1UL;
    if (world.cut_[index][target] || world.machines_[target]->life == nullptr) return false;
    uint64_t& last = last_arrival[target];
    last = std::max(last, world.now_us_ + world.draw(50, world.chance(20) ? 30'000 : 600));
    const uint64_t link = links[target];
    world.at(last - world.now_us_, [this, target, frame, link] {
      Machine& other = *world.machines_[target];
      // What is on its way is lost with the link.
      if (links[target] != link || other.life == nullptr) return;
      if (other.paused_until > world.now_us_) {
        world.at(other.paused_until - world.now_us_, [this, target, frame, link] {
          if (links[target] == link) world.machines_[target]->receive(number, frame);
        });
        return;
      }
      other.receive(number, frame);
    });
    return true;
  }

  void receive(NodeNumber from, const Frame& frame) {
    if (life == nullptr) return;
    if (!life->replicator->on_frame(from, frame)) {
      world.complain(fmt::format("node {} takes a frame of {} for nonsense", index, raw(from)));
    }
    world.turn(index);
  }

  // Executor.
  void execute(PartitionIndex partition, std::string_view content, std::string& reply) override {
    const std::vector<std::string> words = words_of(content);
    life->outbox.begin();
    store::Writer writer(life->store, static_cast<DbIndex>(raw(partition)), life->stats, world.rng_,
                         wall_ms(), {.sink = life->outbox.sink()});
    run(writer, words, reply);
    life->outbox.end();
    if (reply == "+" || reply == "1") world.note_stamp(words, life->store.versions().last());
  }

  bool read(PartitionIndex partition, std::string_view content, std::string& reply) override {
    store::Writer writer(life->store, static_cast<DbIndex>(raw(partition)), life->stats, world.rng_,
                         wall_ms(), {.sink = nullptr});
    run(writer, words_of(content), reply);
    return true;
  }

  static void run(store::Writer& writer, const std::vector<std::string>& words,
                  std::string& reply) {
    const store::HashedKey key = writer.keyspace().hashed(words[1]);
    if (words[0] == "GET") {
      const store::Entry* entry = writer.find_for_read(key);
      reply = entry == nullptr ? "-" : "=" + text_of(*entry);
      return;
    }
    store::Entry* entry = writer.find_for_write(key);
    if (words[0] == "SET") {
      writer.put_string(key, store::best_string(words[2]), store::kNoExpiry);
      reply = "+";
    } else if (words[0] == "DEL") {
      reply = entry != nullptr && writer.remove(key) ? "1" : "0";
    } else if (entry == nullptr) {
      writer.put_string(key, store::best_string(words[2]), store::kNoExpiry);
      reply = std::to_string(words[2].size());
    } else {
      reply = std::to_string(text_of(writer.append(key, *entry, words[2])).size());
    }
  }

  static std::string text_of(const store::Entry& entry) {
    char digits[kInt64TextMax + 1];
    return std::string(entry.string().text(digits));
  }

  [[nodiscard]] int64_t wall_ms() const {
    return 1'800'000'000'000 + (static_cast<int64_t>(world.now_us_) + skew_us) / 1000;
  }

  DataWorld& world;
  size_t index;
  NodeNumber number;
  BootNumber boot{0};
  std::unique_ptr<Life> life;
  std::vector<std::string> log;
  uint64_t appended_ = 0;
  uint64_t synced_ = 0;
  bool is_syncing = false;
  bool is_truncated = false;
  bool has_forgotten = false;
  int64_t skew_us = 0;
  uint64_t paused_until = 0;
  uint64_t deaf_until = 0;  // to the leader, who doesn't hear it either
  std::map<size_t, uint64_t> last_arrival;
  std::map<size_t, uint64_t> links;  // grows with each cut
  LogIndex applied{0};
  // As the leader sees it, and as the machine does.
  uint64_t heard_us = 0;
  uint64_t granted_until_us = 0;
  uint64_t lease_until_us = 0;
  LogIndex lease_map{0};
  bool is_open = false;
  bool is_turn_due = false;  // for what the last one left
  store::Version ceiling = store::kNoVersion;
};

struct DataWorld::Client {
  size_t node = 0;
  BootNumber life{0};
  uint64_t connection = 0;
  size_t open = 0;
  size_t window = 1;
};

}  // namespace quoris::data::testing
