// Follower: a connection that has sent PSYNC. It is a cursor into the journal.
//
// It reads only as much as fits into its buffer, so a slow follower falls behind instead of using
// memory. All bytes of one connection belong to one replication id.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/env.h"
#include "base/weak_self.h"
#include "rdb/dialect.h"
#include "sites/followers/follower_reports.h"

namespace quoris::member {
class Member;
}

namespace quoris::persistence {
class SpillFile;
}

namespace quoris::server {

class Connections;
class FullCopies;
class FullCopy;
class JournalClient;
class Rights;
class Session;
struct JournalAnswer;

// What a client has declared with REPLCONF.
struct FollowerHandshake {
  std::string host = {};  // empty: the connection's address
  uint16_t port = 0;
  bool knows_psync2 = false;
  bool knows_missing_line = false;  // +MISSING may precede a snapshot
  bool takes_frames = false;        // resp/link_frames.h
  bool wants_only_functions = false;
  bool takes_revocations = false;
  std::optional<rdb::Dialect> own_dialect = {};   // as far as its version or capabilities tell
  std::optional<rdb::Dialect> file_dialect = {};  // that it asks for with SYNC
  std::string identity = {};  // the reply to REPLCONF quoris, which only Quoris sends
  std::string name = {};      // see FollowerStatus
  std::string remote = {};    // of a continuous backup
};

// Returns "QUORIS" and the addresses at which this client can reach the nodes, this node first.
[[nodiscard]] std::string source_identity(const member::Member* cluster, const Session& session);

// They count at the node that serves the follower.
struct FollowerStats {
  uint64_t full_syncs = 0;
  uint64_t partial_syncs = 0;
  uint64_t refused_partial_syncs = 0;
  uint64_t output_bytes = 0;
};

class Follower {
 public:
  static constexpr size_t kBufferBytesMin = size_t{1} << 20;

  struct Parts {
    Runtime& runtime;
    Connections& connections;
    JournalClient& journal;
    const Rights& rights;
    FullCopies& copies;
    FollowerStats& stats;
  };

  // REQUIRES: the session outlives this.
  Follower(const Parts& parts, Session& session, FollowerHandshake handshake);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Answers PSYNC with these arguments.
  void start(std::string_view id, int64_t next_byte);
  void acknowledge(uint64_t offset);
  void on_copy_progress();
  // Does nothing while the buffer is full, because the users precede the next bytes in any case.
  void send_changed_users();
  // Sends keepalives, applies repl-timeout, and resizes the buffer.
  void tick(size_t buffer_bytes);

  [[nodiscard]] bool is_closing() const;
  [[nodiscard]] FollowerStatus status() const;

 private:
  enum class Phase : uint8_t { negotiating, awaiting_copy, sending_snapshot, streaming };

  void on_resume(const JournalAnswer& answer);
  void request_full_sync();
  void on_started(const JournalAnswer& answer);
  void advance_after(uint64_t delay_us);
  void advance();
  void await_copy();
  void send_snapshot();
  void send_tail();
  void read_journal();
  void on_journal(const JournalAnswer& answer);
  void check_addresses();
  void send_users();

  [[nodiscard]] size_t room() const;
  // Returns the number of bytes sent.
  size_t send_file(persistence::SpillFile& file, uint64_t offset);
  void send(std::string_view bytes);
  void close(std::string_view reason);
  [[nodiscard]] std::string name() const;
  [[nodiscard]] uint64_t now_ns() const;

  Parts parts_;
  Session& session_;
  FollowerHandshake handshake_;
  Phase phase_ = Phase::negotiating;
  size_t buffer_bytes_ = kBufferBytesMin;
  std::string id_;
  uint64_t offset_ = 0;  // of the next byte of the journal
  std::shared_ptr<FullCopy> copy_;
  uint64_t snapshot_sent_ = 0;
  LogIndex checked_map_{0};             // its addresses are those of the handshake
  std::optional<uint64_t> sent_users_;  // their Rights::version()
  uint64_t acknowledged_ = 0;
  bool has_acknowledged_ = false;
  bool is_reading_ = false;
  int64_t last_input_ms_ = 0;  // the session's, at the last tick
  uint64_t heard_ns_;
  uint64_t sent_ns_;
  uint64_t unavailable_since_ns_ = 0;
  TimerId timer_{0};
  WeakSelf<Follower> self_{*this};
};

}  // namespace quoris::server
