#include "admin/commands/client_commands.h"

#include <algorithm>
#include <array>
#include <limits>

#include "admin/cluster/cluster_admin.h"
#include "admin/cluster_wide/remote_clients.h"
#include "admin/commands/client_filter.h"
#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "sentinel/sentinel.h"
#include "server/exec/client_list.h"
#include "server/exec/node_context.h"
#include "switchover/foreign_sentinels.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;

RunningCommand running(NodeContext& context, const Session& session) {
  if (&session != &context.session()) return running_command(session);
  RunningCommand found;
  if (session.in_exec()) {
    constexpr std::string_view kExec = "exec";
    return {.command = kExec, .argument_bytes = kExec.size()};
  }
  found.command = context.command().full_name;
  for (const std::string_view argument : context.arguments()) {
    found.argument_bytes += argument.size();
  }
  return found;
}

// The line of `session` with its line end. A session that asks about itself shows that command.
std::string listed_line(NodeContext& context, Session& session) {
  return client_line(context.node().runtime, context.node().exec, session,
                     running(context, session)) +
         '\n';
}

// ON or OFF at `index`; nothing for another word.
std::optional<bool> on_off(const NodeContext& context, size_t index) {
  if (is(context.argument(index), "ON")) return true;
  if (is(context.argument(index), "OFF")) return false;
  return std::nullopt;
}

// Sets a flag of the session from CLIENT <word> ON|OFF.
void set_flag(NodeContext& context, bool Session::*flag) {
  const std::optional<bool> on = on_off(context, 2);
  if (!on) return context.reply().error(errors::kSyntax);
  context.session().*flag = *on;
  context.reply().ok();
}

// A client that was killed is gone for the others at once.
bool is_listed(NodeContext& context, const Session& session) {
  return !session.closes_now() || &session == &context.session();
}

// CLIENT LIST ID without other filters keeps Redis's form: it takes any integer, and lists the
// connections in the order of the arguments.
bool is_list_by_id(const NodeContext& context) {
  return context.count() > 3 && is(context.argument(2), "ID") &&
         std::ranges::none_of(context.arguments().subspan(3), ClientFilter::is_keyword);
}

void list_by_id(NodeContext& context) {
  std::string lines;
  for (size_t index = 3; index < context.count(); ++index) {
    const auto id = parse_int64(context.argument(index));
    if (!id) return context.reply().error(errors::kInvalidClientId);
    const SessionId wanted{static_cast<uint64_t>(*id)};
    Modules& node = context.node();
    Session* session = node.connections.clients().find(wanted);
    if (session != nullptr && is_listed(context, *session)) lines += listed_line(context, *session);
    if (node.cluster_admin == nullptr) continue;
    const SentinelClient* client = node.sentinel->port.find(wanted);
    if (client != nullptr) lines += client->line(node.runtime.now_ms()) + '\n';
  }
  context.reply().verbatim("txt", lines);
}

}  // namespace

// --- the caller's own connection ----------------------------------------------------------------

void handle_client_id(NodeContext& context) {
  context.reply().integer(static_cast<int64_t>(raw(context.session().id())));
}

void handle_client_info(NodeContext& context) {
  context.reply().verbatim("txt", listed_line(context, context.session()));
}

void handle_client_getname(NodeContext& context) {
  const std::string_view name = context.session().name();
  if (name.empty()) return context.reply().null();
  context.reply().bulk(name);
}

void handle_client_setname(NodeContext& context) {
  const std::string_view name = context.argument(2);
  if (!is_valid_client_name(name)) return context.reply().error(errors::kBadClientName);
  context.session().set_name(name);
  context.reply().ok();
}

