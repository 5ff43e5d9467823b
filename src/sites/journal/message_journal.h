// MessageJournal: takes the messages that this node publishes to the journal, and so to followers.
//
// A message is handed over when it leaves, so it follows the write that it tells of. A batch whose
// outcome is unknown is sent again. Where messages may be missing, the journal gets `PING 0`, at
// which a standby disconnects its subscribers.
// Limit: kBytesMax wait here, and as many are on their way.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/exec/pubsub.h"

namespace quoris::server {

class JournalClient;
class Runtime;
class Storage;

class MessageJournal final : public PubSub::Relay {
 public:
  static constexpr size_t kBytesMax = size_t{8} << 20;

  // All must outlive this object.
  MessageJournal(Runtime& runtime, Storage& storage, JournalClient& journal)
      : runtime_(runtime), storage_(storage), journal_(journal) {}

  void on_message(PubSub::Kind kind, std::string_view channel, std::string_view message) override;
  void on_loss() override;

  // Called in each turn, after its commands.
  void flush() {
    if (!waiting_.empty()) [[unlikely]]
      send();
  }

  void tick();

 private:
  [[nodiscard]] bool is_wanted() const;
  void send();
  void submit();

  Runtime& runtime_;
  Storage& storage_;
  JournalClient& journal_;
  std::string waiting_;  // commands
  std::string sent_;     // commands that the owner has not confirmed
  bool is_submitted_ = false;
  bool ends_with_loss_ = false;  // waiting_ does
};

}  // namespace quoris::server
