// MessageGate: holds a primary's messages and keyspace events until their writes have committed.
//
// Each partition's messages leave in order, and ahead of the answers to their requests. If the
// epoch ends first, the new primary says whether a write has survived. Its retry then doesn't run,
// so this node publishes. Otherwise this node drops the message, and the retry publishes it.
//
// Limits: kBytesMax and kWaitMaxUs. Messages beyond them are dropped.
// docs/protocol.md, "Messages".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "base/table_sizes.h"
#include "cluster/member/contract/stats.h"
#include "server/exec/pubsub.h"

namespace quoris::server {

class Runtime;
class Storage;

class MessageGate final : public PubSub::Gate {
 public:
  static constexpr size_t kBytesMax = size_t{64} << 20;
  static constexpr uint64_t kWaitMaxUs = 60'000'000;

  MessageGate(Runtime& runtime, Storage& storage, PubSub& pubsub)
      : runtime_(runtime), storage_(storage), pubsub_(pubsub) {}

  [[nodiscard]] bool hold(DbIndex db, const Caller* caller, PubSub::Message& message) override;
  void end_request(DbIndex db, bool needs_change) override;

  // Publishes the messages whose writes have committed. REQUIRES: no command runs.
  void release();

  void report_tables(TableSizes& tables) const { tables.add("uncommitted_message_bytes", bytes_); }

 private:
  enum class State : uint8_t { waiting, asked, committed, lost };

  // The messages of one request, or of expiry and eviction between two requests.
  struct Group {
    member::Position position;
    uint64_t since_us = 0;
    State state = State::waiting;
    bool is_open = true;  // its change may not have been counted yet
    std::vector<PubSub::Message> messages = {};
  };

  using Queue = std::deque<Group>;

  void close(PartitionIndex partition, Group& group);
  void write_empty_change(DbIndex db);
  void release(PartitionIndex partition, Queue& queue);
  void ask_new_primary(PartitionIndex partition, Group& group);
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  PubSub& pubsub_;
  std::map<PartitionIndex, Queue> queues_;  // none is empty
  size_t bytes_ = 0;
  uint64_t next_warning_us_ = 0;
};

}  // namespace quoris::server
