#include "tools/common/filler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "store/link_marker_key.h"

namespace quoris::tools {

Filler::Filler(const Client::Edge& edge, const Options& options, const LineSink& print)
    : options_(options),
      print_(print),
      progress_(edge.clock),
      target_(edge, options.target.client, [this] { report(); }) {}

void Filler::skip_refused_keys(LeftOut& left_out) {
  left_out_ = &left_out;
  writer_.skip_refused_keys(left_out);
}

Status Filler::check_target() {
  for (const DbIndex db : options_.selection.databases) {
    if (Status ready = begin(db); !ready) return ready;
  }
  return begin(DbIndex{0});
}

Status Filler::begin(DbIndex db) {
  if (!options_.selection.has(db) || options_.target.client.addresses.empty()) return ok();
  const auto refused = [db](Errc code, std::string_view why) {
    return Error{code, fmt::format("cannot write to database {} of the target: {}", raw(db), why)};
  };
  if (begun_.empty()) {
    if (Status found = site_.discover_if_sharded(); !found) return found;
  }
  if (const Status selected = site_.select(db); !selected) {
    return refused(selected.error().code, selected.error().message);
  }
  db_ = db;
  if (!begun_.insert(raw(db)).second) return ok();
  int64_t keys = 0;
  Status read = site_.for_each_master([&](Client& master) -> Status {
    const Result<resp::Value> size = master.call({"DBSIZE"});
    if (!size) return size.error();
    if (size->kind != resp::Value::Kind::integer)
      return refused(Errc::invalid_argument, size->text);
    keys += size->integer;
    return ok();
  });
  if (!read || keys == 0 || options_.replaces) return read;
  if (!options_.selection.patterns.empty()) {
    return site_.for_each_master([&](Client& master) { return check_no_key_matches(master, db); });
  }
  return Error{Errc::already_exists,
               fmt::format("the target has {} in database {} already. Pass --replace to "
                           "overwrite matching keys and keep the others",
                           counted(static_cast<uint64_t>(keys), "key"), raw(db))};
}

Status Filler::check_no_key_matches(Client& master, DbIndex db) {
  for (const std::string& pattern : options_.selection.patterns) {
    std::string cursor = "0";
    do {
      const Result<resp::Value> page =
          master.query({"SCAN", cursor, "MATCH", pattern, "COUNT", "10000"});
      if (!page) return page.error();
      if (page->items.size() != 2) return Error{Errc::io, "SCAN has an unexpected reply"};
      cursor = page->items[0].text;
      if (page->items[1].items.empty()) continue;
      return Error{Errc::already_exists,
                   fmt::format("the target has keys that match {} in database {}. Pass --replace "
                               "to overwrite those that are restored and keep the others",
                               quote_for_display(pattern), raw(db))};
    } while (cursor != "0");
  }
  return ok();
}

Status Filler::fill(const KeySource& source, std::string_view verb) {
  const bool verifies = options_.verifies && !options_.is_dry_run;
  Status done = verifies ? outcome_.begin() : ok();
  if (done) done = source([this](SourceKey&& key) { return write(std::move(key)); });
  if (done) done = writer_.settle();
  // This precedes the verification, which then finds what a power cut before the fsync has lost.
  if (done) done = await_fsync();
  if (done && verifies) done = verify(source);
  if (!done) return after_some(done.error());
  print_(summary(verb));
  return ok();
}

bool Filler::is_selected(const SourceKey& key) const {
  return options_.selection.has(key.db) && options_.selection.matches(key.name);
}

Status Filler::switch_to(DbIndex db) {
  if (db == db_ || refused_databases_.contains(db)) return ok();
  if (Status settled = writer_.settle(); !settled) return settled;
  Status ready = begin(db);
  if (ready || left_out_ == nullptr || ready.error().code != Errc::unsupported) return ready;
  refused_databases_[db] = fmt::format("a key ({})", ready.error().message);
  return ok();
}

Status Filler::write(SourceKey&& key) {
  const uint64_t index = seen_++;
  report();
  if (!is_selected(key)) return ok();
  if (key.is_expired(target_.edge().wall_ms())) {
    if (key.name != store::kLinkMarkerKey) ++expired_;
    return ok();
  }
  if (Status ready = switch_to(key.db); !ready) return ready;
  const auto refused = refused_databases_.find(key.db);
  const std::string& reason =
      refused == refused_databases_.end() ? key.outline.left_out : refused->second;
  if (!reason.empty()) {
    if (left_out_ == nullptr) return Error{Errc::unsupported, "this release can't load " + reason};
    left_out_->add(reason, key.name);
    return ok();
  }
  if (left_out_ != nullptr && !key.lacks.empty()) left_out_->add(key.lacks, key.name);
  if (!options_.is_dry_run) return writer_.put(std::move(key), index);
  ++counted_[key.db];
  return ok();
}

Status Filler::verify_again(const KeySource& source) {
  return outcome_.suspects_loss() ? verify(source) : ok();
}

Status Filler::verify(const KeySource& source) {
  is_verifying_ = true;
  seen_ = 0;
  const KeySource written = [&](const KeyVisitor& visit) {
    return source([&](SourceKey&& key) {
      const bool is_skipped = writer_.has_skipped(seen_++) || !is_selected(key) ||
                              !key.outline.left_out.empty() || refused_databases_.contains(key.db);
      return is_skipped || key.is_expired(target_.edge().wall_ms()) ? ok() : visit(std::move(key));
    });
  };
  return outcome_.verify(written, print_);
}

void Filler::report() {
  if (!progress_.is_due()) return;
  const std::string& problem = site_.problem();
  print_(fmt::format("{}: {} %, {}{}", is_verifying_ ? "verifying" : "writing",
                     100 * seen_ / std::max({total_, seen_, uint64_t{1}}),
                     counted(is_verifying_ ? seen_ : writer_.written(), "key"),
                     problem.empty() ? "" : "; trying again: " + problem));
}

Result<resp::Value> Filler::load_library(std::string_view code) {
  resp::Value worst;
  const Status done = site_.for_each_master([&](Client& master) -> Status {
    const Result<resp::Value> reply = options_.replaces
                                          ? master.call({"FUNCTION", "LOAD", "REPLACE", code})
                                          : master.call({"FUNCTION", "LOAD", code});
    if (!reply) return reply.error();
    if (worst.kind != resp::Value::Kind::error) worst = *reply;
    return ok();
  });
  if (!done) return done.error();
  return worst;
}

Error Filler::after_some(const Error& error) const {
  if (writer_.written() == 0) return error;
  return {error.code,
          fmt::format("{}\n{} had been written by then. Fix the cause, then retry with --replace",
                      error.message, counted(writer_.written(), "key"))};
}

std::string Filler::summary(std::string_view verb) const {
  const std::string expired =
      expired_ == 0 ? "" : fmt::format("; skipped {} that had expired", expired_);
  if (!options_.is_dry_run) {
    return fmt::format("{} {}{}", verb, counted(writer_.written(), "key"), expired);
  }
  std::string lines;
  uint64_t total = 0;
  for (const auto& [db, keys] : counted_) {
    lines += fmt::format("database {}: {}\n", raw(db), counted(keys, "key"));
    total += keys;
  }
  return fmt::format("{}dry run: would have {} {}{}", lines, verb, counted(total, "key"), expired);
}

Result<Filler::Options> filler_options(const Arguments& arguments) {
  const bool is_dry_run = arguments.has("dry-run");
  const Result<Endpoint> target =
      is_dry_run ? arguments.endpoint(arguments.all("to")) : arguments.endpoint_of(kToFlag);
  if (!target) return target.error();
  const Result<KeySelection> selection = arguments.selection();
  if (!selection) return selection.error();
  return Filler::Options{.target = *target,
                         .replaces = arguments.has("replace"),
                         .selection = *selection,
                         .is_dry_run = is_dry_run,
                         .verifies = !arguments.has("no-verify")};
}

std::string libraries_summary(uint64_t loaded) {
  return fmt::format("loaded {} {} of functions", loaded, loaded == 1 ? "library" : "libraries");
}

}  // namespace quoris::tools
