#include "tools/verify/outcome.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

std::string describe_evictions(std::string_view node, uint64_t count, const resp::Value& info) {
  return fmt::format("{} has evicted {} (maxmemory {}, {})", node, counted(count, "key"),
                     info_field(info, "maxmemory_human"), info_field(info, "maxmemory_policy"));
}

}  // namespace

Status OutcomeCheck::begin() {
  Result<resp::Value> info = target_.call({"INFO"});
  if (!info) return info.error();
  info_before_ = std::move(info).value();
  address_before_ = target_.address();
  connections_before_ = target_.connections();
  began_us_ = target_.edge().monotonic_us();
  return ok();
}

Status OutcomeCheck::verify(const KeySource& written, const LineSink& print) {
  constexpr uint64_t kDifferencesShown = 10;
  uint64_t shown = 0;
  uint64_t lost = 0;
  Site site(target_);
  ServerKeys keys(site);
  Comparison comparison(target_.edge(), nullptr, keys, {.rechecks = 1, .allows_extra = true},
                        [&](const Difference& difference) {
                          if (shown++ < kDifferencesShown) print(difference.line);
                          if (difference.is_loss) ++lost;
                        });
  Status done = site.discover_if_sharded();
  if (done)
    done = written([&comparison](SourceKey&& key) { return comparison.add(std::move(key)); });
  if (done) done = comparison.finish();
  if (done && comparison.differences() == 0) {
    print("verified " + counted(comparison.compared(), "key"));
    return ok();
  }
  if (!done && done.error().code != Errc::unsupported) {
    return Error{done.error().code, "the keys could not be verified: " + done.error().message};
  }
  const Result<resp::Value> info = target_.call({"INFO"});
  if (!info) return info.error();
  std::string cause = lost > 0 || !done ? cause_of_loss(*info) : "";
  if (cause.empty() && site.is_redis_cluster())
    cause = "a shard may have evicted keys or failed over";
  if (lost > 0 && !cause.empty()) {
    return Error{Errc::not_found, fmt::format("the target lacks {} of {}: {}", lost,
                                              counted(comparison.compared(), "key"), cause)};
  }
  if (!done) {
    print("WARNING: the keys were not verified, because they can't be read: " +
          done.error().message);
    if (!cause.empty()) print("WARNING: " + cause);
    return ok();
  }
  const std::string summary =
      fmt::format("the target differs in {} of {}", comparison.differences(),
                  counted(comparison.compared(), "key"));
  if (was_only_client(*info)) return Error{Errc::corrupt, summary + ", and had no other client"};
  // Clients may well consume a few keys, such as queues, but hardly most of many.
  constexpr uint64_t kFewKeys = 100;
  if (lost > kFewKeys && lost > comparison.compared() / 2) {
    return Error{Errc::not_found, summary + ", and lacks most of them. Was it flushed?"};
  }
  print(fmt::format("WARNING: {}, presumably because other clients have changed them", summary));
  return ok();
}

bool OutcomeCheck::suspects_loss() {
  const Result<resp::Value> info = target_.call({"INFO"});
  return !info || !cause_of_loss(*info).empty();
}

std::string OutcomeCheck::cause_of_loss(const resp::Value& info) {
  if (!resp::error_in(info).empty()) return "evictions can't be ruled out without INFO";
  if (target_.address() == address_before_) {
    const std::string node = format_host_port(address_before_);
    if (info_field(info, "run_id") != info_field(info_before_, "run_id")) {
      return node + " has restarted";
    }
    const uint64_t before = info_number(info_before_, "evicted_keys");
    const uint64_t evicted = info_number(info, "evicted_keys");
    if (evicted > before) return describe_evictions(node, evicted - before, info);
  } else {
    return "the connection to " + format_host_port(address_before_) + " was lost";
  }
  return cause_at_members(info);
}

// Each node counts only its own evictions. The others have no baseline, so any eviction counts.
std::string OutcomeCheck::cause_at_members(const resp::Value& info) {
  constexpr uint64_t kMemberSilenceUs = 5'000'000;
  if (info_field(info, "cluster_state").empty()) return "";
  const Result<resp::Value> nodes = target_.query({"NODES", "FULL"});
  if (!nodes) return "evictions can't be ruled out: " + nodes.error().message;
  const uint64_t elapsed_s = (target_.edge().monotonic_us() - began_us_) / 1'000'000;
  for (const resp::Value& node : nodes->items) {
    const std::string name = field_of(node, "name").text;
    const Result<HostPort> address = parse_host_port(field_of(node, "client-address").text);
    if (!address) continue;
    Client::Options options = target_.options().at(*address);
    options.patience_us = 0;
    options.silence_us = kMemberSilenceUs;
    const Result<resp::Value> other = Client(target_.edge(), options, [] {}).query({"INFO"});
    if (!other) {
      if (info_field(info, "maxmemory_policy") == "noeviction") continue;
      return "evictions can't be ruled out: " + other.error().message;
    }
    if (info_field(*other, "run_id") == info_field(info, "run_id")) continue;
    if (info_number(*other, "uptime_in_seconds") + 1 < elapsed_s) return name + " has restarted";
    const uint64_t evicted = info_number(*other, "evicted_keys");
    if (evicted > 0) return describe_evictions(name, evicted, *other);
  }
  return "";
}

bool OutcomeCheck::was_only_client(const resp::Value& info) const {
  const std::string accepted = "total_connections_received";
  return info_field(info, "cluster_state").empty() &&
         info_number(info_before_, "connected_clients") == 1 &&
         info_number(info, accepted) - info_number(info_before_, accepted) ==
             target_.connections() - connections_before_;
}

}  // namespace quoris::tools
