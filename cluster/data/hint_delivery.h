// HintDelivery: how writes that a node took for a primary that it could not reach, or did not wait
// for, get there: what this node owes others, and what others owe the partitions that it leads.
//
// The taker offers each owed write to the primary once in each epoch, and again if it hears that
// the offer came to nothing. It forgets the write when the answer to its latest offer comes. That
// leaves when the write, or what it lost against, is on a quorum. The primary takes it as a change
// with the version that it brings, if that is above the key's and above its remembered removal;
// else it goes to the conflict log.
//
// Each node says now and then what it will never bring any more: its *floor*. It owes nothing as
// old and will stamp nothing as old. Removals up to the lowest floor of all members are forgotten.
// Nodes that remember none and are not asked say nothing.
//
// Invariants: nothing is owed before all members were heard to know of owed writes, because others
// remember no removals. Nothing is said of a write before its end is safe in the log.
// docs/protocol.md, "Owed writes".
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/hint_store.h"
#include "cluster/data/tombstones.h"
#include "cluster/member/contract/conflicts.h"

namespace quoris::data {

using member::Conflict;
using member::Conflicts;
using member::ConflictSide;
using member::side_of;

class HintDelivery {
 public:
  // Numbers of answers to offers are stamps, which are above those of requests.
  static constexpr uint64_t kStampsFrom = uint64_t{1} << 40;

  struct Parts {
    Context& context;
    store::Store& store;
    store::Outbox& outbox;
    uint16_t partitions = 0;
    HintStore::PartitionOf partition_of;
  };

  explicit HintDelivery(const Parts& parts);

  // What the log held of removals, and the store of owed writes. `is_doubtful`: the log
  // lacks changes, so that what was owed may have been given away since.
  void restore(Tombstones&& tombstones, bool is_doubtful);

  // --- what this node owes -----------------------------------------------------------------------
  // A command that writes to this database makes an owed write.
  [[nodiscard]] DbIndex database() const { return db_; }

  // Writes may be owed.
  [[nodiscard]] bool may_take() const;

  // Whether there was something at the key; nothing: the primary has not answered yet.
  using Ended = std::function<void(std::optional<bool> was_there)>;

  // Owes the removal of a key. `ended`, if there is one, is called in a later turn. REQUIRES: a
  // batch of the outbox is open.
  void remove(std::string_view key, Ended ended);

  [[nodiscard]] const HintStore& hints() const { return hints_; }

  void on_answer(const Answer& answer);
  // There is a newer map, or this node may speak.
  void look_again();
  // Offers what waits for the partition, in front of a request. False: there is more, or the
  // primary has yet to say whether it knows of such writes; then the request would overtake them.
  [[nodiscard]] bool send_hints_for(PartitionIndex partition);

  // --- what others owe ---------------------------------------------------------------------------
  // Takes what an offer holds. True: the key was there. REQUIRES: this node leads the partition.
  bool take(PartitionIndex partition, std::string_view batch);

  [[nodiscard]] Conflicts& conflicts() { return conflicts_; }

  // A walk is about to change a copy that had run on alone: notes what only that copy has.
  // `batches` go into it; null: it is emptied. `removals`: as they came with the walk.
  void note_given_up(PartitionIndex partition, const std::vector<std::string>* batches,
                     const TombstoneSet& tombstones);

  // --- removals ----------------------------------------------------------------------------------
  [[nodiscard]] const Tombstones& tombstones() const { return tombstones_; }

  // What this node's copy remembers, for one that a walk brings into line.
  void send_tombstones(NodeNumber to, const PartitionEpoch& where, uint64_t request);
  // Takes what was told, in place of what this copy remembers, or beside it. Between
  // ReplicaStore::begin() and end().
  void replace_tombstones(PartitionIndex partition, const TombstoneSet& tombstones);
  void add_tombstones(PartitionIndex partition, const TombstoneSet& tombstones);

  void on_floor(NodeNumber from, const Floor& floor);

  // The latest floor of this process; 0: none yet.
  [[nodiscard]] uint64_t floor() const { return floor_; }

  // --- the turn ----------------------------------------------------------------------------------
  // Each batch of the outbox.
  void on_batch(std::span<const store::Mutation> batch);
  void tick();
  // Where the log stands at the end of a turn. True: it should be fsynced.
  [[nodiscard]] bool take_log(uint64_t appended, uint64_t synced);

 private:
  // Writes that are not owed any more, and where the log says so. Until that is safe they may come
  // back.
  struct Forgotten {
    uint64_t oldest = 0;
    std::optional<uint64_t> position;
  };

  struct Awaited {
    uint64_t until_us = 0;
    Ended ended;
  };

  // An answer that a fault point of the simulator holds back.
  struct Delayed {
    uint64_t until_us = 0;
    Answer answer;
  };

  void take_answer(const Answer& answer);
  void take_delayed_answers();
  void note_lost(const store::Mutation& write, ConflictSide kept);
  void note_given_up(const store::Entry& entry, const ConflictSide& kept);
  // False: not now.
  bool send_hint(uint64_t stamp, bool is_first);
  void send_waiting_hints();
  void forget_settled();
  void end_awaited();
  void tell_floors();
  [[nodiscard]] uint64_t own_floor();
  void purge_tombstones(uint64_t until, const std::vector<NodeNumber>& speakers);

  Context& context_;
  store::Store& store_;
  store::Outbox& outbox_;
  DbIndex db_;
  HintStore hints_;
  Tombstones tombstones_;
  Conflicts conflicts_;

  uint32_t attempts_ = 0;
  HintStore::Waiting last_waiting_;  // where send_waiting_hints() has come to
  size_t hints_left_ = 0;            // in front of requests, until the next tick
  std::vector<uint64_t> settled_;    // stamps to be forgotten
  std::deque<Forgotten> forgotten_;
  std::map<uint64_t, Awaited> awaited_;  // by stamp
  std::vector<Delayed> delayed_;
  std::vector<store::Mutation> mutations_;

  std::map<NodeNumber, uint64_t> floors_;
  std::set<NodeNumber> asking_;
  uint64_t floor_ = 0;
  uint64_t told_us_ = 0;
  bool wants_sync_ = false;
};

}  // namespace quoris::data
