#include "tools/copy/side.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/site_role.h"
#include "cluster/topology/slot.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools::copying {

Side::Side(Role role, const Client::Edge& edge, const Client::Options& options,
           KeySelection selection, std::function<void()> on_wait)
    : role_(role),
      selection_(std::move(selection)),
      entry_(edge, options, std::move(on_wait)),
      marks_(role == Role::source ? Marks::kBytesMax : Marks::kBytesMax / 2),
      began_us_(edge.clock.wall_us()) {}

Status Side::named(const Status& status) const {
  if (status) return status;
  return Error{status.error().code, fmt::format("{}: {}", name(), status.error().message)};
}

std::string Side::probe_key(uint64_t number) const {
  return fmt::format("quoris-copy-probe:{}:{}", began_us_, number);
}

Status Side::open() {
  Status done = named(connect());
  if (done) done = poll();
  if (selection_.patterns.empty()) return done;
  const auto count = [this](const Names& names) {
    matching_keys_ += names.size();
    return ok();
  };
  for (const DbIndex db : selected_databases()) {
    if (done) done = named(scan(db, count));
  }
  // A disturbed scan may have missed the keys that only --overwrite may replace.
  if (done && site_.disturbances() != disturbances_) {
    return named(Error{Errc::io, "it failed a request while keys were counted; try again"});
  }
  return done ? named(keys_.select(DbIndex{0})) : done;
}

Status Side::scan(DbIndex db, const ServerKeys::PageVisitor& visit, std::string_view type) {
  const auto visit_matching = [&](Names& names) {
    std::erase_if(names, [this](const std::string& key) { return !selection_.matches(key); });
    return visit(names);
  };
  return keys_.scan(db, visit_matching, type);
}

std::set<DbIndex> Side::selected_databases() const {
  if (!selection_.databases.empty()) return selection_.databases;
  std::set<DbIndex> used;
  for (const auto& database : census_.databases()) used.insert(database.first);
  return used;
}

uint64_t Side::selected_keys() const {
  if (!selection_.patterns.empty()) return matching_keys_;
  uint64_t total = 0;
  for (const auto& [db, count] : census_.databases()) total += selection_.has(db) ? count : 0;
  return total;
}

Status Side::connect() {
  const Result<resp::Value> info = entry_.query({"INFO"});
  if (!info) return info.error();
  if (!describes_redis_cluster(*info) && is_standby_site(info->text)) {
    return Error{Errc::invalid_argument, "it is a replica or a standby; name its master"};
  }
  if (const std::string id = info_field(*info, "cluster_id"); !id.empty())
    entry_.pin_cluster(id, {});
  const auto found = keys_.discover();
  return found ? ok() : Status(found.error());
}

// A user without NODES gets no fallbacks.
Status Side::learn_members(const std::string& cluster_id) {
  const Result<resp::Value> nodes = entry_.call({"NODES", "FULL"});
  if (!nodes) return nodes.error();
  std::vector<HostPort> members;
  for (const resp::Value& node : nodes->items) {
    const Result<HostPort> address = parse_host_port(field_of(node, "client-address").text);
    if (address) members.push_back(*address);
  }
  entry_.pin_cluster(cluster_id, members);
  return ok();
}

Status Side::listen(FeedKind kind) {
  feeds_.clear();
  feed_kind_ = kind;
  Status done = poll();
  if (done) return done;
  feeds_.clear();
  feed_kind_ = FeedKind::none;
  return done;
}

Status Side::poll() {
  return named(site_.retry([this] { return try_poll(); }));
}

Status Side::poll_if_disturbed() { return site_.disturbances() == disturbances_ ? ok() : poll(); }

