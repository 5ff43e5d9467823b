#include "admin/commands/client_filter.h"

#include <fmt/format.h>

#include <algorithm>

#include "admin/modules.h"
#include "base/text.h"
#include "command/valkey_errors.h"
#include "sentinel/sentinel.h"
#include "server/exec/watching.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;
using command::Parsed;

// All that CLIENT LIST may show in Valkey 9.1, though no client here has some of them.
constexpr std::string_view kFlags = "ABEIMNOPRSTUbcdeirtux";

}  // namespace

// A session, or a connection to the sentinel port.
struct ClientFilter::Subject {
  SessionId id;
  const Stream& stream;
  ClientType type;
  std::string_view name;
  std::string_view library_name;
  std::string_view library_version;
  int64_t created_s;
  int64_t last_active_ms;
  Session* session = nullptr;
  std::string_view flags = {};  // only without a session
};

const ClientFilter::Word ClientFilter::known_words[] = {
    {"ID", Part::id, true},
    {"TYPE", Part::type, true},
    {"ADDR", Part::address, true},
    {"LADDR", Part::local_address, true},
    {"IP", Part::ip, true},
    {"USER", Part::user, true},
    {"NAME", Part::name, true},
    {"LIB-NAME", Part::library_name, true},
    {"LIB-VER", Part::library_version, true},
    {"FLAGS", Part::flags, true},
    {"CAPA", Part::capabilities, true},
    {"DB", Part::db, true},
    {"MAXAGE", Part::age_s, false},
    {"IDLE", Part::idle_s, false},
};

std::optional<ClientType> parse_client_type(std::string_view word) {
  if (is(word, "normal")) return ClientType::normal;
  if (is(word, "replica") || is(word, "slave")) return ClientType::replica;
  if (is(word, "pubsub")) return ClientType::pubsub;
  if (is(word, "master") || is(word, "primary")) return ClientType::master;
  return std::nullopt;
}

ClientFilter ClientFilter::of_address(std::string_view address) {
  ClientFilter filter;
  filter.conditions_.push_back({.part = Part::address, .text = address});
  filter.skips_caller_ = false;
  return filter;
}

std::optional<ClientFilter::Condition> ClientFilter::condition_named(std::string_view word) {
  constexpr std::string_view kNot = "NOT-";
  const bool is_negated = is(word.substr(0, kNot.size()), kNot);
  if (is_negated) word.remove_prefix(kNot.size());
  for (const Word& known : known_words) {
    if (is(word, known.word) && (known.has_negation || !is_negated)) {
      return Condition{.part = known.part, .is_negated = is_negated};
    }
  }
  return std::nullopt;
}

bool ClientFilter::is_keyword(std::string_view word) {
  return is(word, "SKIPME") || condition_named(word).has_value();
}

Parsed<ClientFilter> ClientFilter::parse(std::span<const std::string_view> words, Use use,
                                         Modules& node) {
  ClientFilter filter;
  filter.skips_caller_ = use == Use::kill;
  for (size_t i = 0; i < words.size();) {
    const std::string_view word = words[i++];
    if (i == words.size()) return std::string(errors::kSyntax);
    if (is(word, "SKIPME") && (is(words[i], "YES") || is(words[i], "NO"))) {
      filter.skips_caller_ = is(words[i++], "YES");
      continue;
    }
    std::optional<Condition> condition = condition_named(word);
    if (!condition) return std::string(errors::kSyntax);
    const bool is_id = condition->part == Part::id;
    // CLIENT KILL needs at least one id: an empty NOT-ID would select every connection.
    size_t end = is_id && use == Use::list ? i : i + 1;
    while (is_id && end < words.size() && parse_int64(words[end])) ++end;
    for (; i < end; ++i) {
      if (const auto read = read_value(*condition, words[i], node); !read) return read.error();
    }
    filter.add(std::move(*condition));
  }
  return filter;
}

// A repeated ID adds ids, and a repeated filter of one value replaces that value. FLAGS and negated
// filters all apply, so that repeating one never widens what CLIENT KILL closes.
void ClientFilter::add(Condition condition) {
  const auto earlier = std::ranges::find_if(conditions_, [&](const Condition& other) {
    return other.part == condition.part && !other.is_negated;
  });
  if (earlier == conditions_.end() || condition.is_negated || condition.part == Part::flags) {
    conditions_.push_back(std::move(condition));
  } else if (condition.part == Part::id) {
    earlier->ids.insert(earlier->ids.end(), condition.ids.begin(), condition.ids.end());
  } else {
    *earlier = std::move(condition);
  }
}