void handle_client_setinfo(NodeContext& context) {
  const std::string_view option = context.argument(2);
  const std::string_view value = context.argument(3);
  const bool is_name = is(option, "LIB-NAME");
  if (!is_name && !is(option, "LIB-VER")) {
    return context.reply().error(errors::unrecognized_option(option));
  }
  if (!is_valid_client_name(value)) {
    return context.reply().error(errors::bad_client_attribute(option));
  }
  Session& session = context.session();
  const std::string name(is_name ? value : session.library_name());
  const std::string version(is_name ? session.library_version() : value);
  session.set_library(name, version);
  context.reply().ok();
}

// Unknown capabilities are ignored, so that a client can declare the same ones to every server.
void handle_client_capa(NodeContext& context) {
  for (const std::string_view capability : context.arguments().subspan(2)) {
    if (is(capability, "REDIRECT")) context.session().follows_redirects = true;
  }
  context.reply().ok();
}

void handle_client_reply(NodeContext& context) {
  Session& session = context.session();
  const std::string_view mode = context.argument(2);
  if (is(mode, "ON")) {
    session.reply_mode = ReplyMode::on;
    context.reply().ok();
  } else if (is(mode, "OFF")) {
    session.reply_mode = ReplyMode::off;
  } else if (is(mode, "SKIP")) {
    if (session.reply_mode != ReplyMode::off) session.reply_mode = ReplyMode::skip_next;
  } else {
    context.reply().error(errors::kSyntax);
  }
}

void handle_client_no_evict(NodeContext& context) { set_flag(context, &Session::no_evict); }

void handle_client_no_touch(NodeContext& context) { set_flag(context, &Session::no_touch); }

// --- other connections --------------------------------------------------------------------------

void handle_client_list(NodeContext& context) {
  if (is_list_by_id(context)) return list_by_id(context);
  const auto filter =
      ClientFilter::parse(context.arguments().subspan(2), ClientFilter::Use::list, context.node());
  if (!filter) return context.reply().error(filter.error());
  std::string lines;
  for (Session* session : context.node().connections.clients().all()) {
    if (is_listed(context, *session) &&
        filter->matches(context.node(), *session, &context.session())) {
      lines += listed_line(context, *session);
    }
  }
  for (const SentinelClient* client : filter->sentinel_clients(context.node())) {
    lines += client->line(context.node().runtime.now_ms()) + '\n';
  }
  context.reply().verbatim("txt", lines);
}

void handle_client_kill(NodeContext& context) {
  if (answer_foreign_sentinel(context)) return;
  const bool old_form = context.count() == 3;
  const auto filter = old_form ? ClientFilter::of_address(context.argument(2))
                               : ClientFilter::parse(context.arguments().subspan(2),
                                                     ClientFilter::Use::kill, context.node());
  if (!filter) return context.reply().error(filter.error());
  if (!old_form) return kill_clients(context, *filter);
  const uint64_t killed = filter->kill(context.node(), &context.session());
  if (killed == 0) return context.reply().error(errors::kNoSuchClient);
  context.reply().ok();
}

void handle_client_pause(NodeContext& context) {
  Pause kind = Pause::all;
  if (context.count() > 4) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "CLIENT"));
  }
  if (context.count() == 4) {
    if (is(context.argument(3), "WRITE")) {
      kind = Pause::write;
    } else if (!is(context.argument(3), "ALL")) {
      return context.reply().error(errors::kBadPauseMode);
    }
  }
  const auto timeout_ms = parse_int64(context.argument(2));
  if (!timeout_ms) return context.reply().error(errors::kTimeoutNotInteger);
  if (*timeout_ms < 0) return context.reply().error(errors::kTimeoutNegative);
  // A pause this long ends with UNPAUSE or the process; the bound keeps sums in range.
  constexpr int64_t kLongestMs = int64_t{100} * 365 * 24 * 3600 * 1000;
  Modules& node = context.node();
  const int64_t until_ms = node.runtime.now_ms() + std::min(*timeout_ms, kLongestMs);
  node.connections.client_pause().begin(kind, until_ms);
  if (node.cluster_admin != nullptr)
    return node.cluster_admin->pause().begin(context, kind, until_ms);
  context.reply().ok();
}

