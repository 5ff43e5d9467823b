// DelegatedRunner: runs a batch's delegated commands at their primary, and undoes them.
//
// Their text for the journal and their keyspace events go to the sequencer, which releases them in
// the batch's order when it commits. Their statistics wait here for the outcome.
// docs/internals/transactions.md, "Delegated commands".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/member/contract/delegation.h"
#include "server/exec/held_stats.h"
#include "server/exec/sequenced_run.h"
#include "server/exec/undo_scope.h"

namespace quoris::server {

// The result of take_effects(). It is sent between nodes.
struct DelegatedEffects {
  // The fields of a store::TextUnit.
  struct Text {
    std::string text;
    DbIndex first_db{0};
    DbIndex last_db{0};
    bool is_lost = false;
    uint32_t unportable = 0;

    static constexpr FieldList<&Text::text, &Text::first_db, &Text::last_db, &Text::is_lost,
                               &Text::unportable>
        kFields{};
  };

  struct Event {
    std::string channel;
    std::string text;

    static constexpr FieldList<&Event::channel, &Event::text> kFields{};
  };

  std::vector<Text> texts;
  std::vector<Event> events;

  static constexpr FieldList<&DelegatedEffects::texts, &DelegatedEffects::events> kFields{};
};

// Adds what the counters have gained between `from` and `to`. A batch's run never evicts.
void add_counter_growth(store::KeyspaceStats& sum, const store::KeyspaceStats& from,
                        const store::KeyspaceStats& to);

class DelegatedRunner final : public member::DelegatedRunner {
 public:
  DelegatedRunner(Runtime& runtime, Storage& storage, Exec& exec)
      : runtime_(runtime), storage_(storage), exec_(exec) {}

  void begin_run(member::BatchId batch, int64_t earliest_ms, member::Refusals refusals) override;
  [[nodiscard]] std::string take_effects() override;
  void end_run() override;
  void count_commands(member::BatchId batch) override;

  void begin_command() override;
  [[nodiscard]] size_t end_command() override;

 private:
  // The state before a command.
  struct Before {
    size_t pending_bytes = 0;
    size_t stored_bytes = 0;
    uint64_t refusals = 0;
  };

  // Returns the memory of the undo log, the held events, the mutations and the journal's text.
  [[nodiscard]] size_t pending_bytes() const;

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SequencedRun run_;
  UndoScope::Savepoint start_;
  Before before_;
  member::BatchId batch_{0};  // the owner of `reports_` and `counted_`
  HeldStats reports_{runtime_};
  store::KeyspaceStats counted_;
};

}  // namespace quoris::server
