#include "cluster/member/blocking_scripts.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/conditions/table.h"
#include "base/units.h"
#include "cluster/bus/channel.h"
#include "cluster/control/control.h"
#include "cluster/member/contract/timing.h"

namespace quoris::member {

std::string busy_script_detail(std::string_view description) {
  return fmt::format("{} ({})", condition_row(Condition::script_busy).cause, description);
}

bool BlockingScripts::is_notice_due() const {
  return announced_script_ != own_.number || clock_.monotonic_ns() >= next_notice_ns_;
}

void BlockingScripts::announce(std::string description, std::string_view sought_caller) {
  if (std::exchange(announced_script_, own_.number) != own_.number) replies_.clear();
  next_notice_ns_ = clock_.monotonic_ns() + timing().busy_notice_interval_us * kNsPerUs;
  const ScriptNotice notice{.boot = control_.boot(),
                            .script = own_.number,
                            .description = std::move(description),
                            .sought_caller = std::string(sought_caller)};
  for (const topology::Member& member : control_.map().members) {
    if (control_.peers().speaks(member.number, bus::kProtocolVersions.min)) {
      static_cast<void>(bus::Channel<BusyMessages>(links_).send(member.number, notice));
    }
  }
  links_.flush();
}

ScriptReply BlockingScripts::reply_of(NodeNumber node) const {
  const auto found = replies_.find(node);
  return found != replies_.end() && found->second.script == own_.number ? found->second
                                                                        : ScriptReply();
}

bool BlockingScripts::is_caller_absent_elsewhere() const {
  return std::ranges::all_of(control_.map().members, [this](const topology::Member& member) {
    return member.number == control_.number() || member.state == topology::MemberState::down ||
           reply_of(member.number).lacks_caller;
  });
}

std::string BlockingScripts::detail_of(NodeNumber node) const {
  const auto found = notices_.find(node);
  return found == notices_.end() ? std::string() : busy_script_detail(found->second.description);
}

void BlockingScripts::answer(const std::function<bool(std::string_view address)>& has_client) {
  std::erase_if(notices_, [this](const auto& one) {
    return control_.health().of(one.first).activity == Activity::normal;
  });
  for (const auto& [node, notice] : notices_) {
    const auto& behind = control_.status().counts().behind;
    const ScriptReply reply{
        .boot = notice.boot,
        .script = notice.script,
        .lacks_caller = !notice.sought_caller.empty() && !has_client(notice.sought_caller),
        .served_map = behind.has_majorities ? behind.map_version : LogIndex{0}};
    static_cast<void>(bus::Channel<BusyMessages>(links_).send(node, reply));
    links_.flush();
  }
}

void BlockingScripts::on_notice(NodeNumber from, const ScriptNotice& notice) {
  notices_[from] = notice;
}

void BlockingScripts::on_reply(NodeNumber from, const ScriptReply& reply) {
  if (reply.boot == control_.boot() && reply.script == announced_script_) replies_[from] = reply;
}

}  // namespace quoris::member
