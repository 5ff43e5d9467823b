// StampsChecker: registers that are written at ANY beside other levels (is_stamped()). A write gets
// its stamp where it is taken, so no order of calls tells which one stays:
//
//  - In the end each register has the write with the newest stamp of all that were answered, or a
//    newer one. So what was removed stays gone.
//  - What was answered at ANY has come to its primary: it was there, or stands in the conflict log.
//    (Or its taker had a newer write to the same key.)
//  - A node that answers a write has a clock past its stamp, so its next hint is newer.
//  - In the end nobody owes anything, and nobody remembers removals.
//
// Excused are writes that were on one node when its power or its disk was lost, and the losses that
// losses.h allows. Where more writes lost in one turn than the conflict log holds, as many
// that were taken before and lost may be missing from it.
// It hears each batch of each node: there the stamps are.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/settings/settings.h"
#include "sim/check/losses.h"
#include "sim/observer.h"

namespace quoris::sim {

class StampsChecker final : public Checker {
 public:
  StampsChecker(World& world, Losses& losses, server::AppendFsync policy);

  [[nodiscard]] std::string_view name() const override { return "stamps"; }

  // Writes that nodes took in the place of primaries.
  [[nodiscard]] uint64_t owed() const { return owed_; }

  [[nodiscard]] uint64_t conflicts() const { return conflicts_; }

 private:
  struct Write {
    static constexpr size_t kNobody = ~size_t{0};

    bool is_removal = false;
    std::string value = {};
    uint64_t at_us = 0;
    size_t taker = kNobody;     // Machine::keyspace() of the node that owed it
    bool is_answered = false;   // to its client
    bool has_come = false;      // to its primary
    bool is_forgotten = false;  // by its taker, because a quorum has it
    bool is_replaced = false;   // by a newer one that its taker owes
    bool is_excused = false;
  };

  using Writes = std::map<uint64_t, Write>;  // by stamp

  using Name = std::pair<std::string, DbIndex>;  // a key and its database

  // What was heard of a machine's process.
  struct Heard {
    uint64_t life = 0;
    uint64_t conflicts = 0;
  };

  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_operation(const Operation& operation) override;
  void on_fault(const FaultEvent& fault) override;
  void on_removal(Machine& machine) override;
  void on_rest() override;

  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void note_hint(Machine& machine, const Name& name, const store::Mutation& mutation);
  void note_forgotten(Machine& machine, const Name& name);
  void note_conflicts(Machine& machine, Heard& heard);
  // The write that the action has made. Null: it can't be told from others.
  [[nodiscard]] Writes::value_type* find(const Operation& operation, const Action& action);
  void check_clock(const Operation& operation, uint64_t stamp);
  void excuse_owed(const Machine& machine, uint64_t since_us);
  [[nodiscard]] bool is_excused(const Write& write);
  // `unseen`: conflicts that no missing write has been taken for yet.
  void judge(const Name& name, const Writes& writes, uint64_t& unseen);

  Losses& losses_;
  server::AppendFsync policy_;
  std::map<Name, Writes> writes_;  // by key
  std::map<size_t, Heard> heard_;  // by machine
  std::set<size_t> abandoned_;     // keyspaces that the operator has removed or wiped
  uint64_t owed_ = 0;
  uint64_t conflicts_ = 0;
  uint64_t unseen_conflicts_ = 0;  // pushed out of the log in the turn in which they came
  uint64_t unseen_us_ = 0;         // when that happened last
};

}  // namespace quoris::sim
