// Replies: how replies leave their sessions, in the order of each connection.
//
// What commands write in a turn leaves at its end with one write for each session, unless it has to
// wait: for the log, which must have acknowledged what the replies tell of, or behind a slot. A
// slot is a place in a session's output for a reply that comes later, while later commands of the
// same pipeline go on: open_slot() takes the place, fill() brings the reply.
//
// Limits: ReplyQueue says how many slots a session may have open, and what may wait behind them. At
// the limit it neither executes nor reads until some are filled. What slow readers leave unread is
// bounded by client-output-buffer-limit and the memory budget.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/byte_chain.h"
#include "base/ids.h"
#include "base/table_sizes.h"
#include "persistence/log_position.h"
#include "server/connection/reply_queue.h"

namespace quoris::command {
struct Command;
}

namespace quoris::server {

class Connections;
class Runtime;
class Session;
class Storage;

// A slot of a session. Numbers are not used twice by a session.
struct SlotId {
  SessionId session{0};
  uint64_t number = 0;
  const command::Command* command = nullptr;  // for the report of a refusal
};

class Replies {
 public:
  using Position = persistence::LogPosition;

  // Replies of this many bytes are checked against the limits as each command ends.
  static constexpr size_t kCheckBytes = 1024UL * 1024;

  Replies(Runtime& runtime, Storage& storage, Connections& connections)
      : runtime_(runtime), storage_(storage), connections_(connections) {}

  // --- slots ------------------------------------------------------------------------------------
  // Takes a place in the session's output: everything written before leaves before it, everything
  // written afterwards waits behind it. A session that closes after its reply waits for its slots.
  // What is brought for a muted session (CLIENT REPLY OFF, SKIP) is dropped.
  // REQUIRES: no aggregate of the session's reply waits for its length (resp::ReplyWriter::open).
  [[nodiscard]] SlotId open_slot(Session& session);

  // The reply leaves no earlier than the log has acknowledged `position`; Durability::kThisTurn is
  // the end of the turn in which this is called. REQUIRES: the slot is open.
  void await_log(SlotId slot, Position position);

  // Brings the reply; it may be empty. Nothing happens if the session has gone meanwhile. Where
  // close-on-uncertain is set, the text of such an error ends the connection instead.
  // REQUIRES: the slot is open.
  void fill(SlotId slot, ByteChain&& bytes);
  void fill(SlotId slot, std::string_view bytes);

  // The reply is here, but may not leave before fill(), which can be empty then. retract() takes it
  // back. REQUIRES: the slot is open.
  void put(SlotId slot, ByteChain&& bytes);
  ByteChain retract(SlotId slot);
  // Like put(), but these bytes and all that are put later may leave before fill().
  void put_early(SlotId slot, ByteChain&& bytes);

  // The session's last command takes so many bytes in buffers until its slot, if it has one, is
  // filled.
  void charge(Session& session, size_t bytes);

  // The session's next command waits until all its slots are filled.
  void hold(Session& session);

  // Sends nothing to the session until resume(), not even the reply of the running command.
  void withhold(Session& session, bool pauses_commands);
  // REQUIRES: no command runs.
  void resume(Session& session);

  // Keeps the latest write to the session back until the next one or end_delay(), so that a client
  // that waits for its replies sends nothing new. Replies within a transaction are not delayed.
  void delay_last_write(Session& session);
  void end_delay(Session& session);

  // --- a slot for several commands --------------------------------------------------------------
  // The owner of a slot whose replies are still being written to its session's output.
  class GrowingSlot {
   public:
    virtual ~GrowingSlot() = default;
    // Must call put_output(), unless the replies come later.
    virtual void on_close() = 0;
  };

  // Like open_slot(), but what the session writes until close_growing_slot() belongs to the slot.
  // REQUIRES: no other slot is growing.
  [[nodiscard]] SlotId open_growing_slot(Session& session, GrowingSlot& owner);

