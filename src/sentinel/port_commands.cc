#include "sentinel/port_commands.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/introspection.h"
#include "command/sentinel_errors.h"
#include "routing/shared_data.h"
#include "sentinel/command_subset.h"
#include "sentinel/drill.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel.h"
#include "sentinel/sentinel_replies.h"
#include "server/exec/hello_request.h"
#include "server/exec/unknown_command.h"
#include "server/settings/versions.h"
#include "server/stats/info_writer.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

constexpr size_t kSentinelSubscriptionsMax = 128;
constexpr size_t kSentinelChannelBytesMax = 128;

struct PortCall {
  SentinelParts& node;
  SentinelClient& client;
  std::span<const std::string_view> arguments;
  resp::ReplyWriter& reply;
  bool waits = false;

  [[nodiscard]] const std::string& password() const {
    return node.runtime.values().sentinel_password;
  }

  [[nodiscard]] bool needs_login() const { return !password().empty() && !client.knows_password; }

  [[nodiscard]] bool expects_only_messages() const {
    return client.subscriptions() > 0 && client.protocol == resp::Protocol::resp2;
  }

  [[nodiscard]] SentinelView view() const {
    return sentinel_view(node, cluster_view_for(node, client.stream),
                         SentinelChannel::sentinel_port);
  }
};

// --- the connection ------------------------------------------------------------------------------

void note_failed_port_login(PortCall& call, std::string_view user) {
  Runtime& runtime = call.node.runtime;
  Rights& rights = call.node.exec.rights();
  ++runtime.stats().acl_denied_auth;
  rights.rates().count_failed_sentinel_login(call.client.stream.peer_address());
  rights.log().note({.reason = "auth",
                     .context = "sentinel",
                     .object = std::string(call.arguments[0]),
                     .user = std::string(user.substr(0, access::DenialLog::kTextMax)),
                     .changed_ms = runtime.now_ms(),
                     .client = call.client.line(runtime.now_ms())},
                    static_cast<size_t>(runtime.values().acllog_max_len));
}

// The right password is refused too, or the replies would still tell it from a wrong one.
bool refuse_port_login(PortCall& call) {
  const std::string error =
      call.node.exec.rights().rates().sentinel_login_refusal(call.client.stream.peer_address());
  if (!error.empty()) call.reply.error(error);
  return !error.empty();
}

bool port_log_in(PortCall& call, std::string_view name, std::string_view password) {
  access::User user = access::User::make_default(call.node.exec.rights().rule_context());
  user.set_password(call.password());
  if (name != user.name() || !user.may_log_in(password)) {
    note_failed_port_login(call, name);
    return false;
  }
  call.client.knows_password = !call.password().empty();
  return true;
}

void port_auth(PortCall& call) {
  if (refuse_port_login(call)) return;
  if (call.arguments.size() > 3) return call.reply.error(errors::kSyntax);
  const bool has_user = call.arguments.size() == 3;
  if (!has_user && call.password().empty()) return call.reply.error(errors::kPasswordNotSet);
  const std::string_view user = has_user ? call.arguments[1] : access::User::kDefaultName;
  if (!port_log_in(call, user, call.arguments.back())) return call.reply.error(errors::kWrongPass);
  call.reply.ok();
}

// Lettuce, Redisson and rueidis take the answer of the first sentinel whose handshake succeeds as
// final. So a node that can name no master fails the handshake, with an error that libraries retry.
bool refuse_handshake(PortCall& call) {
  if (call.client.subscriptions() > 0 || names_a_master(call.view())) return false;
  call.reply.error(errors::kSentinelKnowsNoMaster);
  return true;
}

void port_hello(PortCall& call) {
  const auto is_auth = [](std::string_view word) { return command::is(word, "AUTH"); };
  if (std::ranges::any_of(call.arguments, is_auth) && refuse_port_login(call)) return;
  const auto protocol = apply_hello(
      call.arguments, call.reply,
      {.log_in = [&call](auto user, auto password) { return port_log_in(call, user, password); },
       .set_name = [&call](std::string_view name) { call.client.name = name; },
       .redact_from = [](size_t /*index*/) {}});
  if (!protocol) return;
  if (call.needs_login()) return call.reply.error(errors::kHelloNeedsAuth);
  if (refuse_handshake(call)) return;
  call.client.protocol = *protocol;
  call.reply.set_protocol(*protocol);
  begin_hello_reply(call.reply, raw(call.client.id), "sentinel", 1);
  call.reply.bulk("modules");
  call.reply.array(0);
}

