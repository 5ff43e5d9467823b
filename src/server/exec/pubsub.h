// PubSub: channels, patterns and shard channels, and the sessions that are subscribed to them.
//
// A message is put into the output of its subscribers at once and leaves with the turn; its bytes
// are made once, whatever the number of subscribers. A slow subscriber delays nobody and is
// closed at client-output-buffer-limit's `pubsub`, or by the memory budget. So is a subscriber
// whose message had to be dropped.
// On a standalone node, a message that may announce a write waits in that output for the log.
// Everything that a reply shows is in the order of the names.
#pragma once

#include <array>
#include <functional>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "server/connection/session.h"
#include "server/storage/memory_budget.h"

namespace quoris::server {

class Connections;
class Runtime;

class PubSub final : private MemoryHolders {
 public:
  enum class Kind : uint8_t { channel, pattern, shard_channel };
  static constexpr std::array kKinds = {Kind::channel, Kind::pattern, Kind::shard_channel};

  using Subscribers = std::map<SessionId, Session*>;
  using Channels = std::map<std::string, Subscribers, std::less<>>;

  PubSub(Runtime& runtime, Connections& connections);
  ~PubSub() override;
  PubSub(const PubSub&) = delete;
  PubSub& operator=(const PubSub&) = delete;

  // The listener is called whenever the number of subscribers of a name has changed.
  void set_listener(std::function<void(Kind, std::string_view name)> listener) {
    listener_ = std::move(listener);
  }

  // Nothing happens if the session is subscribed (not subscribed) already.
  void subscribe(Session& session, Kind kind, std::string_view name);
  void unsubscribe(Session& session, Kind kind, std::string_view name);

  // The session is subscribed to nothing any more.
  void forget(Session& session);

  // Sends to subscribers of all nodes. Returns how many messages were sent to those of this one; a
  // session whose patterns match as well gets several.
  size_t publish(Kind kind, std::string_view channel, std::string_view message);

  // Like publish(), for a client's PUBLISH. Its message doesn't wait for other clients' writes.
  size_t publish_for(Session& publisher, Kind kind, std::string_view channel,
                     std::string_view message);

  // Returns false if the copies of the session's message don't fit into memory.
  [[nodiscard]] bool admit(Session& session, Kind kind, std::string_view channel,
                           std::string_view message);

  // Disconnects the channel's subscribers on all nodes, because a message was dropped.
  void note_lost(std::string_view channel);

  // Disconnects this node's subscribers of the channel, or of all channels.
  void disconnect_subscribers(std::optional<std::string_view> channel);

  // Returns the kind of channel to which PUBLISH or SPUBLISH sends, or nothing for other commands.
  [[nodiscard]] static std::optional<Kind> published_by(const command::Command& command);

  // While muted, publish() only counts. It is for a message that another node has published.
  void set_muted(bool is_muted) { is_muted_ = is_muted; }

  // Between hold() and release(), published messages are queued instead of sent. The publisher is
  // told how many subscribers they would reach now.
  void hold() { is_holding_ = true; }

  void release();

  [[nodiscard]] size_t held() const { return held_.size(); }

  [[nodiscard]] size_t held_memory() const {
    return held_.size() * sizeof(Held) + held_bytes_.size();
  }

  struct Message {
    Kind kind = Kind::channel;
    std::string channel;
    std::string text;
  };

  // In a cluster, holds messages until the writes that they tell of have committed.
  class Gate {
   public:
    virtual ~Gate() = default;
    // Returns true if the message is held. `caller` is null outside a request.
    [[nodiscard]] virtual bool hold(DbIndex db, const Caller* caller, Message& message) = 0;
    // Called after the changes of a request that has published.
    virtual void end_request(DbIndex db, bool needs_change) = 0;
  };

  void set_gate(Gate& gate) { gate_ = &gate; }

  // Takes the messages that leave this node to the site's followers. They raise keyspace events
  // themselves, and get none.
  class Relay {
   public:
    virtual ~Relay() = default;
    virtual void on_message(Kind kind, std::string_view channel, std::string_view message) = 0;
    virtual void on_loss() = 0;
  };

