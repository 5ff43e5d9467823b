// PubSub: channels, patterns and shard channels, and the sessions that are subscribed to them.
//
// A message is put into the output of its subscribers at once and leaves with the turn; its bytes
// are made once, whatever the number of subscribers. A slow subscriber delays nobody and is
// closed at client-output-buffer-limit's `pubsub`.
// Everything that a reply shows is in the order of the names.
#pragma once

#include <array>
#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "server/connection/session.h"

namespace quoris::server {

class Connections;
class Runtime;

class PubSub {
 public:
  enum class Kind : uint8_t { channel, pattern, shard_channel };

  using Subscribers = std::map<SessionId, Session*>;
  using Channels = std::map<std::string, Subscribers, std::less<>>;

  PubSub(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // Nothing happens if the session is subscribed (not subscribed) already.
  void subscribe(Session& session, Kind kind, std::string_view name);
  void unsubscribe(Session& session, Kind kind, std::string_view name);

  // The session is subscribed to nothing any more.
  void forget(Session& session);

  // Sends to subscribers of all nodes. Returns how many messages were sent to those of this one; a
  // session whose patterns match as well gets several.
  size_t publish(std::string_view channel, std::string_view message);
  size_t publish_to_shard(std::string_view channel, std::string_view message);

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

  // Channels that have subscribers.
  [[nodiscard]] const Channels& channels(Kind kind) const {
    return channels_[static_cast<size_t>(kind)];
  }

  [[nodiscard]] size_t subscribers(Kind kind, std::string_view name) const;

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

  void publish(Kind kind, std::string_view channel, std::string_view message);
  // Returns the number of receivers.
  size_t enqueue(Kind kind, std::string_view channel, std::string_view message);
  size_t send(const Subscribers& subscribers, std::initializer_list<std::string_view> parts);

  Runtime& runtime_;
  Connections& connections_;
  std::array<Channels, 3> channels_;
  bool is_holding_ = false;
  std::vector<Held> held_;
  std::string held_bytes_;
};

}  // namespace quoris::server
