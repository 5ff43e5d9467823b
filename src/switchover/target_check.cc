#include "switchover/target_check.h"

#include <fmt/format.h>

#include <utility>

#include "sites/journal/journal_client.h"
#include "store/journal/unportable_commands.h"
#include "switchover/parts.h"

namespace quoris::server {

TargetCheck::TargetCheck(SwitchoverParts& node, HostPort target)
    : node_(node), target_(std::move(target)) {
  node.journal.submit({.bytes_max = kJournalReadBytesMax},
                      [self = self_.ref()](const JournalAnswer& answer) {
                        if (TargetCheck* const check = self.get()) check->ask_target(answer);
                      });
}

void TargetCheck::ask_target(const JournalAnswer& journal) {
  names_ = store::UnportableCommands::decode(journal.bytes, journal.status)
               .sent_to(format_host_port(target_));
  if (names_.empty()) {
    result_ = journal.is_done() ? "" : "the replication stream is unavailable";
    return;
  }
  PeerProbe::Words command{"COMMAND", "INFO"};
  command.insert(command.end(), names_.begin(), names_.end());
  probe_.emplace(node_.runtime, target_, false, command);
}

std::optional<std::string> TargetCheck::result() const {
  if (!probe_) return result_;
  const std::optional<PeerState>& state = probe_->state();
  if (!state) return std::nullopt;
  const std::vector<resp::Value>& rows = state->reply.items;
  for (size_t i = 0; i < names_.size() && !state->is_quoris; ++i) {
    if (i < rows.size() && !rows[i].items.empty()) continue;
    return fmt::format("{} {} {}, so it may have dropped writes. FORCE accepts their loss",
                       format_host_port(target_),
                       i < rows.size() ? "lacks the command" : "did not answer COMMAND INFO",
                       names_[i]);
  }
  return "";
}

}  // namespace quoris::server
