// Executor: runs clients' requests on the data, at the primary of their keys. The server is one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/member/contract/request.h"

namespace quoris::member {

// --- values that clients keep (CLIENT TRACKING). All of these are sent between nodes. ------------

// A client that wants to hear nothing of its own changes. Node 0: nobody.
struct Requester {
  NodeNumber node{0};
  uint64_t client = 0;  // the node's number for it

  bool operator==(const Requester&) const = default;
  static constexpr FieldList<&Requester::node, &Requester::client> kFields{};
};

struct ChangedKey {
  std::string key;
  Requester by;

  static constexpr FieldList<&ChangedKey::key, &ChangedKey::by> kFields{};
};

// Keys that a node has changed as their primary since it last said so. `is_all`: any may have
// changed.
struct ChangedKeys {
  bool is_all = false;
  std::vector<ChangedKey> keys;

  static constexpr FieldList<&ChangedKeys::is_all, &ChangedKeys::keys> kFields{};
};

// What commands change goes through the outbox.
class Executor {
 public:
  virtual ~Executor() = default;
  // REQUIRES: this node leads the partition and all changes of it are told.
  virtual void execute(PartitionIndex partition, std::string_view content, std::string& reply) = 0;

  // Answers a command that can't change anything from this node's copy, and leaves that as it is.
  // Returns false if only the primary can answer, because the reply depends on what has expired.
  [[nodiscard]] virtual bool read(PartitionIndex partition, std::string_view content,
                                  std::string& reply) = 0;

  // Returns true if the request that has just run called no write command. It may still have
  // changed the partition, by expiry or eviction.
  [[nodiscard]] virtual bool has_only_read() const { return false; }

  // Returns a part of `content` that is the same in all requests of a connection. Connections that
  // get the same text wait in one queue when there is no room for their replies.
  [[nodiscard]] virtual std::string_view client_of(std::string_view /*content*/) const {
    return {};
  }

  // --- values that clients keep
  // Names the node whose client the next request to be executed comes from.
  virtual void note_origin(NodeNumber /*node*/) {}

  // Returns the client whose command runs, if it wants to hear nothing of its own changes.
  [[nodiscard]] virtual Requester requester() const { return {}; }

  // Called when keys have changed elsewhere.
  virtual void on_changed(const ChangedKeys& /*changed*/) {}

  // --- requests that are traced
  // Returns the executor's number for the request that execute() has just run. 0: nobody traces it.
  [[nodiscard]] virtual uint64_t take_traced() { return 0; }

  // Called when the answer to the request of that number leaves.
  virtual void on_answered(uint64_t /*run*/) {}
};

}  // namespace quoris::member
