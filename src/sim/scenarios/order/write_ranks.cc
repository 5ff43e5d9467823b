// Scenario: a write takes effect only after its connection's earlier writes of lower rank.
//
// Producers pipeline writes of all ranks, each to a key of its own. Another client learns of a
// write as an application would: it pops the job, gets the message, or reads the key as soon as a
// node has written it. That client then reads the writes that had to come first. If it misses one,
// that write must have failed, and must never take effect later, even after -UNCERTAIN.
//
// Writes to one slot are ordered whatever their ranks, and so is a transaction across partitions.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/text.h"
#include "cluster/data/request_faults.h"
#include "cluster/data/transport/peers.h"
#include "cluster/topology/slot.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class WriteRanks final : public TransactionScenario {
 public:
  explicit WriteRanks(const Context& context) : TransactionScenario(context, "write-ranks") {}

  void start() override {
    TransactionScenario::start();
    for (Reader& reader : readers_) reader.client = &add_client();
    pop_later(add_client());
    ScriptedClient& subscriber = add_client();
    subscriber.set_message_handler([this](const std::string& id) { read_earlier(id); });
    repeat(subscriber, kSubscribeGapMaxUs, [&subscriber] {
      if (subscriber.is_idle()) subscriber.send({{"SUBSCRIBE", kChannel}}, [](const Replies&) {});
    });
  }

  void audit() override {
    Pipeline reads;
    for (Write& write : writes_) {
      if (write.miss.empty()) continue;
      reads.add({"EXISTS", write.key}, [this, &write](const Reply& reply) {
        if (!write.is_acknowledged &&
            (!write.shows_in(reply) ||
             excuse_if(may_have_failed_probe(write), Excuse::failed_probe))) {
          return;
        }
        complain_unless_any_lost(write.missed_keys, write.period, write.miss);
      });
    }
    read_pipeline_at_end(reads, [] {});
  }

 private:
  static constexpr const char* kQueue = "write-ranks:queue";
  static constexpr const char* kChannel = "write-ranks";
  static constexpr uint64_t kSubscribeGapMaxUs = 1'000'000;
  static constexpr size_t kRecentMax = 8;
  static constexpr size_t kOpenReadsMax = 8;

  // In the order of their ranks.
  enum class Kind : uint8_t { set, hset, del, script, rpush, zadd, multi, job, publish, barrier };

  struct Write {
    Kind kind = Kind::set;
    std::string key;
    uint64_t connection = 0;
    bool is_barrier = false;
    std::vector<size_t> earlier = {};  // unanswered writes that must take effect before this one
    bool is_acknowledged = false;
    ActivePeriod period = {};
    std::string miss = {};  // describes the first read that has missed this write
    Words missed_keys = {};
    size_t overtaker = 0;

    [[nodiscard]] int rank() const {
      if (kind == Kind::publish) return 3;
      if (kind == Kind::barrier || kind < Kind::del) return 0;
      return kind < Kind::rpush ? 1 : 2;
    }

    // A job or a message may be gone when a reader comes.
    [[nodiscard]] bool is_readable() const { return kind != Kind::job && kind != Kind::publish; }

    [[nodiscard]] bool shows_in(const Reply& exists) const {
      return exists.is_ok() && exists.value.integer == (kind == Kind::del ? 0 : 1);
    }

    [[nodiscard]] std::string text() const {
      constexpr auto kNames =
          std::to_array<std::string_view>({"SET", "HSET", "DEL", "a script on", "RPUSH", "ZADD",
                                           "MULTI with RPUSH", "a job in", "PUBLISH", "MULTI on"});
      return fmt::format("{} {}", kNames[raw(kind)], key);
    }
  };

  struct Lock {
    std::string key;
    ActivePeriod period;
  };

  struct Reader {
    ScriptedClient* client = nullptr;
    size_t open_sends = 0;
  };

  // --- producers

  void add_request(Worker& worker, Pipeline& pipeline) override {
    SimRng& rng = worker.rng();
    if (locks_.size() < kWorkers) add_lock(pipeline);
    add_write(worker, static_cast<Kind>(rng.below(raw(Kind::multi))), pipeline);
    add_write(worker, static_cast<Kind>(rng.between(0, raw(Kind::barrier))), pipeline);
  }

  void add_lock(Pipeline& pipeline) {
    Lock lock{.key = fmt::format("{}:lock:{}", name(), ++last_lock_), .period = {}};
    pipeline.add({"SET", lock.key, "1"}, [this, lock](const Reply& reply) {
      if (reply.is_ok()) locks_.emplace_back(lock).period.add(reply);
    });
  }

  void add_write(Worker& worker, Kind kind, Pipeline& pipeline) {
    SimRng& rng = worker.rng();
    if (kind == Kind::del && locks_.empty()) return;
    const size_t id = writes_.size();
    const std::string tag = rng.chance(200) ? fmt::format("{{{}}}", worker.index) : "";
    Write& write = writes_.emplace_back(Write{.kind = kind,
                                              .key = fmt::format("{}:{}{}", name(), tag, id),
                                              .connection = worker.connection()});
    if (kind == Kind::job) write.key = kQueue;
    if (kind == Kind::publish) write.key = kChannel;
    if (kind == Kind::del) {
      write.key = locks_.front().key;
      write.period = locks_.front().period;
      locks_.pop_front();
    }
    write.is_barrier = kind == Kind::barrier && spans_partitions({write.key, other_key(id)});
    std::deque<size_t>& recent = recent_[worker.index];
    for (const size_t earlier : recent) {
      if (must_precede(writes_[earlier], write)) write.earlier.push_back(earlier);
    }
    if (write.is_readable()) recent.push_back(id);
    if (recent.size() > kRecentMax) recent.pop_front();
    if (write.is_readable() && !write.earlier.empty()) awaited_[write.key] = id;
    add_commands(rng, id, pipeline);
  }

  [[nodiscard]] std::string other_key(size_t id) const {
    return fmt::format("{}:other:{}", name(), id);
  }

  [[nodiscard]] bool must_precede(const Write& first, const Write& second) const {
    if (first.connection != second.connection || first.is_acknowledged) return false;
    return first.rank() < second.rank() || first.is_barrier || second.is_barrier ||
           final_slot_of(context().world, first.key) ==
               final_slot_of(context().world, second.key) ||
           context().options.partitions == 1;
  }

  void add_commands(SimRng& rng, size_t id, Pipeline& pipeline) {
    Write& write = writes_[id];
    const std::string& key = write.key;
    const std::string value = std::to_string(id);
    const auto note = [&write](const Reply& reply) {
      write.period.add(reply);
      write.is_acknowledged = reply.is_ok();
    };
    switch (write.kind) {
      case Kind::set:
        return pipeline.add({"SET", key, value}, note);
      case Kind::hset:
        // The ZADD raises the block's highest rank, which must not hide the HSET from later writes.
        if (id % 2 == 0) {
          return pipeline.add_multi(
              {{"ZADD", key, "XX", "1", value}, {"HSET", key, "field", value}}, note);
        }
        return pipeline.add({"HSET", key, "field", value}, note);
      case Kind::del:
        return pipeline.add({rng.chance(500) ? "DEL" : "UNLINK", key}, note);
      case Kind::script:
        return pipeline.add_script({{"SET", key, value}}, {key}, kOneSlotVariant, note);
      case Kind::rpush:
      case Kind::job:
        pipeline.add({"RPUSH", key, value}, note);
        if (rng.chance(300)) pipeline.add({"LTRIM", key, "-100", "-1"});
        return;
      case Kind::zadd:
        return pipeline.add({"ZADD", key, "1", value}, note);
      case Kind::multi:
        return pipeline.add_multi({{"RPUSH", key, value}}, note);
      case Kind::publish:
        return pipeline.add({"PUBLISH", key, value}, note);
      case Kind::barrier:
        pipeline.add_multi({{"SET", key, value}, {"SET", other_key(id), value}}, note);
    }
  }

  // --- consumers

  void pop_later(ScriptedClient& client) {
    pause(client, 100, [this, &client] {
      send(client, {{"BLPOP", kQueue, "1"}}, [this, &client](const Replies& replies) {
        const std::vector<resp::Value>& items = replies[0].value.items;
        if (!items.empty()) read_earlier(items.back().text);
        roam(client, replies);
        client.after(replies[0].is_ok() ? 0 : 100'000, [this, &client] { pop_later(client); });
      });
    });
  }

  void on_batch(Machine& /*machine*/, std::span<const store::Mutation> batch) override {
    for (const store::Mutation& mutation : batch) {
      const auto found = awaited_.find(mutation.key);
      if (found == awaited_.end()) continue;
      pause(*readers_[0].client, 1, [this, id = found->second] {
        Pipeline reads;
        reads.add({"EXISTS", writes_[id].key}, [this, id](const Reply& reply) {
          if (writes_[id].shows_in(reply)) read_earlier(std::to_string(id));
        });
        read(reads);
      });
      awaited_.erase(found);
    }
  }

  // The write with this number is known to have taken effect.
  void read_earlier(const std::string& number) {
    const auto id = static_cast<size_t>(parse_int64(number).value_or(-1));
    if (id >= writes_.size()) return complain(fmt::format("nobody has sent '{}'", number));
    const Write& later = writes_[id];
    Pipeline reads;
    for (const size_t earlier : later.earlier) {
      Write& write = writes_[earlier];
      reads.add({"EXISTS", write.key}, [&write, &later, id](const Reply& reply) {
        QUORIS_REACHED("sim: a client looks for a write of lower rank");
        if (!reply.is_ok() || write.shows_in(reply) || !write.miss.empty()) return;
        write.miss = fmt::format("{} (write {}) overtakes {}, which a later read misses ({})",
                                 later.text(), id, write.text(), describe(reply));
        write.missed_keys = {write.key};
        write.overtaker = id;
        write.period.add(reply);
        if (later.kind != Kind::del) return;
        // A lock that was lost looks like one that was deleted.
        write.missed_keys.push_back(later.key);
        write.period.from_us = std::min(write.period.from_us, later.period.from_us);
      });
    }
    read(reads);
  }

  // If the probe after an uncertain write fails, so do the writes that have waited for it, and
  // later ones no longer wait.
  [[nodiscard]] bool may_have_failed_probe(const Write& uncertain) const {
    for (size_t id = uncertain.overtaker - 1; &writes_[id] != &uncertain; --id) {
      const Write& between = writes_[id];
      if (must_precede(uncertain, between) && !between.is_acknowledged) return true;
    }
    return false;
  }

  // Uses the reader that has the least to wait for.
  void read(const Pipeline& reads) {
    Reader& reader = *std::ranges::min_element(readers_, {}, &Reader::open_sends);
    if (is_finished() || reads.commands().empty() || reader.open_sends >= kOpenReadsMax) return;
    ++reader.open_sends;
    send(*reader.client, reads.commands(), [&reader, reads](const Replies& replies) {
      if (--reader.open_sends == 0) roam(*reader.client, replies);
      reads.handle(replies);
    });
  }

  std::deque<Write> writes_;                            // by number
  std::array<std::deque<size_t>, kWorkers> recent_;     // by worker: its last readable writes
  std::map<std::string, size_t, std::less<>> awaited_;  // by key: writes that no node has run yet
  std::deque<Lock> locks_;                              // set, and not yet given to a DEL
  uint64_t last_lock_ = 0;
  std::array<Reader, 4> readers_;
};

// Only a write that times out in transit can be overtaken after its -UNCERTAIN reply.
void configure_write_ranks(SimRng& rng, SimOptions& options) {
  configure_transactions(rng, options);
  if (rng.chance(600)) return;
  options.favoured_fault_points.push_back(data::kLateWritePoint);
  options.favoured_fault_points.push_back(data::kLateFramesPoint);
}

}  // namespace

extern constexpr ScenarioRow kWriteRanksScenario = {
    .name = "write-ranks",
    .help = "whoever sees a job, a released lock or a message also sees the writes sent before it",
    .permille = 80,
    .configure = &configure_write_ranks,
    .make = &make_scenario<WriteRanks>,
    .tests_relaxed_order = true};

}  // namespace quoris::sim
