#include "tools/remote/claim.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "tools/remote/order.h"

namespace quoris::tools::remote {

namespace {

constexpr std::string_view kClaimKind = "remote";

}  // namespace

Claim::Claim(const UploadEnvironment& environment, const BackupOptions& options)
    : env_(environment), options_(options) {
  const auto record = persistence::read_record(
      env_.disk, persistence::join(options.directory, continuous::kRemoteFileName), kClaimKind);
  has_uploaded_ =
      record ? record->find("uploaded") != nullptr : record.error().code != Errc::not_found;
  const std::string* const writer = record ? record->find("writer") : nullptr;
  uint64_t attempted = 0;
  uint64_t current = 0;
  if (writer == nullptr || !record->get("attempted", attempted)) return;
  static_cast<void>(record->get("uploaded", current));
  writer_ = *writer;
  attempted_ = static_cast<int64_t>(attempted);
  current_ms_ = static_cast<int64_t>(current);
}

Status Claim::save() const {
  persistence::Record record;
  record.add("writer", writer_);
  record.add("attempted", static_cast<uint64_t>(attempted_));
  if (has_uploaded_) record.add("uploaded", static_cast<uint64_t>(current_ms_));
  return persistence::replace_record(env_.disk, options_.directory, continuous::kRemoteFileName,
                                     kClaimKind, record);
}

Result<Listing> Claim::renew(Index& own) {
  if (!setup_) {
    Result<StoreSetup> setup = check_setup(env_.store, options_.is_unencrypted, env_.log);
    if (!setup) return setup.error();
    setup_ = std::move(setup).value();
  }
  Result<Listing> files = env_.store.list("");
  if (!files) return files;
  std::vector<std::string> names = newest_index_names(*files);
  const bool has_index = !names.empty();
  const auto is_own = [this](const std::string& name) { return writer_of(name) == writer_; };
  // A later index comes from a copy of this directory, or from before its own rollback.
  const auto is_later = [&](const std::string& name) {
    return is_own(name) && number_of(name) > attempted_;
  };
  const bool must_adopt = own.writer.empty() || std::ranges::any_of(names, is_later);
  if (!must_adopt) std::erase_if(names, is_own);
  Result<Indexes> indexes = Indexes();
  const bool must_read = must_adopt || names != other_indexes_;
  if (must_read) indexes = read_indexes(env_.store, *files, [](std::string_view /*why*/) {});
  if (!indexes) return indexes.error();
  is_key_known_ = is_key_known_ || !indexes->empty();
  if (const Status started = check_started(*files, has_index); !started) return started.error();
  if (must_adopt) {
    warn_of_archived(*indexes, env_.log);
    adopt(indexes->readable, own);
    std::erase_if(names, is_own);
  }
  if (must_read) {
    others_ = std::move(indexes->readable);
    std::erase_if(others_, [this](const Index& it) { return it.writer == writer_; });
    other_indexes_ = std::move(names);
    others_read_ns_ = env_.clock.monotonic_ns();
  }
  if (const Status alone = check_others(); !alone) return alone.error();
  return files;
}

Status Claim::check_started(const Listing& files, bool has_index) {
  // If the store has lost only the indexes, the names of the pieces still prove the key.
  const auto is_own = [this](const ListedFile& file) { return writer_of(file.name) == writer_; };
  if (has_index ? is_key_known_ : has_uploaded_ && std::ranges::any_of(files, is_own)) return ok();
  if (has_uploaded_) {
    return empty_remote(
        env_.store,
        fmt::format(". This directory has uploaded before, so --init needs the removal of {}",
                    persistence::join(options_.directory, continuous::kRemoteFileName)));
  }
  if (is_key_known_ && options_.starts_remote) return ok();
  Status started =
      check_new_remote(env_.store, setup_.value_or(StoreSetup()), options_.starts_remote);
  is_key_known_ = started.has_value();
  return started;
}

void Claim::adopt(std::vector<Index>& indexes, Index& own) {
  const auto found = std::ranges::find(indexes, writer_, &Index::writer);
  previous_ = published_ = {};
  published_ns_.reset();
  if (found != indexes.end() && (found->number <= attempted_ ||
                                 QUORIS_PLANTED("remote: a copied directory keeps its prefix"))) {
    own = published_ = *found;
    attempted_ = std::max(attempted_, own.number);
    has_uploaded_ = true;
  } else {
    if (writer_.empty() || has_uploaded_ || found != indexes.end())
      writer_ = new_writer(kContinuousWriter, env_.clock.wall_us() / kUsPerMs, env_.rng);
    own = {.writer = writer_};
  }
  current_ms_ = own.end_ms().value_or(0);
}

int64_t Claim::silent_ms() const {
  if (!published_ns_) return INT32_MAX;
  return static_cast<int64_t>(env_.clock.monotonic_ns() - *published_ns_) / kNsPerMs;
}

// No wall clock shortens the wait, because a wrong one would take a running writer for stopped.
Status Claim::check_others() {
  const uint64_t now_ns = env_.clock.monotonic_ns();
  Status alone = ok();
  for (const Index& other : others_) {
    if (other.is_single() || has_seen(published_, other.writer, other.number)) continue;
    const Sighting now{.number = other.number, .since_ns = now_ns};
    Sighting& seen = sightings_.try_emplace(other.writer, now).first->second;
    const bool has_advanced = seen.number < other.number;
    if (has_advanced) seen = now;
    // If two have begun at once, the older one goes on.
    if (!is_overdue() && writer_ < other.writer) continue;
    const std::string what =
        fmt::format("another backup, {}, has written to {}", other.writer, env_.store.name());
    if (has_advanced && !QUORIS_PLANTED("remote: two writers go on"))
      return Error{Errc::already_exists, what + " just now. Stop it, or name another remote"};
    if (static_cast<int64_t>(now_ns - seen.since_ns) / kNsPerMs >= other.silence_ms) continue;
    alone = Error{Errc::limit_exceeded, fmt::format("{}; waiting {} s to see that it has stopped",
                                                    what, other.silence_ms / kMsPerSecond)};
  }
  return alone;
}

Status Claim::check_source(Index& own) const {
  IndexList all;
  for (const Index& other : others_) {
    if (other.end_ms()) all.push_back(&other);
  }
  if (published_.end_ms()) all.push_back(&published_);
  IndexList streams = all;
  std::erase_if(streams, [](const Index* index) { return index->is_single(); });
  const IndexList heads = heads_of(streams);
  if (heads.empty() || std::ranges::contains(heads, &published_)) return ok();
  const Index& head = *heads.front();
  const int64_t now_ms = env_.clock.wall_us() / kUsPerMs;
  const Index* const newest = newest_of(all, now_ms);
  const std::string restored_from = env_.restored_from();
  if (newest != nullptr && own.predecessor != head.writer && !restored_from.empty() &&
      (newest->state_name() == restored_from ||
       QUORIS_PLANTED("remote: a restore of any state takes the remote over"))) {
    own.predecessor = head.writer;
    own.continued_ms = std::max(now_ms, head.end_ms().value_or(0));
    env_.log(fmt::format("continuing {}, from whose newest state the source was restored",
                         env_.store.name()));
    return ok();
  }
  const bool continues = own.predecessor == head.writer &&
                         (has_seen(published_, head.writer, head.state_number) ||
                          (newest != nullptr && newest->state_name() == restored_from));
  const auto is_same = [&own](const Index* index) { return has_same_source(*index, own); };
  if (continues || std::ranges::all_of(heads, is_same) ||
      std::ranges::contains(own.source, options_.new_source)) {
    return ok();
  }
  return Error{Errc::unsupported,
               fmt::format("{} holds the backup of another cluster. Restore its newest state with "
                           "--users --settings into the empty source, or restart the backup with "
                           "--new-source {}",
                           env_.store.name(), own.source.front())};
}

Status Claim::publish(Index& own) {
  const int64_t base_ms = own.chains.empty() ? 0 : own.chains.back().bases.back().id.time_ms;
  own.number = attempted_ = std::max({attempted_ + 1, base_ms, own.end_ms().value_or(0)});
  // An unchanged state is not newer than what others have written since.
  if (published_.writer.empty() || own.state_name() != published_.state_name()) {
    own.state_number = own.number;
    // Nor is the rest of a directory whose source has not answered since.
    if (env_.source_heard_ns() >= others_read_ns_) own.seen = other_indexes_;
  }
  own.is_layout_1 = false;
  Status done = save();
  if (done) done = write_index(env_.store, own);
  if (!done) return done;
  previous_ = std::exchange(published_, own);
  published_ns_ = env_.clock.monotonic_ns();
  current_ms_ = own.end_ms().value_or(0);
  is_key_known_ = true;
  if (!has_uploaded_ && other_indexes_.empty())
    env_.log("--init has started the new remote " + env_.store.name());
  return std::exchange(has_uploaded_, true) ? ok() : save();
}

}  // namespace quoris::tools::remote