void port_ping(PortCall& call) {
  if (call.arguments.size() > 2) return call.reply.error(errors::wrong_arity("ping"));
  if (refuse_handshake(call)) return;
  const bool has_text = call.arguments.size() == 2;
  if (call.expects_only_messages()) {
    call.reply.array(2);
    call.reply.bulk("pong");
  } else if (!has_text) {
    return call.reply.simple("PONG");
  }
  call.reply.bulk(has_text ? call.arguments[1] : "");
}

void port_quit(PortCall& call) {
  call.client.is_closing = true;
  call.reply.ok();
}

void port_client_id(PortCall& call) {
  call.reply.integer(static_cast<int64_t>(raw(call.client.id)));
}

void port_client_getname(PortCall& call) {
  if (call.client.name.empty()) return call.reply.null();
  call.reply.bulk(call.client.name);
}

void port_client_setname(PortCall& call) {
  if (!is_valid_client_name(call.arguments[2])) return call.reply.error(errors::kBadClientName);
  call.client.name = call.arguments[2];
  call.reply.ok();
}

void port_client_setinfo(PortCall& call) {
  const std::string_view option = call.arguments[2];
  if (!command::is(option, "LIB-NAME") && !command::is(option, "LIB-VER")) {
    return call.reply.error(errors::unrecognized_option(option));
  }
  // An invalid value is not kept, because it would break the lines of CLIENT LIST.
  if (is_valid_client_name(call.arguments[3])) {
    (command::is(option, "LIB-NAME") ? call.client.library_name : call.client.library_version) =
        call.arguments[3];
  }
  call.client.is_library = true;
  call.reply.ok();
}

bool is_on_or_off(std::string_view word) {
  return command::is(word, "ON") || command::is(word, "OFF");
}

// It has no effect, because `maxmemory-clients` does not cover this port.
void port_client_no_evict(PortCall& call) {
  if (!is_on_or_off(call.arguments[2])) return call.reply.error(errors::kSyntax);
  call.reply.ok();
}

void port_client_info(PortCall& call) {
  call.reply.verbatim("txt", call.client.line(call.node.runtime.now_ms()) + '\n');
}

void port_client_reply(PortCall& call) {
  const std::string_view mode = call.arguments[2];
  ReplyMode& present = call.client.reply_mode;
  if (command::is(mode, "ON")) {
    present = ReplyMode::on;
    call.reply.ok();
  } else if (command::is(mode, "OFF")) {
    present = ReplyMode::off;
  } else if (command::is(mode, "SKIP")) {
    if (present != ReplyMode::off) present = ReplyMode::skip_next;
  } else {
    call.reply.error(errors::kSyntax);
  }
}

// rueidis turns tracking on at sentinels too. The port has no keys, so the options are only shown.
void port_client_tracking(PortCall& call) {
  if (!is_on_or_off(call.arguments[2])) return call.reply.error(errors::kSyntax);
  const bool is_on = command::is(call.arguments[2], "ON");
  const auto has = [&](std::string_view option) {
    return is_on && std::ranges::any_of(call.arguments.subspan(3), [option](std::string_view word) {
             return command::is(word, option);
           });
  };
  ClientTracking& tracking = call.client.tracking;
  tracking.is_on = is_on;
  tracking.is_broadcast = has("BCAST");
  tracking.is_opt_in = has("OPTIN");
  tracking.is_opt_out = has("OPTOUT");
  tracking.is_no_loop = has("NOLOOP");
  call.reply.ok();
}

void port_client_caching(PortCall& call) {
  const std::string_view error = caching_error(call.client.tracking, call.arguments[2]);
  if (!error.empty()) return call.reply.error(error);
  call.reply.ok();
}

void port_client_getredir(PortCall& call) {
  call.reply.integer(call.client.tracking.shown_redirect());
}

void port_client_trackinginfo(PortCall& call) {
  write_tracking_info(call.reply, call.client.tracking);
}

void port_acl_whoami(PortCall& call) { call.reply.bulk(access::User::kDefaultName); }

void port_acl_users(PortCall& call) {
  call.reply.array(1);
  port_acl_whoami(call);
}

// --- events --------------------------------------------------------------------------------------

void confirm_port_subscription(PortCall& call, std::optional<std::string_view> name) {
  call.reply.push(3);
  call.reply.bulk(to_lower(call.arguments[0]));
  if (name) {
    call.reply.bulk(*name);
  } else {
    call.reply.null();
  }
  call.reply.integer(static_cast<int64_t>(call.client.subscriptions()));
}

