#include "tools/restore/load.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <memory>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "rdb/store_value.h"
#include "tools/backup/metadata.h"
#include "tools/common/libraries.h"

namespace quoris::tools {

namespace {

// Keys are decoded and written in chunks of this size. The pipeline drains after each chunk.
constexpr size_t kChunkBytes = size_t{16} << 20;
constexpr uint64_t kProgressNs = 2 * kNsPerSecond;

class ArchiveLoader {
 public:
  ArchiveLoader(const Archive& archive, Rng& rng, const Client::Edge& edge,
                const restore::Options& options, const LineSink& print)
      : archive_(archive),
        rng_(rng),
        clock_(edge.clock),
        print_(print),
        filler_(edge, options.filler, [this] { report(); }),
        reported_ns_(edge.clock.monotonic_ns()) {}

  Status run() {
    if (Status ready = filler_.check_target(); !ready) return ready;
    for (const DbIndex db : archive_.manifest().databases) {
      if (Status ready = filler_.begin(db); !ready) return ready;
    }
    Status done = archive_.for_each_key([this](rdb::FileKey& key) { return add(key); });
    if (done) done = write_chunk();
    if (!done) return filler_.after_some(done.error());
    print_(filler_.summary("restored"));
    return load_libraries(filler_, archive_.manifest().libraries, print_);
  }

 private:
  Status add(rdb::FileKey& key) {
    constexpr int64_t kNothingExpiresMs = 1;
    if (key.db != db_) {
      if (Status written = write_chunk(); !written) return written;
    }
    if (!chunk_) chunk_ = std::make_unique<store::Store>(1, HashSecret{rng_.next()}, NodeNumber{0});
    db_ = std::exchange(key.db, DbIndex{0});
    {
      store::Writer writer(*chunk_, DbIndex{0}, stats_, rng_, kNothingExpiresMs, {});
      rdb::put_key(writer, std::move(key));
    }
    return chunk_->memory() < kChunkBytes ? ok() : write_chunk();
  }

  Status write_chunk() {
    if (!chunk_) return ok();
    Status done = filler_.begin(db_);
    if (done) done = filler_.write(chunk_->db(DbIndex{0}));
    if (done) done = filler_.settle();
    if (done) chunk_.reset();
    return done;
  }

  void report() {
    if (clock_.monotonic_ns() < reported_ns_ + kProgressNs) return;
    reported_ns_ = clock_.monotonic_ns();
    const std::string& problem = filler_.target().problem();
    print_(fmt::format("{} of {} written{}", filler_.target().written(),
                       counted(archive_.manifest().keys, "key"),
                       problem.empty() ? "" : "; trying again: " + problem));
  }

  const Archive& archive_;
  Rng& rng_;
  Clock& clock_;
  const LineSink& print_;
  std::unique_ptr<store::Store> chunk_;  // keys of `db_`, in its database 0
  DbIndex db_{0};
  store::KeyspaceStats stats_;
  Filler filler_;
  uint64_t reported_ns_;
};

Result<Archive> open_and_describe(std::string_view bytes, const LineSink& print) {
  Result<Archive> archive = Archive::open(bytes);
  if (!archive) return archive;
  const Manifest& manifest = archive->manifest();
  print(fmt::format("backup of {:%F %T} UTC: {}",
                    fmt::gmtime(static_cast<std::time_t>(manifest.began_s)),
                    describe_contents(manifest)));
  return archive;
}

// These follow the keys, because both can make the target refuse writes.
Status restore_metadata(const Manifest& manifest, const Client::Edge& edge,
                        const restore::Options& options, const LineSink& print) {
  if (options.filler.is_dry_run) {
    if (!options.restores_settings && !options.restores_users) return ok();
    print(fmt::format("dry run: would have restored {} and {}",
                      counted(options.restores_settings ? manifest.settings.size() : 0, "setting"),
                      counted(options.restores_users ? manifest.users.size() : 0, "user")));
    return ok();
  }
  Client server(edge, options.filler.target, [] {});
  if (options.restores_settings) {
    if (Status written = write_settings(server, manifest); !written) return written;
    print("restored " + counted(manifest.settings.size(), "setting"));
  }
  if (options.restores_users) {
    const std::string& user = options.filler.target.user;
    Status written = write_users(server, manifest, user.empty() ? "default" : user);
    if (!written) return written;
    print("restored " + counted(manifest.users.size(), "user"));
  }
  return ok();
}

}  // namespace

std::optional<std::string> find_archive(const std::string& path,
                                        const std::function<bool(const std::string&)>& exists) {
  const auto holds = [&](std::string_view name) { return exists(persistence::join(path, name)); };
  if (path == "-" || (exists(path) && !holds("."))) return path;
  if (holds(persistence::kIdentityName)) return std::nullopt;
  std::string archive = persistence::join(path, kArchiveName);
  if (exists(archive) || exists(archive + ".part")) return archive;
  return std::nullopt;
}

std::string describe_contents(const Manifest& manifest) {
  return fmt::format(
      "{}, {} function {}, {} and {}", counted(manifest.keys, "key"), manifest.libraries.size(),
      manifest.libraries.size() == 1 ? "library" : "libraries",
      counted(manifest.users.size(), "user"), counted(manifest.settings.size(), "setting"));
}

Status check_archive(std::string_view bytes, const LineSink& print) {
  const Result<Archive> archive = open_and_describe(bytes, print);
  if (!archive) return archive.error();
  return archive->for_each_key([](rdb::FileKey& /*key*/) { return ok(); });
}

Status restore_archive(std::string_view bytes, Rng& rng, const Client::Edge& edge,
                       const restore::Options& options, const LineSink& print) {
  if (options.has_moment()) {
    return Error{Errc::invalid_argument,
                 "--until and --before-flush need data directories or their copies: a backup from "
                 "`quoris backup` has no log"};
  }
  const Result<Archive> archive = open_and_describe(bytes, print);
  if (!archive) return archive.error();
  if ((options.restores_users || options.restores_settings) && archive->manifest().users.empty()) {
    return Error{Errc::not_found,
                 "this backup was taken with --data-only: it has no users or settings"};
  }
  if (Status loaded = ArchiveLoader(*archive, rng, edge, options, print).run(); !loaded)
    return loaded;
  const Status done = restore_metadata(archive->manifest(), edge, options, print);
  if (done) return ok();
  return Error{done.error().code,
               "the keys are restored, but not all users and settings: " + done.error().message};
}

}  // namespace quoris::tools
