// ClientFilter: by what CLIENT KILL and CLIENT LIST choose connections.
//
// Sources: the pages of CLIENT KILL at redis.io (all up to MAXAGE of Redis 7.4) and at valkey.io
// (several ids, the other filters and those with NOT- of Valkey 9).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "command/args.h"

namespace quoris::access {
class User;
}

namespace quoris::server {

class Session;
struct Modules;
struct SentinelClient;

// Kinds of connections that TYPE names. Nobody is a replica or a master here.
enum class ClientType : uint8_t { normal, replica, pubsub, master };

// "normal", "replica" or "slave", "pubsub", "master" or "primary", whatever the case.
[[nodiscard]] std::optional<ClientType> parse_client_type(std::string_view word);

class ClientFilter {
 public:
  enum class Use : uint8_t { kill, list };

  [[nodiscard]] static ClientFilter of_address(std::string_view address);
  // Words and their values in turn; views of them stay in the filter. Unless SKIPME says otherwise,
  // `kill` skips the caller and `list` includes it.
  [[nodiscard]] static command::Parsed<ClientFilter> parse(std::span<const std::string_view> words,
                                                           Use use, Modules& node);

  // Whether parse() knows the word as the name of a filter.
  [[nodiscard]] static bool is_keyword(std::string_view word);

  // All that was asked for holds. `caller` is null if it is a client of another node.
  [[nodiscard]] bool matches(Modules& node, Session& session, const Session* caller) const;

  // Returns the connections to the sentinel port that match. They belong to no user.
  [[nodiscard]] std::vector<const SentinelClient*> sentinel_clients(Modules& node) const;

  // The values of the filter ID.
  [[nodiscard]] std::span<const SessionId> ids() const;

  // The filter has USER, and no ID.
  [[nodiscard]] bool selects_by_user() const;

  // Apart from SKIPME, the only condition is one id.
  [[nodiscard]] bool is_single_id() const { return conditions_.size() == 1 && ids().size() == 1; }

  // Closes this node's connections that match, and returns their number.
  [[nodiscard]] uint64_t kill(Modules& node, const Session* caller) const;

 private:
  enum class Part : uint8_t {
    id,
    type,
    address,
    local_address,
    ip,
    user,
    name,
    library_name,
    library_version,
    flags,
    capabilities,
    db,
    age_s,   // at least
    idle_s,  // the same
  };

  struct Condition {
    Part part = Part::id;
    bool is_negated = false;
    std::string_view text = {};
    int64_t number = 0;
    const access::User* user = nullptr;
    std::vector<SessionId> ids = {};
  };

  struct Word {
    std::string_view word;
    Part part;
    bool has_negation;
  };

  struct Subject;

  static const Word known_words[];

  // The condition that a word names, without its value.
  [[nodiscard]] static std::optional<Condition> condition_named(std::string_view word);
  [[nodiscard]] static command::Parsed<Done> read_value(Condition& condition,
                                                        std::string_view value, Modules& node);
  [[nodiscard]] static bool holds(const Condition& condition, Modules& node, const Subject& client);
  [[nodiscard]] bool all_hold(Modules& node, const Subject& client) const;

  void add(Condition condition);

  std::vector<Condition> conditions_;
  bool skips_caller_ = true;
};

}  // namespace quoris::server