template <SentinelClient::Names SentinelClient::*kHeld>
void port_subscribe(PortCall& call) {
  const auto names = call.arguments.subspan(1);
  const auto is_long = [](std::string_view name) { return name.size() > kSentinelChannelBytesMax; };
  if (call.client.subscriptions() + names.size() > kSentinelSubscriptionsMax ||
      std::ranges::any_of(names, is_long)) {
    return call.reply.error(errors::kSentinelSubscriptionLimit);
  }
  for (const std::string_view name : names) {
    (call.client.*kHeld).emplace(name);
    confirm_port_subscription(call, name);
  }
}

template <SentinelClient::Names SentinelClient::*kHeld>
void port_unsubscribe(PortCall& call) {
  SentinelClient::Names& held = call.client.*kHeld;
  std::vector<std::string> names(call.arguments.begin() + 1, call.arguments.end());
  if (names.empty()) names.assign(held.begin(), held.end());
  if (names.empty()) return confirm_port_subscription(call, std::nullopt);
  for (const std::string& name : names) {
    held.erase(name);
    confirm_port_subscription(call, name);
  }
}

void port_publish(PortCall& call) { call.reply.error(errors::kOnlyHelloMessages); }

// --- queries -------------------------------------------------------------------------------------

void port_role(PortCall& call) {
  const SentinelView view = call.view();
  call.reply.array(2);
  call.reply.bulk("sentinel");
  call.reply.array(view.names.size());
  for (const std::string& name : view.names) call.reply.bulk(name);
}

