#include "server/runtime/command_logs.h"

#include <array>

#include "base/text.h"
#include "server/runtime/caller.h"

namespace quoris::server {
namespace {

// The size of a line such as "$12\r\n".
size_t header_size(size_t count) {
  std::array<char, kInt64TextMax> digits{};
  return 1 + format_int64(static_cast<int64_t>(count), digits.data()) + 2;
}

}  // namespace

size_t encoded_request_size(std::span<const std::string_view> arguments) {
  size_t size = header_size(arguments.size());
  for (const std::string_view argument : arguments) {
    size += header_size(argument.size()) + argument.size() + 2;
  }
  return size;
}

void CommandLogs::note(const SettingValues& values, const FinishedCommand& command,
                       const Origin& origin) {
  const bool is_shortened = origin.shortened_from != 0;
  const auto offer = [&](CommandLogType type, uint64_t amount, int64_t threshold,
                         int64_t entries_max) {
    if (!reaches(amount, threshold) || entries_max == 0) return;
    of(type).note(origin.shown_arguments, amount, origin.time_us,
                  std::string(origin.caller.address()), origin.caller.name(),
                  static_cast<size_t>(entries_max), is_shortened);
  };
  offer(CommandLogType::slow, command.microseconds, values.slowlog_log_slower_than_us,
        values.slowlog_max_len);
  if (!origin.is_from_script) {
    offer(CommandLogType::large_request,
          is_shortened ? origin.shortened_from : encoded_request_size(command.arguments),
          values.commandlog_request_larger_than, values.commandlog_large_request_max_len);
  }
  offer(CommandLogType::large_reply, command.reply_bytes, values.commandlog_reply_larger_than,
        values.commandlog_large_reply_max_len);
}

}  // namespace quoris::server
