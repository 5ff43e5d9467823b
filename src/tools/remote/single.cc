#include "tools/remote/single.h"

#include <fmt/format.h>

#include <set>

#include "tools/remote/index.h"
#include "tools/remote/piece.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

Status check_remote(ObjectStore& store, const BackupOptions& options) {
  if (Status safe = options.is_unencrypted ? ok() : require_encryption(store); !safe) return safe;
  const Result<std::vector<Index>> indexes = read_indexes(store, [](std::string_view /*why*/) {});
  if (!indexes) return indexes.error();
  if (options.starts_remote || !indexes->empty()) return ok();
  return empty_remote(store, ". To start a new remote, add --init");
}

Status upload_single(const BackupEnvironment& environment, const BackupOptions& options,
                     FileBytes archive, int64_t began_ms) {
  constexpr uint64_t kBytesPerPiece = uint64_t{32} << 20;
  constexpr int kAttempts = 3;
  ObjectStore& store = *environment.store;
  Index index{.writer = new_writer(kSingleWriter, began_ms, *environment.rng), .time_ms = began_ms};
  StoredBase base{.id = {.time_ms = began_ms}, .size = archive.bytes.size()};
  ProgressTimer progress(environment.edge.clock);
  Run run = new_run(index, "base", *environment.rng);
  for (int failures = 0; base.uploaded() < base.size;) {
    const std::string_view bytes = archive.bytes.substr(base.uploaded(), kBytesPerPiece);
    Status done = store.put(run.piece(0), seal_piece(run.piece(0), bytes));
    if (archive.page_out != nullptr) archive.page_out(bytes);
    failures = done ? 0 : failures + 1;
    if (failures == kAttempts) return done;
    run.count = 1;
    run.begin = base.uploaded();
    run.end = run.begin + bytes.size();
    if (done && (base.runs.empty() || !base.runs.back().absorb(run))) base.runs.push_back(run);
    ++run.first;
    if (progress.is_due())
      environment.print(fmt::format("{} % uploaded", 100 * base.uploaded() / base.size));
  }
  index.chains.push_back({.bases = {base}, .is_closed = true});
  // The second index stands in for a damaged first one.
  for (int copies = 0; copies < 2; ++copies, ++index.time_ms) {
    if (Status written = write_index(store, index); !written) return written;
  }
  environment.print("uploaded the backup to " + store.name());
  if (!options.has_retention) return ok();
  const Result<std::vector<Index>> indexes = read_indexes(store, [](std::string_view /*why*/) {});
  if (!indexes) return indexes.error();
  // After a loss at the source, a tiny backup must not displace the only copy of the data.
  std::set<std::string, std::less<>> held;
  for (const Index& other : *indexes) {
    if (!other.is_single() || other.chains.empty() || other.chains[0].bases.empty()) continue;
    const StoredBase& earlier = other.chains[0].bases[0];
    if (earlier.id.time_ms <= options.release_ms || !suggests_loss(earlier.size, base.size))
      continue;
    held.insert(other.writer);
    environment.print(fmt::format(
        "WARNING: keeping the backup of {0}, which is over twice as large. To let it expire, add "
        "--release {0}",
        restore::format_time(earlier.id.time_ms)));
  }
  return remove_writers(store, [&](std::string_view writer) {
    return !held.contains(writer) && writer_start_ms(writer, kSingleWriter).value_or(INT64_MAX) <
                                         began_ms - options.retention_ms;
  });
}

}  // namespace quoris::tools::remote