void port_info(PortCall& call) {
  std::string text;
  InfoWriter out(text);
  const auto begin_section = [&](std::string_view title) {
    const auto selects = [title](std::string_view word) {
      return equals_ignoring_case(word, title) || command::is(word, "ALL") ||
             command::is(word, "DEFAULT") || command::is(word, "EVERYTHING");
    };
    const auto words = call.arguments.subspan(1);
    if (!words.empty() && std::ranges::none_of(words, selects)) return false;
    if (!text.empty()) text += "\r\n";
    out.title(title);
    return true;
  };
  const Runtime& runtime = call.node.runtime;
  if (begin_section("Server")) {
    out.add("redis_version", kRedisVersion);
    out.add("redis_mode", "sentinel");
    out.add("run_id", runtime.run_id());
    out.add("tcp_port", runtime.values().sentinel_port);
    out.add("uptime_in_seconds", runtime.now_ms() / 1'000 - runtime.started_at_s());
  }
  if (begin_section("Clients")) {
    out.add("connected_clients", call.node.sentinel->port.size());
    out.add("maxclients", runtime.values().maxclients);
  }
  if (begin_section("Sentinel")) write_sentinel_section(out, call.view());
  call.reply.bulk(text);
}

template <SentinelReply kWrite>
void port_query(PortCall& call) {
  kWrite(call.reply, call.view(), call.arguments.back());
}

void port_replicas(PortCall& call) {
  SentinelView view = call.view();
  if (view.source) {
    // The master is the source, and a standby follows it as a whole.
    const uint64_t applied = call.node.replicaof.status().applied_offset;
    for (const auto& one : view.cluster.map().members) view.offsets[one.number].offset = applied;
  } else if (call.node.shared_data != nullptr) {
    const MemberOffsets* const offsets = call.node.sentinel->offsets.find(view.cluster);
    call.waits = offsets == nullptr;
    if (call.waits) return;
    view.offsets = *offsets;
  }
  write_replicas(call.reply, view, call.arguments.back());
}

// Waits while the master seems dead (master_queries.h).
template <SentinelReply kWrite>
void port_master_query(PortCall& call) {
  const SentinelView view = call.view();
  call.waits = call.node.shared_data != nullptr && !view.source &&
               call.node.sentinel->queries.should_delay(view.cluster);
  if (!call.waits) kWrite(call.reply, view, call.arguments.back());
}

// node-redis tries its next sentinel after an error, but not after a master that is flagged down.
void port_master(PortCall& call) {
  SharedData* const shared = call.node.shared_data;
  if (call.client.is_library && shared != nullptr && shared->isolation().is_isolated()) {
    return call.reply.error(errors::kClusterCutOff);
  }
  port_master_query<write_master>(call);
}

void port_myid(PortCall& call) { call.reply.bulk(call.node.runtime.cluster()->identity()); }

void port_help(PortCall& call) { write_sentinel_help(call.reply); }

// Replies come from the current map, so there are no departed nodes to forget.
void port_reset(PortCall& call) {
  const auto matches = [&call](const std::string& name) {
    return glob_match(call.arguments[2], name);
  };
  call.reply.integer(std::ranges::count_if(call.view().names, matches));
}

void port_pending_scripts(PortCall& call) { call.reply.array(0); }

void port_failover(PortCall& call) {
  SentinelClient& client = call.client;
  if (!client.knows_password) return call.reply.error(errors::kDrillNeedsLogin);
  if (client.drill == nullptr) {
    Drill drill = plan_drill(call.node, call.arguments[2], SentinelChannel::sentinel_port);
    if (!drill.refusal.empty()) return call.reply.error(drill.refusal);
    client.drill_error.reset();
    client.drill =
        start_map_change(call.node, std::move(drill.steps), std::move(drill.then),
                         [&client](std::string error) { client.drill_error = std::move(error); });
  }
  call.waits = !client.drill_error;
  if (call.waits) return;
  client.drill.reset();
  if (client.drill_error->empty()) return call.reply.ok();
  call.reply.error(*client.drill_error);
}

// --- COMMAND -------------------------------------------------------------------------------------

CommandSubset port_command_subset(const PortCall& call);

template <auto kWrite, auto... kOptions>
void port_describe(PortCall& call) {
  // Each name may add kilobytes to the reply.
  constexpr size_t kNamesMax = 16;
  const auto words = call.arguments.subspan(std::min<size_t>(2, call.arguments.size()));
  if (words.size() > kNamesMax) return call.reply.error(errors::kSentinelNameLimit);
  kWrite(call.reply, port_command_subset(call).table(), words, kOptions...);
}

void port_command_count(PortCall& call) {
  command::write_command_count(call.reply, port_command_subset(call).table());
}

// --- dispatch ------------------------------------------------------------------------------------

struct PortCommand {
  std::string_view name;
  int arity = 0;                         // negative: at least that many
  void (*handler)(PortCall&) = nullptr;  // null: a subcommand is required
  uint32_t flags = 0;

  [[nodiscard]] bool is_container() const { return handler == nullptr || name == "command"; }
};

constexpr auto kPortCommands = std::to_array<PortCommand>({
    {"auth", -2, &port_auth, command::no_auth},
    {"hello", -1, &port_hello, command::no_auth},
    {"quit", -1, &port_quit, command::no_auth | command::while_subscribed},
    {"ping", -1, &port_ping, command::while_subscribed},
    {"subscribe", -2, &port_subscribe<&SentinelClient::channels>, command::while_subscribed},
    {"psubscribe", -2, &port_subscribe<&SentinelClient::patterns>, command::while_subscribed},
    {"unsubscribe", -1, &port_unsubscribe<&SentinelClient::channels>, command::while_subscribed},
    {"punsubscribe", -1, &port_unsubscribe<&SentinelClient::patterns>, command::while_subscribed},
    {"publish", 3, &port_publish},
    {"info", -1, &port_info},
    {"role", 1, &port_role},
    {"acl", -2},
    {"acl|users", 2, &port_acl_users},
    {"acl|whoami", 2, &port_acl_whoami},
    {"command", -1, &port_describe<command::write_command_info>},
    {"command|count", 2, &port_command_count},
    {"command|docs", -2, &port_describe<command::write_command_docs>},
    {"command|getkeys", -3, &port_describe<command::write_command_keys, command::KeyDetail::names>},
    {"command|getkeysandflags", -3,
     &port_describe<command::write_command_keys, command::KeyDetail::flags>},
    {"command|info", -2, &port_describe<command::write_command_info>},
    {"command|list", -2, &port_describe<command::write_command_list>},
    {"client", -2},
    {"client|caching", 3, &port_client_caching},
    {"client|getname", 2, &port_client_getname},
    {"client|getredir", 2, &port_client_getredir},
    {"client|id", 2, &port_client_id},
    {"client|info", 2, &port_client_info},
    {"client|no-evict", 3, &port_client_no_evict},
    {"client|reply", 3, &port_client_reply},
    {"client|setinfo", 4, &port_client_setinfo},
    {"client|setname", 3, &port_client_setname},
    {"client|tracking", -3, &port_client_tracking},
    {"client|trackinginfo", 2, &port_client_trackinginfo},
    {"sentinel", -2},
    {"sentinel|ckquorum", 3, &port_query<write_quorum>},
    {"sentinel|failover", 3, &port_failover},
    {"sentinel|get-master-addr-by-name", 3, &port_master_query<write_master_address>},
    {"sentinel|get-primary-addr-by-name", 3, &port_master_query<write_master_address>},
    {"sentinel|help", 2, &port_help},
    {"sentinel|master", 3, &port_master},
    {"sentinel|masters", 2, &port_master_query<write_masters>},
    {"sentinel|myid", 2, &port_myid},
    {"sentinel|pending-scripts", 2, &port_pending_scripts},
    {"sentinel|primaries", 2, &port_master_query<write_masters>},
    {"sentinel|primary", 3, &port_master},
    {"sentinel|replicas", 3, &port_replicas},
    {"sentinel|reset", 3, &port_reset},
    {"sentinel|sentinels", 3, &port_query<write_sentinels>},
    {"sentinel|slaves", 3, &port_replicas},
});

const PortCommand* find_port_command(std::string_view name) {
  for (const PortCommand& row : kPortCommands) {
    if (equals_ignoring_case(name, row.name)) return &row;
  }
  return nullptr;
}

CommandSubset port_command_subset(const PortCall& call) {
  std::vector<CommandSubset::Row> rows;
  rows.reserve(kPortCommands.size());
  for (const PortCommand& row : kPortCommands) rows.push_back({row.name, row.arity});
  return {call.node.runtime.commands(), rows};
}

// Returns the error for a subcommand that this port lacks, with the reason if a Sentinel has it.
std::string missing_subcommand_error(const PortCall& call, std::string_view container) {
  constexpr auto kConfiguring = std::to_array<std::string_view>(
      {"CONFIG", "DEBUG", "FLUSHCONFIG", "INFO-CACHE", "IS-MASTER-DOWN-BY-ADDR",
       "IS-PRIMARY-DOWN-BY-ADDR", "MONITOR", "REMOVE", "SET", "SIMULATE-FAILURE"});
  if (container == "sentinel" &&
      std::ranges::count(kConfiguring, to_upper(call.arguments[1])) > 0) {
    return std::string(errors::kSentinelIsBuiltIn);
  }
  if (call.node.runtime.commands().find_original_request(call.arguments) == nullptr) {
    return unknown_subcommand_error(call.arguments);
  }
  return std::string(container == "acl" ? errors::kSentinelHasOneUser : errors::kNotOnSentinelPort);
}

void dispatch_port_call(PortCall& call) {
  const auto arguments = call.arguments;
  const PortCommand* row = find_port_command(arguments[0]);
  if (row == nullptr || row->name.find('|') != std::string_view::npos) {
    return call.reply.error(unknown_command_error(arguments));
  }
  if (row->is_container() && arguments.size() > 1) {
    const std::string_view container = row->name;
    row = find_port_command(fmt::format("{}|{}", container, arguments[1]));
    if (row == nullptr) return call.reply.error(missing_subcommand_error(call, container));
  }
  const auto count = static_cast<int>(arguments.size());
  if (row->handler == nullptr || (row->arity > 0 ? count != row->arity : count < -row->arity)) {
    return call.reply.error(errors::wrong_arity(row->name));
  }
  if (call.needs_login() && (row->flags & command::no_auth) == 0) {
    return call.reply.error(errors::kNoAuth);
  }
  if (call.expects_only_messages() && (row->flags & command::while_subscribed) == 0) {
    return call.reply.error(errors::not_while_subscribed(row->name));
  }
  call.client.last_command = row->name;
  row->handler(call);
}

}  // namespace

