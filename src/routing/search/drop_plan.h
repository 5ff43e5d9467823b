// The plan that drops an index with its documents after the split.
//
// It tries one transaction. Beyond `transaction-size-limit` it repeats the command with COUNT. The
// index goes last, so a client can repeat a command that was interrupted.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "routing/plan.h"

namespace quoris::server {

[[nodiscard]] bool drops_all_documents(const command::Command& command,
                                       std::span<const std::string_view> arguments);

// `whole` is the command's request to the sequencer. REQUIRES: drops_all_documents().
[[nodiscard]] std::unique_ptr<Plan> plan_drop(Request whole,
                                              std::span<const std::string_view> arguments);

}  // namespace quoris::server
