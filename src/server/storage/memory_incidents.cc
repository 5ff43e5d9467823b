#include "server/storage/memory_incidents.h"

#include <algorithm>

#include "base/text.h"
#include "server/runtime/caller.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

bool is_memory_error(std::string_view reply) {
  return reply.starts_with('-') &&
         reply.substr(0, reply.find('\r')).find("needs more memory than this node") !=
             std::string_view::npos;
}

void MemoryIncidents::report(MemoryAction action, const Caller& caller, std::string_view command,
                             std::string_view reason) {
  report(action, client_of(caller), command, reason);
}

MemoryIncidents::Client MemoryIncidents::client_of(const Caller& caller) const {
  return {.address = std::string(caller.address()),
          .name = std::string(caller.name().substr(0, kNameBytesMax)),
          .user = std::string(owner_.user_name(caller).substr(0, kNameBytesMax)),
          .is_forwarded = caller.client_session() == nullptr};
}

void MemoryIncidents::report(MemoryAction action, const Client& client, std::string_view command,
                             std::string_view reason) {
  constexpr size_t kSeriesMax = 64;
  const bool is_refusal = action == MemoryAction::refused;
  const std::string_view address = client.address;
  const Labels labels{.client = std::string(address.substr(0, address.rfind(':'))),
                      .user = client.user,
                      .command = std::string(command),
                      .action = is_refusal ? "refused" : "disconnected"};
  if (!client.is_forwarded) {
    if (counts_.size() >= kSeriesMax && !counts_.contains(labels)) {
      counts_.erase(std::ranges::min_element(counts_, {}, &decltype(counts_)::value_type::second));
    }
    ++counts_[labels];
  }
  if (is_refusal &&
      !refusal_limiter_.may_log(labels.client + ' ' + labels.user + ' ' + labels.command,
                                runtime_.env().clock.monotonic_ns())) {
    return;
  }
  const std::string user = client.is_forwarded && client.user.empty()
                               ? "(forwarded)"
                               : "user=" + quote_for_display(client.user);
  runtime_.log().write(LogLevel::warning,
                       "{} client addr={} name={} {} cmd={} to stay within memory-limit: {}{}",
                       labels.action, address, quote_for_display(client.name), user, command,
                       reason, is_refusal ? " (logged at most once a minute)" : "");
}

}  // namespace quoris::server