Status Side::try_poll() {
  if (Status read = site_.refresh(); !read) return read;
  const uint64_t disturbances = site_.disturbances();
  Census next;
  for (Client* master : site_.masters()) {
    Result<MasterReport> report = ask_master(*master);
    if (!report) return report.error();
    next.masters.push_back(std::move(report).value());
  }
  const std::string version = next.field("cluster_map_version");
  if (version != map_version_) {
    if (Status read = learn_members(next.field("cluster_id")); !read) return read;
    map_version_ = version;
  }
  if (site_.disturbances() != disturbances) return Error{Errc::io, "its connections keep failing"};
  // In a Quoris cluster, the primaries have sent their invalidations ahead of the census's DBSIZE.
  if (Status synced = sync_feeds(); !synced) return synced;
  if (std::exchange(disturbances_, disturbances) != disturbances) {
    gap_ = "has failed a request or moved slots";
  }
  if (std::exchange(overflows_, marks_.overflows()) != marks_.overflows()) {
    gap_ = "changes faster than keys are copied";
  }
  return judge(std::move(next));
}

Result<MasterReport> Side::ask_master(Client& master) {
  MasterReport report;
  const Status read = master.retry([&report](Connection& connection) -> Status {
    connection.send({"INFO"});
    connection.send({"INFO", "commandstats"});
    Result<resp::Value> info = connection.receive();
    if (!info) return info.error();
    const Result<resp::Value> statistics = connection.receive();
    if (!statistics) return statistics.error();
    if (!resp::error_in(*info).empty()) return Error{Errc::invalid_argument, info->text};
    if (info_number(*info, "loading") != 0) return connection.close("it is loading");
    if (is_standby_site(info->text)) return connection.close("it has become a replica");
    report.info = std::move(info).value();
    report.info.text += "\r\n" + statistics->text;
    return ok();
  });
  if (!read) return read.error();
  for (const std::string_view line : info_lines(report.info, "db")) {
    const size_t colon = line.find(':');
    const auto db = parse_uint64(line.substr(0, colon));
    const auto count = parse_uint64(info_attribute(std::string(line.substr(colon + 1)), "keys"));
    if (db && *db < UINT16_MAX && count > 0U) report.keys[static_cast<DbIndex>(*db)] = *count;
  }
  // A Quoris node may list only its own keys, and a service none.
  if (!info_field(report.info, "cluster_id").empty() ||
      info_lines(report.info, "# Keyspace").empty()) {
    if (const Status summed = count_keys(master, report); !summed) return summed.error();
  }
  return report;
}

Status Side::count_keys(Client& master, MasterReport& report) {
  // The number of databases is found by bisection, because CONFIG may be forbidden.
  if (databases_ == 0) {
    const DbIndex selected = master.database();
    uint64_t valid = 0;
    for (uint64_t invalid = UINT16_MAX; valid + 1 < invalid;) {
      const uint64_t db = std::min(2 * valid + 1, (valid + invalid) / 2);
      Status exists = master.select(static_cast<DbIndex>(db));
      if (!exists && !exists.error().message.starts_with("ERR")) return exists;
      (exists ? valid : invalid) = db;
    }
    if (Status restored = master.select(selected); !restored) return restored;
    databases_ = valid + 1;
  }
  const auto replies = master.pipeline(2 * databases_ + 1, [&](Connection& connection) {
    for (uint64_t db = 0; db < databases_; ++db) {
      connection.send({"SELECT", std::to_string(db)});
      connection.send({"DBSIZE"});
    }
    connection.send({"SELECT", std::to_string(raw(master.database()))});
  });
  if (!replies) return replies.error();
  report.keys.clear();
  for (size_t i = 0; i < replies->size(); ++i) {
    const resp::Value& reply = (*replies)[i];
    const bool may_fail = databases_ == 1 && i % 2 == 0;
    if (!may_fail && !resp::error_in(reply).empty())
      return Error{Errc::invalid_argument, reply.text};
    if (reply.integer == 0) continue;
    report.keys[static_cast<DbIndex>(i / 2)] = static_cast<uint64_t>(reply.integer);
  }
  return ok();
}