  void set_relay(Relay& relay) { relay_ = &relay; }

  // The followers may have missed messages.
  void relay_loss();

  // This standby may have missed messages of its source: see `pubsub-disconnect-on-loss`.
  void note_source_loss();

  // Between these two calls, messages belong to the request that `caller` runs at a primary.
  void begin_request(const Caller& caller) { request_ = {.caller = &caller}; }

  void end_request(bool has_written) {
    const Request request = std::exchange(request_, {});
    if (request.is_gated) [[unlikely]]
      gate_->end_request(request.caller->db, request.has_own_message && !has_written);
  }

  [[nodiscard]] static bool is_event_channel(std::string_view channel) {
    return channel.starts_with("__keyspace@") || channel.starts_with("__keyevent@");
  }

  // Publishes a keyspace event about a key in `db`.
  void publish_event(DbIndex db, std::string_view channel, std::string_view message);

  // Returns the first `count` queued messages.
  [[nodiscard]] std::vector<Message> copy_held(size_t count) const;

  void publish(const Message& message) { publish(message.kind, message.channel, message.text); }

  // Drops all but the first `count` queued messages.
  void drop_held(size_t count);

  // Sends to subscribers of this node only.
  size_t deliver(std::string_view channel, std::string_view message);
  size_t deliver_to_shard(std::string_view channel, std::string_view message);

  // Somebody might get what publish() sends.
  [[nodiscard]] bool has_subscribers() const;

  // Returns the number of names of all kinds that have subscribers on this node.
  [[nodiscard]] size_t size() const;

  // Channels that have subscribers.
  [[nodiscard]] const Channels& channels(Kind kind) const {
    return channels_[static_cast<size_t>(kind)];
  }

  [[nodiscard]] size_t subscribers(Kind kind, std::string_view name) const;

  // Returns how many messages this node's subscribers would get.
  [[nodiscard]] size_t receivers(Kind kind, std::string_view channel) const;

  // What a session is subscribed to.
  [[nodiscard]] static Subscriptions::Names& names(Subscriptions& subscriptions, Kind kind);

 private:
  // A queued message. Its channel and its text follow each other in held_bytes_.
  struct Held {
    Kind kind = Kind::channel;
    size_t offset = 0;
    size_t channel_size = 0;
    size_t message_size = 0;
  };

  struct Request {
    const Caller* caller = nullptr;
    bool has_own_message = false;  // it has called PUBLISH, and not only caused keyspace events
    bool is_gated = false;
  };

  // The holders are the messages that wait for the links to other nodes.
  void list_holders(std::vector<MemoryHolder>& holders) override;

  // `db` is the keyspace that the message tells of, if it has one.
  size_t route(std::optional<DbIndex> db, Kind kind, std::string_view channel,
               std::string_view message);
  [[nodiscard]] std::optional<DbIndex> request_db() const;
  // Returns true if this node's subscribers get the message now.
  [[nodiscard]] bool send_to_cluster(std::optional<DbIndex> db, Kind kind, std::string_view channel,
                                     std::string_view message);
  template <class Visit>
  void for_each_receiver(Kind kind, std::string_view channel, const Visit& visit) const;
  void relay(Kind kind, std::string_view channel, std::string_view message);
  void enqueue(Kind kind, std::string_view channel, std::string_view message);
  size_t send(const Subscribers& subscribers, std::initializer_list<std::string_view> parts);

  Runtime& runtime_;
  Connections& connections_;
  std::array<Channels, 3> channels_;
  std::function<void(Kind, std::string_view)> listener_;
  Gate* gate_ = nullptr;
  Relay* relay_ = nullptr;
  Request request_;
  bool is_muted_ = false;
  bool is_holding_ = false;
  bool is_unrelated_ = false;  // the message being sent follows from no unacknowledged write
  std::vector<Held> held_;
  std::string held_bytes_;
};

}  // namespace quoris::server
