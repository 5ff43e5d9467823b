// IndexWaits: decides which requests wait for this node's indexes before they start.
//
// A write waits while its client is throttled. An EXEC waits for the builds of the indexes that it
// queries, because it can't pause once it runs. A waiting request holds nothing, and its caller
// asks again in each turn.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::search {
class LiveIndex;
}

namespace quoris::server {

class Runtime;
class Storage;
struct Planned;
struct Transaction;

class IndexWaits {
 public:
  IndexWaits(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // For the next command of one of this node's sessions.
  [[nodiscard]] bool must_wait(const Planned& planned);

  // Returns the index whose build the EXEC of the client at this address must wait for, or null.
  [[nodiscard]] search::LiveIndex* awaited_build(std::string_view client,
                                                 const Transaction& transaction);

  // Returns true if the client's running EXEC has waited for its query's whole TIMEOUT.
  [[nodiscard]] bool has_timed_out(std::string_view client);

  // Forgets the waits that have ended. Called once a second.
  void on_second();

  [[nodiscard]] size_t size() const { return waits_.size(); }

 private:
  struct Wait {
    uint64_t until_ns = 0;
    std::optional<uint64_t> ran_in_turn{};
    bool is_fresh = true;  // its EXEC has asked since on_second()
  };

  [[nodiscard]] bool runs_on_own_indexes(const Transaction& transaction) const;

  Runtime& runtime_;
  Storage& storage_;
  std::map<std::string, Wait, std::less<>> waits_;  // at most one per connection
};

}  // namespace quoris::server