Status Side::judge(Census next) {
  if (role_ == Role::source && next.has_lost_keys_since(census_)) {
    return Error{Errc::not_found,
                 fmt::format("it has restarted or failed over, and has only {} of {} left. The "
                             "target keeps its keys, which may be the only copy",
                             next.keys(), counted(census_.keys(), "key"))};
  }
  if (role_ == Role::target && next.has_evicted_since(census_)) {
    return Error{Errc::no_space, "it has evicted keys; raise its maxmemory"};
  }
  if (feed_kind_ == FeedKind::events && next.has_run_since(census_, "config|set")) {
    gap_ = "may have switched its keyspace events off";
  }
  const bool announces_padding =
      next.is_older_than(6, 0) ||
      (feed_kind_ == FeedKind::tracking && !next.field("quoris_version").empty());
  if (!announces_padding && next.has_run_since(census_, "bitfield")) {
    may_have_padded_ = true;
    if (role_ == Role::target) gap_ = "has run BITFIELD";
  }
  if (const std::string_view gap = next.gap_since(census_); !gap.empty()) gap_ = gap;
  census_ = std::move(next);
  return ok();
}

Status Side::sync_feeds() {
  // A Quoris cluster announces several flushes within a second only once.
  constexpr uint64_t kFlushIntervalUs = 1'100'000;
  if (feed_kind_ == FeedKind::none) return ok();
  const std::vector<Client*> masters = site_.masters();
  std::erase_if(feeds_, [&masters](const auto& each) {
    return std::ranges::count(masters, each.first) == 0 ||
           each.first->address() != each.second.address();
  });
  // After a failure, the same name may lead to another server than the feed's.
  if (site_.disturbances() != disturbances_ && !site_.is_redis_cluster()) feeds_.clear();
  for (Client* master : masters) {
    const auto [at, is_new] = feeds_.try_emplace(master, *master, selection_, marks_);
    Feed& feed = at->second;
    if (is_new) gap_ = "has lost the connection that reports changes";
    Status done = is_new ? feed.open(feed_kind_) : ok();
    if (done && is_new && feed_kind_ == FeedKind::events) done = probe_events(*master, feed);
    if (done) done = feed.sync();
    if (!done) {
      feeds_.erase(at);
      return done;
    }
    if (!feed.take_flush()) continue;
    gap_ = "reports that any key may have changed";
    if (!map_version_.empty()) flushes_merge_until_us_ = edge().monotonic_us() + kFlushIntervalUs;
  }
  return ok();
}

// A master without slots can't be probed before confirm_events().
Status Side::probe_events(Client& master, Feed& feed) {
  for (uint64_t number = 0; number < uint64_t{20} * topology::kSlots; ++number) {
    const std::string key = probe_key(number);
    if (&site_.owner_of(key) == &master) return feed.probe_events(master, key);
  }
  return ok();
}

Status Side::confirm_events() {
  if (feed_kind_ != FeedKind::events) return ok();
  for (auto& [master, feed] : feeds_) {
    if (!probe_events(*master, feed)) return listen(FeedKind::none);
  }
  return ok();
}

std::string Side::take_gap() {
  return gap_.empty() ? "" : fmt::format("the {} {}", name(), std::exchange(gap_, {}));
}

void Side::await_flush_interval() const {
  const uint64_t now_us = edge().monotonic_us();
  if (now_us < flushes_merge_until_us_) edge().pause(flushes_merge_until_us_ - now_us);
}

bool Side::is_blind() const {
  if (feed_kind_ == FeedKind::none || !census_.has_command_statistics()) return true;
  if (feed_kind_ == FeedKind::tracking) return false;
  // No probe covers evictions, modules, arrays, or a flush through another Quoris node.
  const auto is_unprobed = [](const auto& each) {
    return glob_match("*.*", each.first) || each.first == "vadd" || each.first.starts_with("ar");
  };
  return census_.sum("evicted_keys") > 0 || std::ranges::any_of(census_.calls(), is_unprobed) ||
         !map_version_.empty();
}

}  // namespace quoris::tools::copying
