#include "tools/remote/single.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "tools/continuous/retention.h"
#include "tools/remote/audit.h"
#include "tools/remote/order.h"
#include "tools/remote/piece.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

namespace {

class SingleUpload {
 public:
  SingleUpload(const BackupEnvironment& environment, const BackupOptions& options,
               const BackupSource& source, const SingleBackup& backup)
      : env_(environment),
        options_(options),
        store_(*environment.store),
        backup_(backup),
        index_{.source = source.known().identities(),
               .stream_id = source.stream_id(),
               .stream_offset = source.stream_offset(),
               .state_number = backup.began_ms,
               .seen = backup.seen,
               .writer = new_writer(kSingleWriter, backup.began_ms, *environment.rng),
               .number = backup.began_ms} {}

  Status run() {
    Status done = upload_base();
    // The second index stands in for a damaged first one.
    for (int copies = 0; done && copies < 2; ++copies) {
      done = with_retries([this] {
        Status written = write_index(store_, index_);
        ++index_.number;
        return written;
      });
    }
    if (!done) return done;
    const Result<Listing> files = store_.list("");
    if (!files) return files.error();
    const Result<std::string> missing = audit(store_, *files, index_, {});
    if (!missing) return missing.error();
    if (!missing->empty())
      return Error{Errc::io, fmt::format("{} has lost or archived {}", store_.name(), *missing)};
    env_.print("uploaded the backup to " + store_.name());
    remove_expired(*files);
    return ok();
  }

 private:
  // Each attempt writes a new name, because a failed upload may still arrive.
  Status with_retries(const std::function<Status()>& attempt) {
    constexpr uint64_t kAttempts = 4;
    for (uint64_t attempts = 1;; ++attempts) {
      Status done = attempt();
      if (done || attempts == kAttempts) return done;
      if (!std::exchange(has_retried_, true)) env_.print("trying again: " + done.error().message);
      if (done.error().code == Errc::no_space && attempts == 1) {
        if (const Result<Listing> files = store_.list("")) remove_expired(*files);
      }
      env_.edge.pause(attempts * attempts * kUsPerSecond / 2);
    }
  }

  Status upload_base() {
    constexpr uint64_t kBytesPerPiece = uint64_t{32} << 20;
    const FileBytes& archive = backup_.archive;
    StoredBase base{.id = {.time_ms = backup_.began_ms}, .size = archive.bytes.size()};
    ProgressTimer progress(env_.edge.clock);
    Run run = new_run(index_, "base", *env_.rng);
    run.count = 1;
    for (uint64_t number = 0; base.uploaded() < base.size;) {
      const std::string_view bytes = archive.bytes.substr(base.uploaded(), kBytesPerPiece);
      Status done = with_retries([&] {
        run.first = number++;
        return store_.put(run.piece(0), seal_piece(run.piece(0), bytes));
      });
      if (!done) return done;
      if (archive.page_out != nullptr) archive.page_out(bytes);
      run.begin = base.uploaded();
      run.end = run.begin + bytes.size();
      if (base.runs.empty() || !base.runs.back().absorb(run)) base.runs.push_back(run);
      if (progress.is_due())
        env_.print(fmt::format("{} % uploaded", 100 * base.uploaded() / base.size));
    }
    index_.chains.push_back({.bases = {base}, .is_closed = true});
    return ok();
  }

  // Returns the writers that stay whatever their age.
  [[nodiscard]] std::set<std::string, std::less<>> kept_writers(const Indexes& indexes) const {
    std::set<std::string, std::less<>> kept{index_.writer};
    for (const std::string& name : indexes.archived) kept.emplace(writer_of(name));
    IndexList singles;
    for (const Index& other : indexes.readable) {
      if (other.is_single() && other.end_ms()) singles.push_back(&other);
    }
    for (size_t i = 0; i < continuous::kLastGoodStates && !singles.empty(); ++i) {
      const Index* const newest = std::ranges::max(heads_of(singles), {}, &Index::end_ms);
      kept.insert(newest->writer);
      std::erase(singles, newest);
    }
    // After a loss at the source, a tiny backup must not displace the only copy of the data.
    for (const Index* const other : singles) {
      const StoredBase& earlier = other->chains[0].bases[0];
      if (earlier.id.time_ms <= options_.release_ms ||
          !suggests_loss(earlier.size, backup_.archive.bytes.size())) {
        continue;
      }
      kept.insert(other->writer);
      env_.print(fmt::format(
          "WARNING: keeping the backup of {0}, which is over twice as large. To let it expire, add "
          "--release {0}",
          restore::format_time(earlier.id.time_ms)));
    }
    return kept;
  }

  // The backup has succeeded even if this fails.
  void remove_expired(const Listing& files) const {
    if (!options_.has_retention) return;
    const Result<Indexes> indexes = read_indexes(store_, files, [](std::string_view /*why*/) {});
    Status done = indexes ? ok() : Status(indexes.error());
    if (done) {
      const auto kept = kept_writers(*indexes);
      const int64_t expired_ms =
          std::min(backup_.began_ms, env_.edge.wall_ms()) - options_.retention_ms;
      done = remove_files(store_, files, SIZE_MAX, [&](std::string_view name) {
        const std::string_view writer = writer_of(name);
        return !kept.contains(writer) &&
               writer_start_ms(writer, kSingleWriter).value_or(INT64_MAX) < expired_ms;
      });
    }
    if (!done) env_.print("WARNING: cannot remove old backups: " + done.error().message);
  }

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  ObjectStore& store_;
  const SingleBackup& backup_;
  Index index_;
  bool has_retried_ = false;
};

}  // namespace

Result<std::vector<std::string>> check_remote(const BackupEnvironment& environment,
                                              const BackupOptions& options) {
  ObjectStore& store = *environment.store;
  const Result<StoreSetup> setup = check_setup(store, options.is_unencrypted, environment.print);
  if (!setup) return setup.error();
  const Result<Listing> files = store.list(std::string(kIndexFolder));
  if (!files) return files.error();
  const Result<Indexes> indexes = read_indexes(store, *files, [](std::string_view /*why*/) {});
  if (!indexes) return indexes.error();
  warn_of_archived(*indexes, environment.print);
  if (indexes->empty()) {
    const Status started = check_new_remote(store, *setup, options.starts_remote);
    if (!started) return started.error();
  }
  return newest_index_names(*files);
}

Status upload_single(const BackupEnvironment& environment, const BackupOptions& options,
                     const BackupSource& source, const SingleBackup& backup) {
  return SingleUpload(environment, options, source, backup).run();
}

}  // namespace quoris::tools::remote
