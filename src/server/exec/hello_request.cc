#include "server/exec/hello_request.h"

#include "command/args.h"
#include "command/errors.h"
#include "server/connection/session.h"
#include "server/settings/versions.h"

namespace quoris::server {

std::optional<resp::Protocol> apply_hello(std::span<const std::string_view> arguments,
                                          resp::ReplyWriter& reply, const HelloActions& actions) {
  const auto refuse = [&reply](std::string_view error) {
    reply.error(error);
    return std::nullopt;
  };
  if (arguments.size() == 1) return reply.protocol();
  const std::optional<int64_t> version = parse_int64(arguments[1]);
  if (!version) {
    actions.redact_from(1);
    return refuse(command::errors::kBadProtocolVersion);
  }
  if (*version != 2 && *version != 3) return refuse(command::errors::kNoSuchProtocol);
  for (size_t next = 2; next < arguments.size();) {
    const auto option = arguments.subspan(next);
    if (command::is(option[0], "AUTH") && option.size() >= 3) {
      if (!actions.log_in(option[1], option[2])) return refuse(command::errors::kWrongPass);
      next += 3;
    } else if (command::is(option[0], "SETNAME") && option.size() >= 2) {
      if (!is_valid_client_name(option[1])) return refuse(command::errors::kBadClientName);
      actions.set_name(option[1]);
      next += 2;
    } else {
      actions.redact_from(next + 1);
      return refuse(command::errors::hello_syntax(option[0]));
    }
  }
  return *version == 2 ? resp::Protocol::resp2 : resp::Protocol::resp3;
}

void begin_hello_reply(resp::ReplyWriter& reply, uint64_t client_id, std::string_view mode,
                       size_t more_fields) {
  reply.map(5 + more_fields);
  reply.bulk("server");
  reply.bulk("redis");
  reply.bulk("version");
  reply.bulk(kRedisVersion);
  reply.bulk("proto");
  reply.integer(static_cast<int64_t>(reply.protocol()));
  reply.bulk("id");
  reply.integer(static_cast<int64_t>(client_id));
  reply.bulk("mode");
  reply.bulk(mode);
}

}  // namespace quoris::server