  // Opens the slot with the next number, without closing the growing one.
  // REQUIRES: the session has the growing slot, and has written nothing since.
  void open_next_slot(Session& session);

  // Must be called before another session's command runs, and before output is sent.
  void close_growing_slot() {
    if (growing_ != nullptr) std::exchange(growing_, nullptr)->on_close();
  }

  // Like put() with the session's output. The slot then counts as one for each of its commands.
  void put_output(Session& session, SlotId slot, uint32_t commands);

  // --- the turn ---------------------------------------------------------------------------------
  // The session has something to send, or wants to read or to close: flush() sees to it.
  void mark(Session& session);

  // No session is marked.
  [[nodiscard]] bool is_idle() const { return marked_.empty(); }

  // The turn is over: sends what may leave. REQUIRES: the outbox's turn has ended.
  void flush();

  // The same for one session, which may be within a turn if what it says tells of no data.
  void flush(Session& session);

  // Sends before the turn's end if much has gathered. Called after each batch of commands.
  void flush_early();

  // The log has acknowledged more: replies that waited for it leave with the next turn.
  void release();

  // The session is going away.
  void forget(Session& session);

  // Closes the session if more waits for it than client-output-buffer-limit allows.
  void check_limit(Session& session, size_t more_bytes = 0);

  // Returns true if a message of this size may be added to the session's inbox(). Otherwise the
  // session has been closed.
  [[nodiscard]] bool admit_message(Session& session, size_t bytes);

  // The message that is added to the session's inbox() waits for the log, as the reply to a write
  // does. If the disk fails for so long that replies become -UNCERTAIN, the session is closed.
  static void hold_message(Session& session);

  // --- messages to a session whose own command runs ---------------------------------------------
  // They come before the command's reply, never within it, and before the slots that it opens.
  // REQUIRES: the session has subscriptions.
  void begin_reply(Session& session);
  void end_reply(Session& session);

  // --- a sharded standby's replies (unconfirmed_replies.h) ---------------------------------------
  [[nodiscard]] bool has_unconfirmed() const { return !unconfirmed_.empty(); }

  // Returns true if some of them are newer than the last round.
  [[nodiscard]] bool needs_round() const { return needs_round_; }

  // Returns the number of a round that covers all of them.
  [[nodiscard]] uint64_t begin_round();
  void confirm_round(uint64_t round);
  // Answers with `error` and closes the sessions whose replies have waited so long.
  void fail_unconfirmed(uint64_t age_ns, std::string_view error);

  void report_tables(TableSizes& tables) const {
    tables.add("log_waits", held_.size() + unconfirmed_.size());
  }

 private:
  template <class Bytes>
  void fill_with(SlotId slot, Bytes&& bytes);
  // Replies that take this much memory are handed on before the turn's end.
  static constexpr size_t kEarlyFlush = 4UL * 1024 * 1024;

  // Ends the connection where the reply would stand. False: there is none that could notice.
  [[nodiscard]] bool cut(SlotId slot);
  void send(Session& session, ByteChain&& bytes);
  void hold_for_round(Session& session, ByteChain&& bytes);
  void write(Session& session, ByteChain&& bytes);
  [[nodiscard]] bool admit_reply(SlotId slot, size_t bytes);
  void report_refusal(SlotId slot, std::string_view error);
  void send_ready(Session& session);
  void drop_held_messages(Session& session);
  [[nodiscard]] ReplyQueue& queue_of(Session& session);
  void note_room(Session& session);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  GrowingSlot* growing_ = nullptr;
  SessionId growing_session_{0};
  std::vector<Session*> marked_;
  std::vector<SessionId> held_;  // those whose next reply waits for the log
  uint32_t batches_ = 0;         // counts the calls of flush_early()
  uint64_t next_part_ = 1;       // above the numbers of all queues that are gone
  std::vector<SessionId> unconfirmed_;
  uint64_t next_round_ = 1;
  bool needs_round_ = false;
};

}  // namespace quoris::server
