#include "server/exec/key_use.h"

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "base/planted.h"
#include "server/exec/rights/rights.h"
#include "server/exec/search/search_commands.h"
#include "store/write/key_observer.h"

namespace quoris::server {

namespace {

// Key flags cannot identify these: STRLEN has the flags of EXISTS, and DELIFEQ those of DEL.
constexpr auto kMetadataCommands = std::to_array<std::string_view>(
    {"DEL", "EXISTS", "EXPIRETIME", "PEXPIRETIME", "PTTL", "TOUCH", "TTL", "TYPE", "UNLINK"});

// A key that the command names twice is unread only if both uses are.
std::vector<std::string_view> unread_keys(const command::Command& command,
                                          std::span<const std::string_view> arguments) {
  const auto keys = command::find_keys(command, arguments);
  if (!keys) return {};
  std::vector<std::string_view> read;
  std::vector<std::string_view> unread;
  for (const command::FoundKey& key : *keys) {
    (reads_value(command, key) ? read : unread).push_back(arguments[key.position]);
  }
  std::ranges::sort(read);
  std::erase_if(unread,
                [&](std::string_view key) { return std::ranges::binary_search(read, key); });
  std::ranges::sort(unread);
  return unread;
}

class CommandKeyUse final : public store::KeyUse {
 public:
  CommandKeyUse(const command::Command& command, std::span<const std::string_view> arguments)
      : command_(command), arguments_(arguments) {}

  [[nodiscard]] bool needs_value(std::string_view key) override {
    if (uses_indexes(command_)) return false;  // it looks up only the keys that it deletes
    if (!unread_) unread_ = unread_keys(command_, arguments_);
    return !std::ranges::binary_search(*unread_, key);
  }

 private:
  const command::Command& command_;
  std::span<const std::string_view> arguments_;
  std::optional<std::vector<std::string_view>> unread_;  // sorted; built on first use
};

bool reads_only_metadata(const command::Command& command) {
  return command.parent == nullptr &&
         std::ranges::find(kMetadataCommands, command.spec->name) != kMetadataCommands.end();
}

}  // namespace

bool fetches_little(const command::Command& command) {
  constexpr auto kPartial =
      std::to_array<std::string_view>({"APPEND", "GETRANGE", "SETRANGE", "STRLEN", "SUBSTR"});
  return command.spec->group == command::CommandGroup::string
             ? !std::ranges::contains(kPartial, command.spec->name)
             : reads_only_metadata(command);
}

bool reads_value(const command::Command& command, const command::FoundKey& key) {
  if (QUORIS_PLANTED("values: every command fetches its values")) return true;
  // A pattern of SORT may match the key that it stores to.
  if ((key.flags & command::key_ow) != 0) return reads_unnamed_keys(command);
  // As in Redis, this command's destination lacks the flag.
  if (command.spec->name == "SINTERSTORE") return key.position != 1;
  return !reads_only_metadata(command);
}

void run_observed(const command::Command& command, command::DataContext& context) {
  store::KeyObserver& observer = *context.store().observer();
  if (uses_indexes(command)) observer.on_all_keys();
  CommandKeyUse use(command, context.arguments());
  store::KeyUse* const outer = observer.set_use(&use);
  command.spec->handler(context);
  observer.set_use(outer);
}

}  // namespace quoris::server
