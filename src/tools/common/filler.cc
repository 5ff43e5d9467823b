#include "tools/common/filler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/units.h"

namespace quoris::tools {

bool Filler::Selection::matches(std::string_view key) const {
  const auto is_match = [key](const std::string& pattern) { return glob_match(pattern, key); };
  return patterns.empty() || std::ranges::any_of(patterns, is_match);
}

Filler::Filler(const Client::Edge& edge, const Options& options, std::function<void()> on_wait)
    : clock_(edge.clock), options_(options), target_(edge, options.target, std::move(on_wait)) {}

Status Filler::check_target() {
  for (const DbIndex db : options_.selection.databases) {
    if (Status ready = begin(db); !ready) return ready;
  }
  return begin(DbIndex{0});
}

Status Filler::begin(DbIndex db) {
  db_ = db;
  if (!options_.selection.has(db) || options_.target.addresses.empty()) return ok();
  const auto refused = [db](Errc code, std::string_view why) {
    return Error{code, fmt::format("cannot write to database {} of the target: {}", raw(db), why)};
  };
  if (const Status selected = target_.select(db); !selected) {
    return refused(selected.error().code, selected.error().message);
  }
  if (!begun_.insert(raw(db)).second) return ok();
  const Result<resp::Value> size = target_.call({"DBSIZE"});
  if (!size) return size.error();
  if (size->kind != resp::Value::Kind::integer) return refused(Errc::invalid_argument, size->text);
  if (size->integer == 0 || options_.replaces) return ok();
  if (!options_.selection.patterns.empty()) return check_no_key_matches();
  return Error{Errc::already_exists,
               fmt::format("the target has {} in database {} already. Pass --replace to "
                           "overwrite matching keys and keep the others",
                           counted(static_cast<uint64_t>(size->integer), "key"), raw(db))};
}

Status Filler::check_no_key_matches() {
  for (const std::string& pattern : options_.selection.patterns) {
    std::string cursor = "0";
    do {
      const Result<resp::Value> page =
          target_.query({"SCAN", cursor, "MATCH", pattern, "COUNT", "10000"});
      if (!page) return page.error();
      if (page->items.size() != 2) return Error{Errc::io, "SCAN has an unexpected reply"};
      cursor = page->items[0].text;
      if (page->items[1].items.empty()) continue;
      return Error{Errc::already_exists,
                   fmt::format("the target has keys that match {} in database {}. Pass --replace "
                               "to overwrite those that are restored and keep the others",
                               quote_for_display(pattern), raw(db_))};
    } while (cursor != "0");
  }
  return ok();
}

Status Filler::write(store::Keyspace& keys) {
  if (!options_.selection.has(db_)) {
    seen_ += keys.size();
    return ok();
  }
  Status status = ok();
  const int64_t now_ms = clock_.wall_us() / kUsPerMs;
  keys.for_each([&](const store::Entry& entry) {
    ++seen_;
    // The copy was being made, and has the half of it.
    if (store::is_part_version(entry.version())) return true;
    if (!options_.selection.matches(entry.key())) return true;
    if (entry.is_expired(now_ms)) {
      ++expired_;
      return true;
    }
    if (options_.is_dry_run) {
      ++counted_[db_];
    } else {
      status = target_.put(entry);
    }
    return status.has_value();
  });
  return status;
}

Result<resp::Value> Filler::load_library(std::string_view code) {
  if (options_.replaces) return target_.call({"FUNCTION", "LOAD", "REPLACE", code});
  return target_.call({"FUNCTION", "LOAD", code});
}

Error Filler::after_some(const Error& error) const {
  if (target_.written() == 0) return error;
  return {error.code, fmt::format("{}\n{} were written before that. Run it again with --replace",
                                  error.message, counted(target_.written(), "key"))};
}

std::string Filler::summary(std::string_view verb) const {
  const std::string expired =
      expired_ == 0 ? "" : fmt::format("; skipped {} that had expired", expired_);
  if (!options_.is_dry_run) {
    return fmt::format("{} {}{}", verb, counted(target_.written(), "key"), expired);
  }
  std::string lines;
  uint64_t total = 0;
  for (const auto& [db, keys] : counted_) {
    lines += fmt::format("database {}: {}\n", raw(db), counted(keys, "key"));
    total += keys;
  }
  return fmt::format("{}dry run: would have {} {}{}", lines, verb, counted(total, "key"), expired);
}

std::string libraries_summary(uint64_t loaded) {
  return fmt::format("loaded {} {} of functions", loaded, loaded == 1 ? "library" : "libraries");
}

}  // namespace quoris::tools
