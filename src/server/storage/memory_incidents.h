// MemoryIncidents: logs and counts the clients that the memory budget has refused or disconnected.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/log_limiter.h"

namespace quoris::server {

class Caller;
class Runtime;
class StorageOwner;

enum class MemoryAction : uint8_t { refused, disconnected };

// Returns true if the RESP reply begins with one of the errors for a lack of memory.
[[nodiscard]] bool is_memory_error(std::string_view reply);

class MemoryIncidents {
 public:
  static constexpr size_t kNameBytesMax = 128;

  struct Labels {
    std::string client;  // the host, without its port
    std::string user;
    std::string command;
    std::string_view action;

    friend auto operator<=>(const Labels&, const Labels&) = default;
  };

  struct Client {
    std::string address;
    std::string name = {};
    std::string user = {};
    bool is_forwarded = false;  // only logged: the client's node knows the user, and counts it
  };

  MemoryIncidents(Runtime& runtime, StorageOwner& owner) : runtime_(runtime), owner_(owner) {}

  // `command` is a name from the command table, or empty. `reason` is a clause for the log, such
  // as "its unread replies take 5000 bytes".
  void report(MemoryAction action, const Caller& caller, std::string_view command,
              std::string_view reason);

  // The same in two steps, for memory that may outlive its caller.
  [[nodiscard]] Client client_of(const Caller& caller) const;
  void report(MemoryAction action, const Client& client, std::string_view command,
              std::string_view reason);

  // The number of entries is bounded: the rarest one gives way to a new one.
  [[nodiscard]] const std::map<Labels, uint64_t>& counts() const { return counts_; }

 private:
  Runtime& runtime_;
  StorageOwner& owner_;
  std::map<Labels, uint64_t> counts_;
  LogLimiter refusal_limiter_;
};

}  // namespace quoris::server
