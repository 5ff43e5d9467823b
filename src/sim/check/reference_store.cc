#include "sim/check/reference_store.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "command/data_context.h"
#include "command/source_commands.h"
#include "command/table.h"

namespace quoris::sim {

resp::Value ReferenceStore::run(std::span<const std::string> command, DbIndex db) {
  static const command::CommandTable table{command::data_command_families()};
  std::vector<std::string_view> arguments(command.begin(), command.end());
  if (arguments.front() == "EVAL") {
    if (const auto inner = command::translate_source_command(arguments))
      arguments = inner->commands.front();
  }
  const command::Command* const row = table.find_request(arguments);
  QUORIS_ASSERT(row != nullptr);
  QUORIS_ASSERT(row->arity_fits(arguments.size()));

  ByteChain out;
  resp::ReplyWriter reply(out, resp::Protocol::resp2);
  store::Writer writer = this->writer(db);
  const command::DataSettings settings;
  command::DataContext context({.writer = writer,
                                .reply = reply,
                                .rng = rng_,
                                .settings = settings,
                                .is_log = expired_keys_ == store::ExpiredKeys::keep},
                               arguments);
  row->spec->handler(context);

  std::string bytes;
  out.copy_to(bytes);
  resp::ReplyParser parser;
  parser.feed(bytes);
  Result<std::optional<resp::Value>> parsed = parser.next();
  QUORIS_ASSERT(parsed.has_value());
  return std::move(*parsed).value_or(resp::Value());
}

}  // namespace quoris::sim