Parsed<Done> ClientFilter::read_value(Condition& condition, std::string_view value, Modules& node) {
  condition.text = value;
  const auto number = parse_int64(value);
  switch (condition.part) {
    case Part::id:
      if (!number || *number < 1) return std::string(errors::kClientIdNotPositive);
      condition.ids.push_back(SessionId{static_cast<uint64_t>(*number)});
      break;
    case Part::type: {
      const auto type = parse_client_type(value);
      if (!type) return errors::unknown_client_type(value);
      condition.number = static_cast<int64_t>(*type);
      break;
    }
    case Part::user:
      condition.user = node.exec.rights().find(value);
      if (condition.user == nullptr) return errors::no_such_user(value);
      break;
    case Part::age_s:
    case Part::idle_s: {
      const std::string_view name = condition.part == Part::age_s ? "maxage" : "idle";
      if (!number) return errors::not_an_integer(name);
      if (*number < 1) return errors::not_above_zero(name);
      condition.number = *number;
      break;
    }
    case Part::db: {
      const std::string_view name = condition.is_negated ? "NOT-DB" : "DB";
      const auto databases = static_cast<int64_t>(node.runtime.client_databases());
      if (!number) return errors::not_an_integer(name);
      if (*number < 0 || *number >= databases) return errors::no_such_db(name, databases);
      condition.number = *number;
      break;
    }
    case Part::flags:
      if (value.find_first_not_of(kFlags) != std::string_view::npos) {
        return errors::unknown_client_flags(value, condition.is_negated);
      }
      break;
    case Part::capabilities:
      if (value.find_first_not_of('r') != std::string_view::npos) {
        return errors::unknown_client_capability(value, condition.is_negated);
      }
      break;
    default:
      break;
  }
  return Done{};
}

bool ClientFilter::holds(const Condition& condition, Modules& node, const Subject& client) {
  Session* const session = client.session;
  const std::string_view text = condition.text;
  switch (condition.part) {
    case Part::id:
      return std::ranges::find(condition.ids, client.id) != condition.ids.end();
    case Part::type:
      return condition.number == static_cast<int64_t>(client.type);
    case Part::address:
      return text == client.stream.peer_address();
    case Part::local_address:
      return text == client.stream.local_address();
    case Part::ip: {
      const std::string address(client.stream.peer_address());
      const std::string_view host = std::string_view(address).substr(0, address.rfind(':'));
      // An IPv6 address matches with and without its brackets.
      return text == host || (host.starts_with('[') && text == host.substr(1, host.size() - 2));
    }
    case Part::user:
      return session != nullptr && condition.user == session->user;
    case Part::name:
      return text == client.name;
    case Part::library_name:
      return text == client.library_name;
    case Part::library_version:
      return text == client.library_version;
    case Part::flags: {
      const std::string flags =
          session == nullptr
              ? std::string(client.flags)
              : session->flags_text(watched_keys_changed(node.runtime, node.exec, *session));
      return std::ranges::all_of(
          text, [&flags](char flag) { return flags.find(flag) != std::string::npos; });
    }
    case Part::capabilities:
      return text.empty() || (session != nullptr && session->follows_redirects);
    case Part::db:
      return condition.number == (session != nullptr ? raw(session->db) : 0);
    case Part::age_s:
      return node.runtime.now_ms() / 1000 - client.created_s >= condition.number;
    case Part::idle_s:
      return (node.runtime.now_ms() - client.last_active_ms) / 1000 >= condition.number;
  }
  return false;
}

bool ClientFilter::matches(Modules& node, Session& session, const Session* caller) const {
  if (skips_caller_ && &session == caller) return false;
  const ClientType type = session.is_subscribed() ? ClientType::pubsub : ClientType::normal;
  return all_hold(node, {.id = session.id(),
                         .stream = session.stream(),
                         .type = session.is_follower ? ClientType::replica : type,
                         .name = session.name(),
                         .library_name = session.library_name(),
                         .library_version = session.library_version(),
                         .created_s = session.created_s,
                         .last_active_ms = session.last_active_ms,
                         .session = &session});
}

std::vector<const SentinelClient*> ClientFilter::sentinel_clients(Modules& node) const {
  if (node.sentinel == nullptr) return {};
  std::vector<const SentinelClient*> clients = node.sentinel->port.all();
  std::erase_if(clients, [&](const SentinelClient* client) {
    const ClientType type = client->subscriptions() > 0 ? ClientType::pubsub : ClientType::normal;
    return !all_hold(node, {.id = client->id,
                            .stream = client->stream,
                            .type = type,
                            .name = client->name,
                            .library_name = client->library_name,
                            .library_version = client->library_version,
                            .created_s = client->created_s,
                            .last_active_ms = client->last_active_ms,
                            .flags = client->flags()});
  });
  return clients;
}

bool ClientFilter::all_hold(Modules& node, const Subject& client) const {
  return std::ranges::all_of(conditions_, [&](const Condition& condition) {
    return holds(condition, node, client) != condition.is_negated;
  });
}

std::span<const SessionId> ClientFilter::ids() const {
  for (const Condition& condition : conditions_) {
    if (condition.part == Part::id && !condition.is_negated) return condition.ids;
  }
  return {};
}

bool ClientFilter::selects_by_user() const {
  return ids().empty() && std::ranges::any_of(conditions_, [](const Condition& condition) {
           return condition.part == Part::user && !condition.is_negated;
         });
}

uint64_t ClientFilter::kill(Modules& node, const Session* caller) const {
  uint64_t killed = 0;
  for (Session* session : node.connections.clients().all()) {
    if (session->closes_now() || !matches(node, *session, caller)) continue;
    if (session == caller) {
      session->close_after_reply();
    } else {
      session->close_now();
    }
    ++killed;
  }
  for (const SentinelClient* client : sentinel_clients(node)) {
    node.sentinel->port.close(client->id);
    ++killed;
  }
  return killed;
}

}  // namespace quoris::server
