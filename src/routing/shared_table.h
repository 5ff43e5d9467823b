// SharedTable: copies a table that each node keeps, such as its subscriptions, to all other nodes.
//
// A node sends its changes in numbered updates, which may be lost. A receiver that sees a gap, or
// meets a new process, reads that node's table page by page. Entries carry whole values, so pages
// and updates can be applied in their order of arrival. Heartbeats reveal a lost last update.
// Members that are down take no part.
// Input from peers is validated, never asserted.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/member/notification.h"

namespace quoris::server {

class NodeQueries;
class Runtime;

class SharedTable {
 public:
  // The most bytes of entries in one message. An entry above either limit is not shared.
  static constexpr size_t kBytesMax = size_t{768} << 10;
  static constexpr size_t kKeyBytesMax = size_t{64} << 10;
  static constexpr uint64_t kTickUs = 100'000;

  // A state of one node's table.
  struct Version {
    BootNumber boot{0};
    uint64_t updates = 0;

    auto operator<=>(const Version&) const = default;
    static constexpr FieldList<&Version::boot, &Version::updates> kFields{};
  };

  // `kind` carries the table's messages, and `sync_kind` the queries of synchronize().
  SharedTable(Runtime& runtime, NodeQueries& queries, member::Notification::Kind kind,
              member::Notification::Kind sync_kind)
      : runtime_(runtime), queries_(queries), kind_(kind), sync_kind_(sync_kind) {}

  SharedTable(const SharedTable&) = delete;
  SharedTable& operator=(const SharedTable&) = delete;
  virtual ~SharedTable() = default;

  // Starts the table's timer. REQUIRES: the node serves replicated data.
  void begin() { tick(); }

  // REQUIRES: no command runs.
  void receive(const member::Notification& notification);

  [[nodiscard]] bool has_changes() const { return changed_bytes_ > 0; }

  void send_changes();

  // Returns the version of this node's table, including the changes that are still to be sent.
  [[nodiscard]] Version version() const;
  // Returns true if this node has the owner's whole table, in this version or a later one.
  [[nodiscard]] bool has_version(NodeNumber owner, const Version& wanted) const;

  // Returns the number of unsent changes and of open calls of synchronize().
  [[nodiscard]] size_t pending() const {
    return changes_.size() + in_round_.size() + next_round_.size();
  }

  // Sets a function for the table's timer to call, at intervals of at least kTickUs.
  void set_tick_listener(std::function<void()> listener) { tick_listener_ = std::move(listener); }

  // Calls `done` in a later turn, once all nodes have each other's changes up to now. It gives up
  // on a node that does not answer in time.
  void synchronize(std::function<void()> done);

 protected:
  struct Entry {
    std::string key;    // never empty
    std::string value;  // empty: the entry was removed

    static constexpr FieldList<&Entry::key, &Entry::value> kFields{};
  };

  // Takes an entry. Returns false if it takes no more.
  using Visit = std::function<bool(Entry)>;

  void note_change(Entry entry);

  // Visits this node's entries in ascending order, from the key `begin` on.
  virtual void list(std::string_view begin, const Visit& visit) const = 0;
  virtual void apply(NodeNumber owner, const Entry& entry) = 0;
  // Drops the owner's entries from `begin` on and before `end`. An empty `end` means no bound.
  virtual void erase(NodeNumber owner, std::string_view begin, std::string_view end) = 0;

  [[nodiscard]] Runtime& runtime() const { return runtime_; }

 private:
  // The values are sent between nodes.
  enum class Type : uint8_t { update = 1, heartbeat = 2, request = 3, page = 4 };

  struct Message {
    Type type = Type::heartbeat;
    NodeNumber from{0};
    BootNumber boot{0};
    uint64_t updates = 0;  // how many the sender has sent
    std::string begin{};   // of a page
    std::string end{};     // the first key of the next page; empty after the last one
    std::vector<Entry> entries{};

    static constexpr FieldList<&Message::type, &Message::from, &Message::boot, &Message::updates,
                               &Message::begin, &Message::end, &Message::entries>
        kFields{};
  };

  // This node's view of another node's table.
  struct Peer {
    BootNumber boot{0};
    uint64_t updates = 0;
    bool is_complete = false;
    std::string next_page{};
    unsigned requests = 0;      // for that page
    uint64_t request_tick = 0;  // when to request it again
  };

  void tick();
  // Returns true if the member is another node that takes part.
  [[nodiscard]] bool is_peer(NodeNumber number) const;
  void send(NodeNumber to, Message message);
  void broadcast(const Message& message);
  void request_page(NodeNumber from, Peer& peer);
  void send_page(NodeNumber to, const std::string& begin);
  void take(const Message& message);
  void answer_sync(const member::Notification& query);
  void begin_round();
  void end_round(const std::vector<std::string>& answers, size_t asked);

  Runtime& runtime_;
  NodeQueries& queries_;
  member::Notification::Kind kind_;
  member::Notification::Kind sync_kind_;
  std::function<void()> tick_listener_;
  uint64_t ticks_ = 0;
  uint64_t updates_ = 0;
  std::map<std::string, std::string> changes_;  // incomplete once changed_bytes_ is above the limit
  size_t changed_bytes_ = 0;
  std::map<NodeNumber, Peer> peers_;
  // The callers of synchronize(). Each has an open reply slot, which limits their number.
  std::vector<std::function<void()>> in_round_;
  std::vector<std::function<void()>> next_round_;
  uint64_t round_tick_ = 0;  // when the callers in `in_round_` began their first round
};

}  // namespace quoris::server