void handle_client_unpause(NodeContext& context) {
  Modules& node = context.node();
  node.connections.client_pause().end();
  if (node.cluster_admin != nullptr) return node.cluster_admin->pause().end(context);
  context.reply().ok();
}

void handle_client_unblock(NodeContext& context) {
  ClientAction action = ClientAction::unblock;
  if (context.count() > 4) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "CLIENT"));
  }
  if (context.count() == 4) {
    if (is(context.argument(3), "ERROR")) {
      action = ClientAction::unblock_with_error;
    } else if (!is(context.argument(3), "TIMEOUT")) {
      return context.reply().error(errors::kBadUnblockReason);
    }
  }
  const auto id = command::integer_argument(context.argument(2));
  if (!id) return context.reply().error(id.error());
  act_on_client(context, SessionId{static_cast<uint64_t>(*id)}, action);
}

void handle_client_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CACHING (YES|NO)",
      "    Turn tracking on or off for the next command, in OPTIN or OPTOUT mode.",
      "CAPA <capability> [<capability> ...]",
      "    Declare what this client can handle. REDIRECT: while the server is a replica,",
      "    writes get -REDIRECT <host>:<port> instead of -READONLY.",
      "GETREDIR",
      "    The id of the client that receives this connection's invalidations; -1: none.",
      "GETNAME",
      "    The name of this connection.",
      "ID",
      "    The id of this connection.",
      "INFO",
      "    This connection's line of CLIENT LIST.",
      "KILL <ip:port>",
      "    Close the connection that comes from this address.",
      "KILL <option> <value> [<option> <value> [...]]",
      "    Close all connections to which every option applies:",
      "    * ADDR (<ip:port>|<unixsocket>:0)",
      "      the client's address",
      "    * LADDR (<ip:port>|<unixsocket>:0)",
      "      the local address that it connected to",
      "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
      "      its type",
      "    * ID <client-id>",
      "      its id",
      "    * USER <username>",
      "      its ACL user",
      "    * SKIPME (YES|NO)",
      "      whether to skip the calling client (default: yes)",
      "    * NAME <name>, LIB-NAME <name>, LIB-VER <version>, DB <db>, IP <ip>",
      "      its name, client library, database or IP address",
      "    * FLAGS <flags>, CAPA <capabilities>",
      "      it has all of these flags in CLIENT LIST",
      "    * MAXAGE <seconds>, IDLE <seconds>",
      "      it has been open, or idle, for at least this long",
      "    The prefix NOT- negates any option but SKIPME, MAXAGE and IDLE.",
      "LIST [<option> <value> [...]]",
      "    One line per connection. Takes the options of KILL; SKIPME is NO by default.",
      "UNPAUSE",
      "    End a CLIENT PAUSE early.",
      "PAUSE <timeout> [WRITE|ALL]",
      "    Pause all commands, or only writes, for this many milliseconds.",
      "REPLY (ON|OFF|SKIP)",
      "    Turn replies on or off for this connection, or skip the next one.",
      "SETNAME <name>",
      "    Name this connection.",
      "SETINFO (LIB-NAME|LIB-VER) <value>",
      "    Set the client library's name or version.",
      "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
      "         [OPTIN] [OPTOUT] [NOLOOP]",
      "    Client-side caching: send invalidations when keys that this connection read change.",
      "TRACKINGINFO",
      "    The client-side caching options of this connection.",
      "UNBLOCK <clientid> [TIMEOUT|ERROR]",
      "    Unblock a blocked client, as if it had timed out or with an error.",
      "NO-EVICT (ON|OFF)",
      "    Exempt this connection from eviction under maxmemory-clients.",
      "NO-TOUCH (ON|OFF)",
      "    Keep this connection's reads from updating the LRU and LFU data of keys.",
  });
  command::reply_help(context.reply(), "CLIENT", kLines);
}

}  // namespace quoris::server
