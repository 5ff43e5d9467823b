// StreamFramer: cuts a source's replication stream after whole commands and transactions.
//
// It skips arguments by their lengths, and reads only the few commands that concern the link. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "resp/request_reader.h"

namespace quoris::server {

// A larger command or transaction is received only if the node has the memory for its copies.
inline constexpr size_t kLargePieceBytes = size_t{2} << 20;

// Whole commands and transactions, as the source has sent them.
struct StreamPiece {
  std::string bytes{};
  std::optional<uint64_t> database{};  // of its last SELECT
  int64_t time_ms = 0;                 // of its last PING that has a time; else 0
  bool asks_for_ack = false;
  bool has_lost_messages = false;  // it has `PING 0` (journal/message_journal.h)
  bool has_sentinel_hello = false;
};

class StreamFramer {
 public:
  // A transaction may be this large even if the limit for one command is lower.
  static constexpr size_t kTransactionBytesMax = size_t{1} << 30;

  // An error is final, and explains why the link ends. take() still returns what preceded it.
  [[nodiscard]] Status add(std::string_view bytes, const resp::RequestLimits& limits);

  // Returns all that is complete, which may be nothing.
  [[nodiscard]] StreamPiece take();

  // The command or transaction that has begun. REQUIRES: take() has followed the last add().
  struct Incomplete {
    size_t bytes = 0;   // including the announced rest of the current argument
    size_t memory = 0;  // already allocated for it
    bool is_transaction = false;
    bool is_set = false;
  };

  [[nodiscard]] Incomplete incomplete() const;

 private:
  enum class Scan : uint8_t { done, incomplete, damaged };
  enum class Name : uint8_t { other, multi, exec, select, ping, replconf, publish };

  [[nodiscard]] Scan scan_length(char type, size_t& at, uint64_t& length) const;
  [[nodiscard]] Scan scan_command(size_t bulk_max);
  void read_name(std::string_view word);
  void read_argument(std::string_view word);

  std::string buffer_;
  size_t whole_ = 0;    // the bytes of buffer_ that take() returns
  size_t command_ = 0;  // where the current command begins
  size_t scanned_ = 0;
  size_t awaited_ = 0;  // the bytes that the current argument lacks
  uint64_t words_ = 0;  // of the current command; 0: its header is incomplete
  uint64_t word_ = 0;
  Name name_ = Name::other;
  bool is_in_transaction_ = false;
  std::optional<uint64_t> selected_;  // even within a transaction
  StreamPiece piece_;
};

}  // namespace quoris::server
