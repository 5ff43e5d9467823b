// MessageGate: holds a primary's messages and keyspace events until their writes have committed.
//
// Each partition's messages leave in order, and ahead of the answers to their requests. If the
// epoch ends first, the new primary says whether a write has survived. Its retry then doesn't run,
// so this node publishes. Otherwise this node drops the message, and the retry publishes it.
//
// Limits: the gate is *full* at kBytesMax. New writes then wait, so only the running request and
// expiring keys add to it. A gate that is full for kFullMaxUs is *stalled*: it lets writes run, and
// drops their messages. A message is also dropped if its write takes longer than kWaitMaxUs.
// docs/internals/notifications.md, "Messages".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/table_sizes.h"
#include "cluster/member/contract/message_audience.h"
#include "cluster/member/contract/stats.h"
#include "server/exec/pubsub.h"

namespace quoris::server {

class Runtime;
class Storage;

class MessageGate final : public PubSub::Gate {
 public:
  static constexpr size_t kBytesMax = size_t{64} << 20;
  static constexpr uint64_t kFullMaxUs = 10'000'000;
  static constexpr uint64_t kWaitMaxUs = 60'000'000;

  MessageGate(Runtime& runtime, Storage& storage, PubSub& pubsub,
              const member::MessageAudience& audience)
      : runtime_(runtime), storage_(storage), pubsub_(pubsub), audience_(audience) {}

  // Returns false if writes have to wait.
  [[nodiscard]] bool has_room() const { return bytes_ < bytes_max_ || is_stalled_; }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  [[nodiscard]] bool holds_messages(PartitionIndex index) const { return queues_.contains(index); }

  // For tests.
  void set_limit(size_t bytes) { bytes_max_ = bytes; }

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
    size_t released = 0;  // how many of them have left
  };

  using Queue = std::deque<Group>;

  void close(PartitionIndex partition, Group& group);
  void write_empty_change(DbIndex db);
  void release(PartitionIndex partition, Queue& queue);
  // Publishes or drops the group's messages. Returns false if the rest has to wait for a link.
  [[nodiscard]] bool empty_group(Group& group);
  [[nodiscard]] bool may_have_subscriber(const PubSub::Message& message) const;
  void check_stall();
  void ask_new_primary(PartitionIndex partition, Group& group);
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  PubSub& pubsub_;
  const member::MessageAudience& audience_;
  std::map<PartitionIndex, Queue> queues_;  // none is empty
  size_t bytes_ = 0;
  size_t bytes_max_ = kBytesMax;
  size_t burst_bytes_ = 0;  // published since a link became congested
  std::optional<uint64_t> full_since_us_;
  bool is_stalled_ = false;
};

}  // namespace quoris::server
