// Which keys a command uses without reading their values. A transaction across partitions needs
// only the type, version and expiry of such a key. Pure.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "store/key_observer.h"

namespace quoris::server {

// Returns false if the command only replaces or deletes the key, or asks for its metadata.
[[nodiscard]] bool reads_value(const command::Command& command, const command::FoundKey& key);

// Answers the observer's questions about a command while that runs.
class CommandKeyUse final : public store::KeyUse {
 public:
  CommandKeyUse(store::KeyObserver& observer, const command::Command& command,
                std::span<const std::string_view> arguments)
      : observer_(observer),
        outer_(observer.set_use(this)),
        command_(command),
        arguments_(arguments) {}

  ~CommandKeyUse() override { observer_.set_use(outer_); }

  CommandKeyUse(const CommandKeyUse&) = delete;
  CommandKeyUse& operator=(const CommandKeyUse&) = delete;

  [[nodiscard]] bool needs_value(std::string_view key) override;

 private:
  store::KeyObserver& observer_;
  store::KeyUse* outer_;
  const command::Command& command_;
  std::span<const std::string_view> arguments_;
  std::optional<std::vector<std::string_view>> unread_;  // sorted; built at the first question
};

}  // namespace quoris::server
