// StoredStream: the source's stream between its receipt and its application.
//
// A cluster commits each piece to its journal before take() returns it. So no partition is ever
// ahead of the journal, and any holder can bring all of them to the journal's end. Pieces only pass
// through on a standalone node (local_applier.h), and until all members have the journal.
//
// Changes of the journal run one at a time, in order, and are retried until they are answered.
// Limit: has_room() is false once kAheadBytesMax are received and not taken.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "base/weak_self.h"
#include "server/exec/link_protocol.h"
#include "server/storage/journal_protocol.h"
#include "sites/replicaof/link_parts.h"
#include "sites/replicaof/link_timer.h"
#include "sites/replicaof/stream_framer.h"

namespace quoris::server {

// Returns false without a data directory, and on a member that does not replicate data yet.
[[nodiscard]] bool can_store_stream(const LinkParts& parts);

// A database that no node has stays one.
[[nodiscard]] DbIndex stream_database(uint64_t database);

class StoredStream {
 public:
  // More: more memory, and a longer promotion. Less: the source waits during short stalls.
  static constexpr uint64_t kAheadBytesMax = uint64_t{4} << 20;

  // Both are called outside of turns.
  struct Events {
    std::function<void()> on_progress;
    std::function<void(const std::string& why)> on_lost;
  };

  // `missing` says what the site lacks of the source's data. It outlives this, because a site may
  // have no journal. open() reads it from the journal, and restart() writes it there.
  StoredStream(const LinkParts& parts, Events events, std::string& missing);

  // --- the journal
  // Reads the journal's status, after which no earlier holder can change it.
  void open();

  // As of the last answer.
  [[nodiscard]] const store::JournalStatus& journal() const { return journal_; }

  // The stream continues at the journal's end, under `id`.
  void resume(std::string id);
  // The stream begins here, and replaces the journal.
  void restart(const LinkCheckpoint& start);
  // The source continues the stream under this id.
  void follow(const std::string& id);
  // Drops the stream and the journal.
  void discard();
  // Makes the journal this site's own, with its history. REQUIRES: all of it is applied.
  void promote();
  // Sets and stores `missing`. May be called within a turn.
  void note_missing(std::string what);
  // Returns true until that note is committed.
  [[nodiscard]] bool is_noting() const;

  [[nodiscard]] bool is_idle() const { return changes_.empty(); }

  // Returns why the next change does not commit, or nothing.
  [[nodiscard]] std::string_view problem() const;

  // --- receiving
  [[nodiscard]] bool has_room() const { return received_.offset - taken_ < kAheadBytesMax; }

  void add(StreamPiece&& piece);
  // Commits nothing for this long, so that the data catches up with the journal.
  void hold(uint64_t duration_ns);

  // Where the next connection continues. The id is empty if there is no stream.
  [[nodiscard]] const LinkCheckpoint& received() const { return received_; }

  // --- applying
  [[nodiscard]] const std::string& id() const { return id_; }

  [[nodiscard]] uint64_t stored() const { return stored_; }

  [[nodiscard]] uint64_t taken() const { return taken_; }

  // Returns the next stored bytes, or none for now. After rewind(), they may end inside a command.
  [[nodiscard]] std::string take();
  // take() continues at this earlier offset of the journal.
  void rewind(uint64_t offset);

  // No holder will need the bytes before this offset.
  void release(uint64_t offset) { floor_ = offset; }

 private:
  using Action = JournalRequest::Action;

  void enqueue(Action action);
  void send();
  void on_answer(JournalAnswer&& answer);
  void complete();
  void read_back();
  void on_read(uint64_t offset, JournalAnswer&& answer);
  void move_to(const LinkCheckpoint& point);

  LinkParts parts_;
  Events events_;
  std::string& missing_;
  uint64_t generation_;
  store::JournalStatus journal_;
  std::deque<JournalRequest> changes_;
  bool is_sending_ = false;
  bool has_failed_ = false;  // the first change was sent without success
  bool is_reading_ = false;
  uint64_t held_until_ns_ = 0;
  LinkCheckpoint received_;
  std::string id_;
  uint64_t floor_ = 0;
  uint64_t taken_ = 0;
  uint64_t stored_ = 0;
  std::string read_back_;           // from taken_ on
  std::deque<std::string> recent_;  // from recent_from_ to stored_
  uint64_t recent_from_ = 0;
  LinkTimer retry_;
  WeakSelf<StoredStream> self_{*this};
};

}  // namespace quoris::server
