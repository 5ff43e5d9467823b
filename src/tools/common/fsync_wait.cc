#include "tools/common/fsync_wait.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/units.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

// Redis begins an fsync within a second and one tick of its timer.
constexpr uint64_t kRedisFsyncPeriodUs = 1'000'000;
constexpr uint64_t kRedisTickMarginUs = 100'000;
constexpr uint64_t kRedisPollUs = 20'000;

// Polls until all of these counters are 0, and returns that INFO.
Result<resp::Value> await_zero(Client& master, std::initializer_list<const char*> fields,
                               uint64_t patience_us) {
  const uint64_t began_us = master.edge().monotonic_us();
  while (true) {
    Result<resp::Value> info = master.query({"INFO", "persistence"});
    if (!info) return info;
    const auto is_busy = [&info](const char* field) { return info_number(*info, field) != 0; };
    if (std::ranges::none_of(fields, is_busy)) return info;
    if (master.edge().monotonic_us() - began_us > patience_us)
      return Error{Errc::io, format_host_port(master.address()) + " doesn't finish its fsync"};
    master.edge().pause(kRedisPollUs);
    master.on_wait()();
  }
}

Status await_running_fsync(Client& master) {
  const Result<resp::Value> info =
      await_zero(master, {"aof_pending_bio_fsync"}, Client::kPatienceUs);
  if (!info) return info.error();
  if (info_field(*info, "aof_last_write_status") != "err") return ok();
  return Error{Errc::invalid_argument, format_host_port(master.address()) + " can't write its log"};
}

// A rewrite takes as long as the data is large.
Result<resp::Value> await_rewrite(Client& master) {
  return await_zero(master, {"aof_rewrite_in_progress", "aof_rewrite_scheduled"}, UINT64_MAX);
}

}  // namespace

Status FsyncWait::check_permission() {
  return site_.for_each_master([](Client& master) -> Status {
    const Result<resp::Value> info = master.call({"INFO"});
    if (!info) return info.error();
    if (info_field(*info, "aof_enabled") != "1" || info_field(*info, "quoris_version").empty())
      return ok();
    const Result<resp::Value> reply = master.call({"WAITAOF", "0", "0", "0"});
    if (!reply) return reply.error();
    const std::string_view error = resp::error_in(*reply);
    if (!error.starts_with("NOPERM")) return ok();
    return Error{Errc::invalid_argument, "target: " + std::string(error)};
  });
}

Status FsyncWait::run() {
  awaited_.clear();
  tick_us_ = 0;
  Status done = site_.for_each_master([this](Client& master) { return begin_at(master); });
  if (done && !awaited_.empty())
    awaited_.front()->edge().pause(kRedisFsyncPeriodUs + tick_us_ + kRedisTickMarginUs);
  for (Client* master : awaited_) {
    if (done) done = await_running_fsync(*master);
  }
  if (done) return done;
  return Error{done.error().code,
               "the keys are not known to be on the target's disk: " + done.error().message};
}

Status FsyncWait::begin_at(Client& master) {
  const Result<resp::Value> info = master.call({"INFO"});
  if (!info) return info.error();
  if (!resp::error_in(*info).empty()) return ask_for_fsync(master, 0);
  if (info_field(*info, "aof_enabled") != "1") return ok();
  if (!info_field(*info, "quoris_version").empty())
    return ask_for_fsync(master, info_number(*info, "cluster_replication_in_force") / 2);

  // Without CONFIG, as at managed services, the policy is taken to be Redis's default.
  const Result<resp::Value> policy = master.call({"CONFIG", "GET", "*appendfsync*"});
  if (!policy) return policy.error();
  const std::string fsync = field_of(*policy, "appendfsync").text;
  const bool has_no_log_yet = info_number(*info, "aof_rewrite_in_progress") != 0 &&
                              info_number(*info, "aof_base_size") == 0;
  if (fsync == "no" || has_no_log_yet ||
      field_of(*policy, "no-appendfsync-on-rewrite").text == "yes") {
    return rewrite_log(master);
  }
  if (fsync == "always") return ok();
  // Redis puts off its writes while an fsync runs.
  if (Status written = await_running_fsync(master); !written) return written;
  awaited_.push_back(&master);
  tick_us_ = std::max(tick_us_, kUsPerSecond / std::max<uint64_t>(info_number(*info, "hz"), 1));
  return ok();
}

Status FsyncWait::ask_for_fsync(Client& master, uint64_t replicas) {
  const std::string wanted = std::to_string(replicas);
  const std::string timeout_ms =
      std::to_string(std::max<uint64_t>(master.options().silence_us / 2 / kUsPerMs, 1));
  return master.retry([&](Connection& connection) -> Status {
    const Result<resp::Value> reply = connection.ask({"WAITAOF", "1", wanted, timeout_ms});
    if (!reply) return reply.error();
    const std::string_view error = resp::error_in(*reply);
    if (error.ends_with("appendonly is disabled.")) return ok();
    if (error.starts_with("NOPERM") || error.starts_with("ERR unknown command"))
      return Error{Errc::invalid_argument, std::string(error)};
    if (!error.empty()) return Error{Errc::io, std::string(error)};
    const bool is_durable = reply->items.size() == 2 && reply->items[0].integer == 1 &&
                            std::cmp_greater_equal(reply->items[1].integer, replicas);
    if (is_durable) return ok();
    return Error{Errc::io, "too few replicas have confirmed an fsync"};
  });
}

// A rewrite that is running has begun too early.
Status FsyncWait::rewrite_log(Client& master) {
  if (const Result<resp::Value> idle = await_rewrite(master); !idle) return idle.error();
  const Result<resp::Value> begun = master.call({"BGREWRITEAOF"});
  if (!begun) return begun.error();
  const std::string_view error = resp::error_in(*begun);
  if (!error.empty() && !error.ends_with("already in progress"))
    return Error{Errc::invalid_argument, "BGREWRITEAOF: " + std::string(error)};
  const Result<resp::Value> info = await_rewrite(master);
  if (!info) return info.error();
  if (info_field(*info, "aof_last_bgrewrite_status") == "ok") return ok();
  return Error{Errc::invalid_argument,
               format_host_port(master.address()) + " failed to rewrite its log"};
}

}  // namespace quoris::tools
