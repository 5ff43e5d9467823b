#include "tools/copy/preconditions.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/common/replies.h"
#include "tools/copy/functions.h"
#include "tools/keys/source_key.h"

namespace quoris::tools::copying {

namespace {

Status check_sites_differ(Side& source, Side& target) {
  bool is_same = source.site().owner_of({}).address() == target.site().owner_of({}).address();
  for (const MasterReport& one : source.census().masters) {
    for (const MasterReport& other : target.census().masters) {
      for (const char* field : {"run_id", "cluster_id"}) {
        const std::string id = info_field(one.info, field);
        is_same |= !id.empty() && id == info_field(other.info, field);
      }
    }
  }
  if (!is_same) return ok();
  return Error{Errc::invalid_argument, "the source and the target are the same server or cluster"};
}

// Expiry times are absolute, and the comparison judges them by this machine's clock.
Status check_clocks(Side& source, Side& target) {
  constexpr int64_t kSkewMaxMs = 1'000;
  int64_t ahead_ms = 0;
  int64_t behind_ms = 0;
  const auto measure = [&](Client& master) -> Status {
    const int64_t sent_ms = master.edge().wall_ms();
    const Result<resp::Value> time = master.query({"TIME"});
    if (!time) return time.error();
    if (time->items.size() != 2) return Error{Errc::corrupt, "TIME has an unexpected reply"};
    const auto time_ms =
        static_cast<int64_t>(parse_uint64(time->items[0].text).value_or(0) * 1'000 +
                             parse_uint64(time->items[1].text).value_or(0) / 1'000);
    ahead_ms = std::max(ahead_ms, time_ms - master.edge().wall_ms());
    behind_ms = std::max(behind_ms, sent_ms - time_ms);
    return ok();
  };
  for (Side* side : {&source, &target}) {
    if (Status read = side->named(side->site().for_each_master(measure)); !read) return read;
  }
  if (ahead_ms + behind_ms <= kSkewMaxMs) return ok();
  return Error{Errc::invalid_argument,
               fmt::format("the clocks of the source, the target and this machine are {} ms apart; "
                           "at most {} are allowed",
                           ahead_ms + behind_ms, kSkewMaxMs)};
}

// The key doesn't exist, so none of these commands changes anything.
Status check_permissions(Side& side, bool writes) {
  const std::string key = side.probe_key(0);
  return side.named(side.site().with_key(key, [&](Client& node) -> Status {
    Result<resp::Value> reply = node.query({"SCAN", "0", "COUNT", "1"});
    for (const char* command : {"DUMP", "PTTL", "EXISTS", "TYPE"}) {
      if (reply) reply = node.query({command, key});
    }
    if (reply && writes) reply = node.query({"SET", key, "1", "XX"});
    if (reply && writes) reply = node.query({"DEL", key});
    if (!reply) return reply.error();
    return writes ? try_transaction(node) : ok();
  }));
}

Status check_selected_keys(const Side& source, const Side& target, bool overwrites) {
  if (source.selected_keys() == 0) {
    return Error{Errc::invalid_argument, "--db and --match select no key of the source"};
  }
  if (overwrites || target.selected_keys() == 0) return ok();
  return Error{Errc::already_exists,
               fmt::format("the target has {} already. --overwrite replaces them, and deletes "
                           "those that the source lacks",
                           counted(target.selected_keys(), "selected key"))};
}

Status check_nothing_is_lost(Side& source, Side& target, bool overwrites) {
  if (!source.selection().is_all()) return check_selected_keys(source, target, overwrites);
  const uint64_t keys = target.census().keys();
  if (keys > 0 && source.census().keys() == 0) {
    return Error{Errc::already_exists,
                 fmt::format("the source is empty, and the target has {}. Are the sides swapped?",
                             counted(keys, "key"))};
  }
  const Result<LibraryCode> wanted = read_functions(source);
  if (!wanted) return wanted.error();
  if (overwrites) return ok();
  const Result<LibraryCode> found = read_functions(target);
  if (!found) return found.error();
  if (keys == 0 && std::includes(wanted->begin(), wanted->end(), found->begin(), found->end()))
    return ok();
  return Error{Errc::already_exists,
               fmt::format("the target has {} already. --overwrite replaces them, and deletes "
                           "those that the source lacks",
                           keys > 0 ? counted(keys, "key") : "other functions")};
}

Status check_nobody_writes(Side& target) {
  constexpr uint64_t kWatchUs = 1'000'000;
  constexpr size_t kKeysAskedMax = 10'000;
  Status done = target.listen(FeedKind::tracking);
  if (!done && done.error().code != Errc::unsupported) return done;
  const bool is_tracked = done.has_value();
  const Census before = target.census();
  target.edge().pause(kWatchUs);
  done = target.poll();
  if (done) done = target.listen(FeedKind::none);
  if (!done) return done;
  Names changed = target.marks().take();
  changed.resize(std::min(changed.size(), kKeysAskedMax));
  const std::string changes = "rdb_changes_since_last_save";
  // Tracking doesn't name a key's database.
  const bool was_empty = target.selection().databases.empty() && before.keys() == 0;
  bool is_written = is_tracked ? !changed.empty() && was_empty
                               : target.census().sum(changes) > before.sum(changes);
  // Expiry marks keys too, but those are gone.
  for (const DbIndex db : target.selected_databases()) {
    Names gone = changed;
    done = target.keys().select(db);
    if (done) done = target.keys().keep_missing(gone);
    if (!done) return target.named(done);
    is_written |= gone.size() < changed.size();
  }
  if (!is_written) return ok();
  return Error{Errc::invalid_argument,
               "other clients are writing to the target, and the copy would undo their writes"};
}

}  // namespace

Status check_database(Side& side, DbIndex db) {
  const Status selected = side.site().select(db);
  if (selected) return ok();
  return Error{selected.error().code,
               fmt::format("database {} {}, but the {} can't select it: {}", raw(db),
                           side.selection().databases.empty() ? "has keys" : "is named by --db",
                           side.name(), selected.error().message)};
}

Status check_preconditions(Side& source, Side& target, bool overwrites) {
  Status done = check_sites_differ(source, target);
  for (const DbIndex db : source.selected_databases()) {
    if (done) done = check_database(source, db);
    if (done) done = check_database(target, db);
  }
  if (done) done = check_clocks(source, target);
  if (done) done = check_permissions(source, false);
  if (done) done = check_nothing_is_lost(source, target, overwrites);
  if (done) done = check_permissions(target, true);
  return done ? check_nobody_writes(target) : done;
}

}  // namespace quoris::tools::copying
