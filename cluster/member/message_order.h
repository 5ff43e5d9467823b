// MessageOrder: delivers Pub/Sub messages in causal order, although each travels on its own link.
//
// A node numbers the messages that it publishes. It also keeps a vector clock: the highest number
// that it knows of for each other node. The clock travels with each message, and ahead of data
// frames. So a message that follows another one through a request, a reply or a commit names that
// one, and a receiver holds it until the earlier one is delivered.
//
// A node that is not sent a message gets a *skip notice* instead, which carries only the number of
// the publisher's latest message. One notice covers any number of messages.
//
// Messages may be lost, so none is held for longer than kWaitUs, and numbers that this node has
// known for longer are not passed on. Input from peers is validated, never asserted.
// Pure. Source: Birman, Schiper and Stephenson 1991 (CBCAST).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/member/notification.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {

class MessageOrder {
 public:
  // A longer wait keeps the order across slower links, but one lost message delays others longer.
  static constexpr uint64_t kWaitUs = 500'000;
  // Above this size of held messages, they are delivered without waiting.
  static constexpr size_t kHeldBytesMax = size_t{16} << 20;
  // A longer text is sent in parts, because a frame of the bus is limited. With its header, a part
  // fits an allocation of 512 KiB.
  static constexpr size_t kPartBytes = size_t{508} << 10;
  // The first parts of a message are dropped if no further part arrives for this long.
  static constexpr uint64_t kPartWaitUs = 30'000'000;

  MessageOrder(NodeNumber self, BootNumber boot);

  // `take_memory` is asked while a long message arrives. If it refuses, release() returns a
  // `messages_lost` in place of the message.
  void set_memory_check(std::function<bool(size_t bytes)> take_memory) {
    take_memory_ = std::move(take_memory);
  }

  // Returns what publish() allocates at most.
  [[nodiscard]] size_t memory_to_publish(const MessageView& message, uint64_t now_us) const;

  struct Published {
    std::vector<Notification> parts;  // to be sent to every other node that is not skipped
    bool is_held = false;             // this node's subscribers get the message from release()
  };

  [[nodiscard]] Published publish(const MessageView& message, uint64_t now_us);

  struct Origin {
    NodeNumber node{0};
    uint32_t boot = 0;    // see short_boot()
    uint64_t number = 0;  // the same for all parts of a message
  };

  // Returns as much of a boot number as a message carries.
  [[nodiscard]] static uint32_t short_boot(BootNumber boot) {
    return static_cast<uint32_t>(raw(boot) << kMessageBitsPerBoot >> kMessageBitsPerBoot);
  }

  // Returns nothing if the notification is no part of a message.
  [[nodiscard]] static std::optional<Origin> origin_of(const Notification& part);

  // Records whether the latest published message was withheld from `to`.
  void set_skipped(NodeNumber to, bool is_skipped);

  // Returns the nodes that are due a skip notice.
  [[nodiscard]] const std::set<NodeNumber>& skipped() const { return skipped_; }

  [[nodiscard]] std::optional<Notification> take_skip_notice(NodeNumber to);

  // A node without subscribers holds no messages, because its skip notices may come late.
  void set_has_subscribers(bool has_subscribers) { has_subscribers_ = has_subscribers; }

  // Returns true if the clock has advanced since the last clock_for(to).
  [[nodiscard]] bool has_news_for(NodeNumber to) const;
  // Returns what must be sent to `to` ahead of the next data frame, if anything.
  [[nodiscard]] std::optional<Notification> clock_for(NodeNumber to, uint64_t now_us);

  // Handles a received notification. Returns false if it is of no kind that this class sends.
  [[nodiscard]] bool take(const Notification& notification, uint64_t now_us);

  [[nodiscard]] bool has_held() const { return held_bytes_ > 0; }

  // Appends the messages that may be delivered now, in their order.
  void release(uint64_t now_us, std::vector<Notification>& out);

  // Forgets former members, because the next holder of a node number counts its messages anew.
  void keep_members(const topology::ClusterMap& map, uint64_t now_us);
  void drop_incomplete(uint64_t now_us);

  // Returns the bytes of held and of incomplete messages.
  [[nodiscard]] size_t bytes() const;

 private:
  static constexpr unsigned kMessageBitsPerBoot = 44;

  // Identifies a message. The high bits of `number` are the boot number of its publisher.
  struct Stamp {
    NodeNumber node{0};
    uint64_t number = 0;

    static constexpr FieldList<&Stamp::node, &Stamp::number> kFields{};
  };

  // Precedes the message's text in an `ordered_message`.
  struct Header {
    Stamp stamp;
    std::vector<Stamp> after;
    bool is_shard = false;
    uint64_t offset = 0;  // of this part in the text
    bool is_last = true;

    static constexpr FieldList<&Header::stamp, &Header::after, &Header::is_shard, &Header::offset,
                               &Header::is_last>
        kFields{};
  };

  struct Held {
    Notification message;
    uint64_t number = 0;
    std::vector<Stamp> after;
    uint64_t since_us = 0;

    [[nodiscard]] size_t bytes() const {
      return sizeof(Held) + message.subject.size() + message.text.size();
    }
  };

  // A node, as a publisher and as a receiver of the clock.
  struct Peer {
    uint64_t known = 0;  // the clock's entry
    uint64_t known_us = 0;
    uint64_t known_version = 0;
    uint64_t told_version = 0;
    uint64_t arrived = 0;  // no message up to this number is waited for
    std::deque<Held> held;
    uint64_t partial_us = 0;      // when its last part arrived
    uint64_t partial_number = 0;  // the message whose first parts are in `partial`
    std::string partial;
  };

  void learn(const Stamp& stamp, uint64_t now_us);
  // Returns the recent entries of the clock that have changed after `version`.
  [[nodiscard]] std::vector<Stamp> clock(uint64_t version, uint64_t now_us) const;
  void take_message(const Notification& part, uint64_t now_us);
  [[nodiscard]] bool append_part(std::string& text, std::string_view part) const;
  [[nodiscard]] bool must_hold_own(const std::vector<Stamp>& after) const;
  void hold(NodeNumber publisher, Held held);
  [[nodiscard]] bool are_delivered(const std::vector<Stamp>& stamps) const;
  void deliver_first(Peer& publisher, std::vector<Notification>& out);
  // Ends the wait of one overdue message. Returns false if there is none.
  [[nodiscard]] bool give_up(uint64_t now_us, std::vector<Notification>& out);

  NodeNumber self_;
  std::map<NodeNumber, Peer> peers_;  // includes this node
  uint64_t version_ = 0;              // counts the changes of the clock
  size_t held_bytes_ = 0;
  std::set<NodeNumber> skipped_;
  bool has_subscribers_ = true;
  std::function<bool(size_t)> take_memory_;
};

}  // namespace quoris::member
