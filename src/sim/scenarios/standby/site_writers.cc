#include "sim/scenarios/standby/site_writers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace quoris::sim {

namespace {

constexpr size_t kSiteWriters = 4;
constexpr size_t kSiteLists = 4;
constexpr uint64_t kSiteThinkMaxUs = 80'000;

}  // namespace

SiteWriters::SiteWriters(Sites& sites) {
  for (size_t i = 0; i < kSiteWriters; ++i) {
    clients_.push_back(std::make_unique<ScriptedClient>(sites[i % 2]));
    clients_.back()->allow_long_waits(true);
    clients_.back()->expect_disconnects();
  }
}

std::string SiteWriters::key(size_t index) const {
  return fmt::format("standby:{}:{}", round_, index % kSiteLists);
}

std::string SiteWriters::value(size_t index) const { return fmt::format("<{}.{}>", round_, index); }

void SiteWriters::start() {
  ++round_;
  pushes_.clear();
  acknowledged_us_ = longest_pause_us_ = 0;
  is_running_ = true;
  busy_ = clients_.size();
  for (size_t i = 0; i < clients_.size(); ++i) push(*clients_[i], i % 2);
}

void SiteWriters::push(ScriptedClient& client, size_t site) {
  if (!is_running_) {
    --busy_;
    return client.reconnect();
  }
  const size_t index = pushes_.size();
  pushes_.push_back({.site = site});
  std::vector<Words> commands{{"RPUSH", key(index), value(index)}};
  if (client.rng().chance(250)) {
    pushes_.back().lists = 2;
    commands = {{"MULTI"}, commands.front(), {"RPUSH", key(index + 1), value(index)}, {"EXEC"}};
  }
  client.send(commands, [this, &client, site, index](const Replies& replies) {
    const Reply& reply = replies.back();
    pushes_[index].outcome = reply.outcome;
    pushes_[index].sent_us = reply.sent_us;
    pushes_[index].ended_us = reply.ended_us;
    if (reply.is_ok() && reply.ended_us > acknowledged_us_) {
      if (acknowledged_us_ != 0)
        longest_pause_us_ = std::max(longest_pause_us_, reply.ended_us - acknowledged_us_);
      acknowledged_us_ = reply.ended_us;
    }
    client.after(client.rng().below(kSiteThinkMaxUs),
                 [this, &client, site] { push(client, site); });
  });
}

std::vector<Words> SiteWriters::reads() const {
  std::vector<Words> commands;
  commands.reserve(kSiteLists);
  for (size_t i = 0; i < kSiteLists; ++i) commands.push_back({"LRANGE", key(i), "0", "-1"});
  return commands;
}

std::string SiteWriters::check(const Lists& lists, const std::string& saved_tails) const {
  std::multiset<std::string> present;
  for (const auto& list : lists) present.insert(list.begin(), list.end());
  for (size_t i = 0; i < pushes_.size(); ++i) {
    const Push& push = pushes_[i];
    const size_t count = present.count(value(i));
    const bool is_saved = saved_tails.find(value(i)) != std::string::npos;
    if (count == 0 && push.outcome == Outcome::ok && !is_saved) {
      return fmt::format("{}, acknowledged by site {} at {} us, is lost", value(i), push.site,
                         push.ended_us);
    }
    if (count == 0) continue;
    if (is_saved) return value(i) + " was replicated, but is saved as a diverged write";
    if (push.outcome == Outcome::refused) return value(i) + " was refused, but has taken effect";
    if (count != push.lists) {
      return fmt::format("{} occurs {} times instead of {}", value(i), count, push.lists);
    }
  }
  return {};
}

bool SiteWriters::overlaps(size_t former) const {
  uint64_t last_sent_us = 0;
  uint64_t first_ended_us = UINT64_MAX;
  for (const Push& push : pushes_) {
    if (push.outcome != Outcome::ok) continue;
    if (push.site == former) {
      last_sent_us = std::max(last_sent_us, push.sent_us);
    } else {
      first_ended_us = std::min(first_ended_us, push.ended_us);
    }
  }
  return last_sent_us > first_ended_us;
}

}  // namespace quoris::sim