bool run_sentinel_port_command(SentinelParts& node, SentinelClient& client,
                               std::span<const std::string_view> arguments,
                               resp::ReplyWriter& reply) {
  ByteChain bytes;
  resp::ReplyWriter own_reply(bytes, client.protocol);
  PortCall call{.node = node, .client = client, .arguments = arguments, .reply = own_reply};
  dispatch_port_call(call);
  if (call.waits) return false;
  reply.set_protocol(client.protocol);
  ReplyMode& mode = client.reply_mode;
  if (mode == ReplyMode::on) {
    reply.out().splice(std::move(bytes));
  } else if (mode != ReplyMode::off) {
    mode = mode == ReplyMode::skip_next ? ReplyMode::skip_this : ReplyMode::on;
  }
  return true;
}

void write_sentinel_event(resp::ReplyWriter& reply, const SentinelClient& client,
                          std::string_view channel, std::string_view message) {
  const auto push = [&reply](std::initializer_list<std::string_view> parts) {
    reply.push(parts.size());
    for (const std::string_view part : parts) reply.bulk(part);
  };
  if (client.channels.contains(channel)) push({"message", channel, message});
  for (const std::string& pattern : client.patterns) {
    if (glob_match(pattern, channel)) push({"pmessage", pattern, channel, message});
  }
}

}  // namespace quoris::server
