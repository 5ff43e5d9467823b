#include "cluster/control/leader/former_members.h"

#include <algorithm>

namespace quoris::control {

void FormerMembers::add(const topology::Member& member) {
  formers_.push_front({.identity = member.identity, .boot = member.boot});
  if (formers_.size() > kRememberedMax) formers_.pop_back();
}

bool FormerMembers::refuses(const topology::Newcomer& newcomer, uint64_t now_us,
                            uint64_t duration_us) {
  const auto former = std::ranges::find(formers_, newcomer.identity, &Former::identity);
  if (former == formers_.end() || newcomer.boot > former->boot) return false;
  if (!former->refused_until_us) former->refused_until_us = now_us + duration_us;
  return now_us < *former->refused_until_us;
}

}  // namespace quoris::control
