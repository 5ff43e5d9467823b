#include "restore/filler.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "base/units.h"

namespace quoris::restore {

Filler::Filler(const Target::Edge& edge, const Options& options, std::function<void()> on_wait)
    : clock_(edge.clock),
      replaces_(options.replaces),
      target_(edge, options.target, std::move(on_wait)) {}

Status Filler::begin(DbIndex db) {
  const auto refused = [db](Errc code, std::string_view why) {
    return Error{code, fmt::format("the target takes no keys in database {}: {}", raw(db), why)};
  };
  if (const Status selected = target_.select(db); !selected) {
    return refused(selected.error().code, selected.error().message);
  }
  if (!begun_.insert(raw(db)).second) return ok();
  const Result<resp::Value> size = target_.call({"DBSIZE"});
  if (!size) return size.error();
  if (size->kind != resp::Value::Kind::integer) return refused(Errc::invalid_argument, size->text);
  if (size->integer == 0 || replaces_) return ok();
  return Error{Errc::already_exists,
               fmt::format("the target has {} in database {} already. Pass --replace to "
                           "overwrite matching keys and keep the others",
                           counted(static_cast<uint64_t>(size->integer), "key"), raw(db))};
}

Status Filler::write(store::Keyspace& keys) {
  Status status = ok();
  const int64_t now_ms = clock_.wall_us() / kUsPerMs;
  keys.for_each([&](const store::Entry& entry) {
    ++seen_;
    // The copy was being made, and has the half of it.
    if (store::is_part_version(entry.version())) return true;
    if (entry.is_expired(now_ms)) {
      ++expired_;
      return true;
    }
    status = target_.put(entry);
    return status.has_value();
  });
  return status;
}

Result<resp::Value> Filler::load_library(std::string_view code) {
  if (replaces_) return target_.call({"FUNCTION", "LOAD", "REPLACE", code});
  return target_.call({"FUNCTION", "LOAD", code});
}

Error Filler::after_some(const Error& error) const {
  if (target_.written() == 0) return error;
  return {error.code, fmt::format("{}\n{} were written before that. Run it again with --replace",
                                  error.message, counted(target_.written(), "key"))};
}

std::string Filler::summary(std::string_view verb) const {
  return fmt::format("{} {}{}", verb, counted(target_.written(), "key"),
                     expired_ == 0 ? "" : fmt::format("; the time of {} more is over", expired_));
}

std::string libraries_summary(uint64_t loaded) {
  return fmt::format("loaded {} {} of functions", loaded, loaded == 1 ? "library" : "libraries");
}

}  // namespace quoris::restore
