// Outbox: where the effects of writes go, in batches that apply wholly or not at all.
//
// A batch is what one command (or one EXEC) emitted. Listeners (the log, replication) get whole
// batches in order, and are told when a turn ends so that they can append or send once for all.
// Without listeners nothing is collected: sink() is null, and emitting costs one branch.
// Limit: a batch is as large as its command made it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/byte_arena.h"
#include "base/large_bytes.h"
#include "store/mutation.h"
#include "store/render/command_text.h"

namespace quoris::store {

class BatchListener {
 public:
  virtual ~BatchListener() = default;
  // Views are valid during the call.
  virtual void on_batch(std::span<const Mutation> batch) = 0;
  // The turn is over: write, send, before any of its replies leave.
  virtual void on_turn_end() = 0;
};

class TextListener {
 public:
  virtual ~TextListener() = default;
  // Called for each unit at the end of a batch, which is still open: what the listener emits
  // becomes part of it, and may borrow the text if Outbox::keeps_text(). The listener must not use
  // a Writer on clients' keys.
  virtual void on_text(const TextUnit& unit) = 0;
};

class Outbox final : public MutationSink {
 public:
  // While a Loan exists, emit() does not copy values that lie in `bytes`. A Loan within an open
  // batch has no effect, because that batch outlives it.
  class Loan {
   public:
    Loan(Outbox& outbox, std::string_view bytes) : outbox_(outbox) {
      if (!outbox.is_open()) outbox.lent_ = bytes;
    }

    ~Loan() { outbox_.lent_ = {}; }

    Loan(const Loan&) = delete;
    Loan& operator=(const Loan&) = delete;

   private:
    Outbox& outbox_;
  };

  void add_listener(BatchListener& listener) { listeners_.push_back(&listener); }

  // Adds a listener that is told before all others: the log, whose positions they ask for.
  void add_first_listener(BatchListener& listener) {
    listeners_.insert(listeners_.begin(), &listener);
  }

  // REQUIRES: no batch is open.
  void remove_listener(BatchListener& listener) { std::erase(listeners_, &listener); }

  // Starts rendering effects as commands, or stops it if `listener` is null. A standalone node has
  // no layout. REQUIRES: no command is running.
  void set_text_listener(TextListener* listener, std::optional<PartitionLayout> layout = {});

  // The text of the open batch. It is empty while nothing is rendered.
  [[nodiscard]] CommandText& open_text() { return text_; }

  // Returns false if the text is so large that it is freed before the batch is encoded.
  [[nodiscard]] bool keeps_text() const { return text_.bytes() <= kLargeItemBytes; }

  // How many were handed on so far: a command that leaves this as it was has changed nothing.
  [[nodiscard]] uint64_t batches() const { return batches_; }

  // Counts what listeners copy. Whoever owns the outbox gives it a hook.
  Breath& breath() { return breath_; }

  // Null while nobody listens.
  [[nodiscard]] MutationSink* sink() {
    return listeners_.empty() && text() == nullptr ? nullptr : this;
  }

  [[nodiscard]] bool is_open() const { return depth_ > 0; }

  // What the open batch holds so far.
  [[nodiscard]] std::span<const Mutation> open_batch() const { return batch_; }

  // Returns about the size that the open batch has when it is encoded.
  [[nodiscard]] size_t open_bytes() const { return batch_bytes_; }

  // Drops all but the first `size` mutations of the open batch, after their changes were undone.
  void truncate(size_t size);

  // Batches nest (EXEC around its commands): the outermost end hands on.
  void begin();
  void end();
  void end_turn();

  void emit(const Mutation& mutation) override;
  // Like emit(), but copies no bytes. REQUIRES: key and value stay valid until the batch has ended.
  void emit_borrowed(const Mutation& mutation);

  // The same for many mutations. An empty batch takes over their vector.
  void emit_all_borrowed(std::vector<Mutation> mutations);

  // Like emit_borrowed(), but only the value must stay valid.
  void emit_with_borrowed_value(const Mutation& mutation) {
    emit_borrowed(mutation);
    batch_.back().key = bytes_.copy(mutation.key);
  }

  // Copies the open batch's values of a keyspace, so that borrowed ones may be freed.
  void copy_values_of(DbIndex db);

  // The encoded form of the complete batch, or null. Whoever has that of a large batch sets it, so
  // that the listeners share one copy. It is reset when the batch ends.
  [[nodiscard]] SharedBytes& encoding() { return encoding_; }

  // The same for a small batch: the body of its encoding in the log's buffer, or empty.
  [[nodiscard]] std::string_view& encoded_body() { return encoded_body_; }

 private:
  void hand_on_text();
  void hand_on_batch();

  std::vector<BatchListener*> listeners_;
  std::vector<Mutation> batch_;
  ByteArena bytes_;  // keys and values of the batch
  std::string_view lent_;
  SharedBytes encoding_;
  std::string_view encoded_body_;
  size_t batch_bytes_ = 0;
  uint32_t depth_ = 0;
  uint64_t batches_ = 0;
  Breath breath_;
  TextListener* text_listener_ = nullptr;
  CommandText text_;
};

}  // namespace quoris::store
