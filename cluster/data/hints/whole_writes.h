// Whole writes: last-write-wins updates. Each holds a key's complete state under one version: a
// value with its type and expiry, or a delete.
//
// A key keeps the write with the highest version, so duplicates and reordering don't change the
// outcome. A write can thus be made on one node and sent to the key's primary later. The encoding
// is that of persistence/mutation_codec.h; a large value is a put followed by further pieces, all
// with the same version.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "persistence/mutation_codec.h"
#include "store/store.h"

namespace quoris::data {

// The highest version accepted from another node. A node's new versions exceed all that it has
// seen, so the last weeks of the clock's range are reserved to keep versions from running out.
inline constexpr store::Version kVersionMax{~(uint64_t{1} << 54)};

// Encodes a sequence of mutations in the format of a change's batch.
class EncodedWrites final : public store::MutationSink {
 public:
  // Appends to `out`, which must outlive this object and have no other writer meanwhile. A caller
  // that encodes much data passes `breath`, so that heartbeats are still served meanwhile.
  explicit EncodedWrites(std::string& out, Breath* breath = nullptr) : out_(out), breath_(breath) {}

  // Starts a batch that can be decoded on its own. REQUIRES: `out` is empty.
  void restart() { encoder_.restart(); }

  void emit(const store::Mutation& mutation) override;

  // Encodes the whole entry as a write to `db` with this version.
  void add(const store::Entry& entry, DbIndex db, store::Version version);

 private:
  std::string& out_;
  Breath* breath_;
  persistence::MutationEncoder encoder_;
};

// Returns true if a mutation of this kind replaces the key's entire state.
[[nodiscard]] bool says_all(store::MutationKind kind);

// Called for a write that loses because the key has version `winner`.
using LostWrite = std::function<void(const store::Mutation& write, store::Version winner)>;

// Applies each write in `bytes` (from EncodedWrites) whose version is above its key's, and emits it
// to `sink`, if not null. A delete is applied even if the key is absent. Returns false if `bytes`
// are not whole writes to `db`; some may have been applied by then.
// REQUIRES: a batch of the sink is open.
[[nodiscard]] bool take_writes(store::Store& store, store::MutationSink* sink, DbIndex db,
                               std::string_view bytes, const LostWrite& on_lost = {});

}  // namespace quoris::data
