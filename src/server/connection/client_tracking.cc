#include "server/connection/client_tracking.h"

#include <vector>

#include "command/args.h"
#include "command/errors.h"

namespace quoris::server {

std::string_view caching_error(const ClientTracking& present, std::string_view word) {
  if (!present.is_on) return command::errors::kCachingNeedsTracking;
  const bool is_yes = command::is(word, "YES");
  if (!is_yes && !command::is(word, "NO")) return command::errors::kSyntax;
  if (is_yes && !present.is_opt_in) return command::errors::kCachingYesNeedsOptIn;
  if (!is_yes && !present.is_opt_out) return command::errors::kCachingNoNeedsOptOut;
  return {};
}

void write_tracking_info(resp::ReplyWriter& reply, const ClientTracking& present) {
  std::vector<std::string_view> flags = {present.is_on ? "on" : "off"};
  if (present.is_broadcast) flags.emplace_back("bcast");
  if (present.is_opt_in) flags.emplace_back("optin");
  if (present.is_opt_in && present.is_caching) flags.emplace_back("caching-yes");
  if (present.is_opt_out) flags.emplace_back("optout");
  if (present.is_opt_out && present.is_caching) flags.emplace_back("caching-no");
  if (present.is_no_loop) flags.emplace_back("noloop");
  if (present.is_broken) flags.emplace_back("broken_redirect");
  reply.map(3);
  reply.bulk("flags");
  reply.set(flags.size());
  for (const std::string_view flag : flags) reply.bulk(flag);
  reply.bulk("redirect");
  reply.integer(present.shown_redirect());
  reply.bulk("prefixes");
  reply.array(present.prefixes.size());
  for (const std::string& prefix : present.prefixes) reply.bulk(prefix);
}

}  // namespace quoris::server
