// Feed: a connection on which one master names the keys that change. It is never reopened.
//
// The names arrive whenever any connection waits. The connection is a subscriber, so the server
// limits its buffer. Errc::unsupported means that the server doesn't offer this kind of feed.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "tools/common/client.h"
#include "tools/copy/marks.h"
#include "tools/keys/source_key.h"

namespace quoris::tools::copying {

enum class FeedKind : uint8_t { none, tracking, events };

// Runs an empty transaction. Errc::unsupported: the server refuses it.
[[nodiscard]] Status try_transaction(Client& master);

class Feed {
 public:
  // Marks the names that match `selection`. Both outlive this.
  Feed(const Client& master, const KeySelection& selection, Marks& marks);

  [[nodiscard]] Status open(FeedKind kind);

  // Waits for the names that the master has sent so far. After a failure the feed is useless.
  [[nodiscard]] Status sync() { return call({"PING"}); }

  // Proves that events are on for each type, in a transaction that creates and deletes `key`.
  [[nodiscard]] Status probe_events(Client& master, const std::string& key);

  // Returns whether the master has said, since the last call, that any key may have changed.
  [[nodiscard]] bool take_flush() { return std::exchange(has_flushed_, false); }

  [[nodiscard]] const HostPort& address() const { return client_.address(); }

 private:
  [[nodiscard]] Status call(std::initializer_list<std::string_view> words);
  void mark(std::string name);
  void on_value(resp::Value& value);
  void on_event(std::string_view channel, std::string message);

  Client client_;
  Connection* connection_ = nullptr;
  const KeySelection& selection_;
  Marks& marks_;
  std::optional<resp::Value> reply_;
  bool has_flushed_ = false;
  std::optional<std::string> probe_key_;
  std::set<std::string> awaited_events_;
};

}  // namespace quoris::tools::copying
