#include "admin/commands/tracking_commands.h"

#include <algorithm>

#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;
using Options = Tracking::Options;

const ClientTracking& tracking_of(const Session& session) {
  static const ClientTracking none;
  return session.tracking() == nullptr ? none : *session.tracking();
}

// REDIRECT. The client has to be there now; it may go later.
command::Parsed<Done> add_redirect(NodeContext& context, std::string_view word, Options& options) {
  if (options.redirect != SessionId{0}) return std::string(errors::kSecondRedirect);
  const auto id = command::integer_argument(word);
  if (!id) return id.error();
  const SessionId target{static_cast<uint64_t>(*id)};
  if (*id <= 0 || context.node().connections.clients().find(target) == nullptr) {
    return std::string(errors::kNoRedirectTarget);
  }
  options.redirect = target;
  return Done{};
}

command::Parsed<Options> parse_options(NodeContext& context) {
  Options options;
  for (size_t i = 3; i < context.count(); ++i) {
    const std::string_view word = context.argument(i);
    const bool has_value = i + 1 < context.count();
    if (is(word, "REDIRECT") && has_value) {
      const auto added = add_redirect(context, context.argument(++i), options);
      if (!added) return added.error();
    } else if (is(word, "PREFIX") && has_value) {
      options.prefixes.push_back(context.argument(++i));
    } else if (is(word, "BCAST")) {
      options.is_broadcast = true;
    } else if (is(word, "OPTIN")) {
      options.is_opt_in = true;
    } else if (is(word, "OPTOUT")) {
      options.is_opt_out = true;
    } else if (is(word, "NOLOOP")) {
      options.is_no_loop = true;
    } else {
      return std::string(errors::kSyntax);
    }
  }
  return options;
}

bool overlap(std::string_view a, std::string_view b) {
  return a.starts_with(b) || b.starts_with(a);
}

// A key must not be told twice.
std::string prefix_error(const ClientTracking& present, const Options& options) {
  for (size_t i = 0; i < options.prefixes.size(); ++i) {
    const std::string_view prefix = options.prefixes[i];
    const auto overlaps = [prefix](std::string_view other) { return overlap(prefix, other); };
    const auto old = std::ranges::find_if(present.prefixes, overlaps);
    if (old != present.prefixes.end()) return errors::prefix_overlaps_present(prefix, *old);
    const auto rest = std::span(options.prefixes).subspan(i + 1);
    const auto next = std::ranges::find_if(rest, overlaps);
    if (next != rest.end()) return errors::prefix_overlaps_given(prefix, *next);
  }
  return {};
}

// Why the options don't go together, or not with what the client has; empty: they do.
std::string error_of(const ClientTracking& present, const Options& options) {
  if (!options.is_broadcast && !options.prefixes.empty()) {
    return std::string(errors::kPrefixNeedsBroadcast);
  }
  if (present.is_on && present.is_broadcast != options.is_broadcast) {
    return std::string(errors::kTrackingModeIsSet);
  }
  if (options.is_broadcast && (options.is_opt_in || options.is_opt_out)) {
    return std::string(errors::kOptionsNotForBroadcast);
  }
  if (options.is_opt_in && options.is_opt_out) return std::string(errors::kOptInAndOut);
  const bool is_switch =
      (options.is_opt_in && present.is_opt_out) || (options.is_opt_out && present.is_opt_in);
  if (is_switch) return std::string(errors::kOptModeIsSet);
  return prefix_error(present, options);
}

}  // namespace

void handle_client_tracking(NodeContext& context) {
  Session& session = context.session();
  const auto options = parse_options(context);
  if (!options) return context.reply().error(options.error());
  if (is(context.argument(2), "ON")) {
    const std::string error = error_of(tracking_of(session), *options);
    if (!error.empty()) return context.reply().error(error);
    context.node().exec.tracking().enable(session, *options);
  } else if (is(context.argument(2), "OFF")) {
    context.node().exec.tracking().disable(session);
  } else {
    return context.reply().error(errors::kSyntax);
  }
  context.reply().ok();
}

void handle_client_caching(NodeContext& context) {
  Session& session = context.session();
  const std::string_view error = caching_error(tracking_of(session), context.argument(2));
  if (!error.empty()) return context.reply().error(error);
  session.tracking()->is_caching = true;
  context.reply().ok();
}

void handle_client_trackinginfo(NodeContext& context) {
  write_tracking_info(context.reply(), tracking_of(context.session()));
}

void handle_client_getredir(NodeContext& context) {
  context.reply().integer(tracking_of(context.session()).shown_redirect());
}

}  // namespace quoris::server
