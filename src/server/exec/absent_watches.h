// AbsentWatches: lets WATCH notice that an absent key was created and deleted again.
//
// An absent key has no version, so its primary (or a standalone node) gives WATCH a *token*
// instead. The token is valid until the key is created, or until its primary changes. Tokens are
// versions with the expired bit, so they are unique in the cluster, and no key has one.
//
// No message ends a watch. Tokens live in two generations, and each rotation drops the older one,
// except for the keys that this node's own clients still watch.
// Limit: beyond kKeysMax keys, WATCH gets no token, and only compares the key's absence.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>

#include "server/exec/sequenced_run.h"
#include "store/write/outbox.h"

namespace quoris::server {

class Connections;
class Runtime;
class Storage;
struct WatchedKey;

class AbsentWatches final : private store::BatchListener {
 public:
  static constexpr size_t kKeysMax = size_t{1} << 19;

  AbsentWatches(Runtime& runtime, Storage& storage, Connections& connections)
      : runtime_(runtime), storage_(storage), connections_(connections) {}

  // Returns a token for the key, or kNoVersion. REQUIRES: the key is absent.
  [[nodiscard]] store::Version watch(DbIndex db, std::string_view key);
  // Returns the key's valid token, or kNoVersion.
  [[nodiscard]] store::Version token_of(DbIndex db, std::string_view key) const;
  // Returns true if the key's version is a valid token. `run` is set at the sequencer.
  [[nodiscard]] bool has_stayed_absent(const WatchedKey& key, const SequencedRun* run) const;

  // Called once a second. REQUIRES: no batch of the outbox is open.
  void age();

  [[nodiscard]] size_t size() const { return young_.size() + old_.size(); }

 private:
  struct Token {
    store::Version version = store::kNoVersion;
    Epoch epoch{0};
  };

  using Generation = std::unordered_map<uint64_t, Token>;  // by id_of()

  void on_batch(std::span<const store::Mutation> batch) override;

  void on_turn_end() override {}

  [[nodiscard]] uint64_t id_of(DbIndex db, std::string_view key) const;
  [[nodiscard]] Epoch epoch_of(DbIndex db) const;

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Generation young_;
  Generation old_;
  uint32_t seconds_ = 0;  // since the last rotation
  bool is_listening_ = false;
};

}  // namespace quoris::server
