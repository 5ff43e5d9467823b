// KeyWriter: writes keys through one connection, many at a time.
//
// A key is written again after a transient error or a lost connection, and with the commands of its
// own type if the server refuses its RESTORE. A stream is written without its counters if the
// server has none. Any other refusal ends the run, but see skip_refused_keys(). Hanging up on a
// value above `client-query-buffer-limit` counts as a refusal. The client must not be used
// otherwise between put() and settle().
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/left_out.h"
#include "tools/common/client.h"
#include "tools/keys/source_key.h"

namespace quoris::tools {

class KeyWriter {
 public:
  // Limits on unanswered keys. More takes memory on both sides; less leaves a slow link idle.
  static constexpr size_t kKeysMax = 4'000;
  static constexpr size_t kBytesMax = size_t{4} << 20;

  explicit KeyWriter(Client& client) : client_(client) {}

  // From now on a key that the server refuses (too large, no memory, no permission) is added to
  // `left_out`, which outlives this, and no part of its value stays on the server. The key keeps
  // its old value, because a large collection that replaces one is built under another name. A
  // server that refuses MULTI or DEL but runs the commands behind it still ends the run.
  void skip_refused_keys(LeftOut& left_out) { left_out_ = &left_out; }

  // `index` is the key's position in its source.
  [[nodiscard]] Status put(SourceKey&& key, uint64_t index);

  // Waits until all keys are answered.
  [[nodiscard]] Status settle();

  // After a failure, hands back the keys that may not have been written, with their indexes.
  void take_unwritten(const std::function<void(SourceKey&&, uint64_t)>& take);

  [[nodiscard]] uint64_t written() const { return written_; }

  [[nodiscard]] bool has_skipped(uint64_t index) const {
    return index < skipped_.size() && skipped_[index];
  }

 private:
  struct Attempt {
    bool is_restore = false;
    bool omits_counters = false;
    size_t commands = 0;
    size_t replies = 0;
    std::string error = {};  // the first one
    bool is_first_refused = false;
  };

  struct Job {
    SourceKey key;
    uint64_t index = 0;
    bool is_restore_refused = false;
    bool has_changed_key = false;
    bool is_repeated = false;
    size_t hang_ups = 0;  // lost connections on which this was the largest unanswered key
    // Only for a large collection that may be skipped: its own name, or a temporary one.
    std::optional<std::string> built_as = {};
    Attempt attempt = {};

    [[nodiscard]] bool is_staged() const { return built_as && *built_as != key.name; }

    [[nodiscard]] size_t bytes() const { return key.name.size() + key.bytes.size(); }
  };

  [[nodiscard]] Status advance(Connection& connection, bool settles);
  [[nodiscard]] Status refuse_oversized(Connection& connection);
  [[nodiscard]] Status choose_name(Connection& connection, Job& job) const;
  [[nodiscard]] Status send(Connection& connection, Job& job);
  [[nodiscard]] Status receive(Connection& connection, Job& job, size_t replies);
  [[nodiscard]] Status receive_oldest(Connection& connection);
  [[nodiscard]] Status conclude_oldest();
  [[nodiscard]] Status refuse(const Job& job);
  [[nodiscard]] Status requeue_unanswered(Connection& connection, const Error& error);
  [[nodiscard]] Status run(bool settles);

  Client& client_;
  std::deque<Job> unsent_;
  std::deque<Job> unanswered_;
  size_t unanswered_bytes_ = 0;
  std::string transient_error_;
  std::bitset<256> needs_commands_;  // the RDB types whose RESTORE the server lacks
  bool lacks_stream_counters_ = false;
  LeftOut* left_out_ = nullptr;
  std::vector<bool> skipped_;
  std::vector<std::string> partial_keys_;  // refused after a part was written
  uint64_t written_ = 0;
};

}  // namespace quoris::tools
