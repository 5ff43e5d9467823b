#include "importing/import.h"

#include <fmt/format.h>

#include <limits>
#include <utility>

#include "base/left_out.h"
#include "base/text.h"
#include "base/units.h"
#include "importing/command_log.h"
#include "importing/libraries.h"
#include "importing/manifest.h"
#include "rdb/file_reader.h"
#include "rdb/store_value.h"
#include "resp/refusals.h"

namespace quoris::importing {

namespace {

constexpr uint64_t kReportUs = 2'000'000;
// What the setting `databases` allows; empty ones cost next to nothing.
constexpr size_t kDatabases = std::numeric_limits<uint16_t>::max();

class Importer {
 public:
  Importer(const Files& files, Rng& rng, const restore::Target::Edge& edge, const Options& options,
           const LineSink& print)
      : files_(files),
        rng_(rng),
        clock_(edge.clock),
        print_(print),
        filler_(edge, options.filler, [this] { report(); }) {
    renew_store();
  }

  Result<bool> run(const std::string& path) {
    const Result<std::vector<std::string>> names = find_files(path);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      const Result<std::string_view> bytes = files_.read(name);
      if (!bytes) return bytes.error();
      total_ += bytes->size();
      logs_follow_ |= !rdb::is_file(*bytes);
    }
    if (const Status ready = filler_.begin(DbIndex{0}); !ready) return ready.error();
    for (const std::string& name : *names) {
      print_(fmt::format("reading {}", name));
      if (const Status done = read(name); !done) return filler_.after_some(done.error());
    }
    if (const Status done = write_all(); !done) return filler_.after_some(done.error());
    const Result<uint64_t> loaded = load_libraries();
    if (!loaded) return filler_.after_some(loaded.error());
    print_(filler_.summary("imported"));
    if (*loaded > 0) print_(restore::libraries_summary(*loaded));
    for (const std::string& line : left_out_.lines()) print_(line);
    return left_out_.empty();
  }

 private:
  // --- which files ------------------------------------------------------------------------------

  Result<std::vector<std::string>> find_files(const std::string& path) {
    constexpr std::string_view kManifest = "appendonly.aof.manifest";
    constexpr std::string_view kLogs = "appendonlydir";
    for (const std::string& directory : {path, fmt::format("{}/{}", path, kLogs)}) {
      const std::string manifest = fmt::format("{}/{}", directory, kManifest);
      if (!files_.exists(manifest)) continue;
      const Result<std::string_view> text = files_.read(manifest);
      if (!text) return text.error();
      Result<std::vector<std::string>> names = files_of_manifest(*text);
      if (!names) return Error{names.error().code, manifest + ": " + names.error().message};
      for (std::string& name : *names) name = fmt::format("{}/{}", directory, name);
      return names;
    }
    for (const std::string_view name : {"appendonly.aof", "dump.rdb"}) {
      std::string file = fmt::format("{}/{}", path, name);
      if (files_.exists(file)) return std::vector<std::string>{std::move(file)};
    }
    return std::vector<std::string>{path};
  }

  // --- reading ----------------------------------------------------------------------------------

  Status read(const std::string& name) {
    const Result<std::string_view> bytes = files_.read(name);
    if (!bytes) return bytes.error();
    const auto with_name = [&name](const Error& error) {
      return Error{error.code, fmt::format("{}: {}", name, error.message)};
    };
    std::string_view log = *bytes;
    if (rdb::is_file(log)) {
      const Result<size_t> end = read_keys(log);
      if (!end) return with_name(end.error());
      log.remove_prefix(*end);
    }
    read_before_ += bytes->size() - log.size();
    if (log.empty()) return ok();
    CommandLog commands(*store_, libraries_, rng_, left_out_);
    const auto outcome = commands.run(log, [this] { report(); });
    if (!outcome) return with_name(outcome.error());
    if (outcome->unfinished > 0) {
      print_(fmt::format("{}: the last {} are not whole, and were left out", name,
                         counted(outcome->unfinished, "byte")));
    }
    read_before_ += log.size();
    return ok();
  }

  // The keys of a dump. Returns where it ends: the commands of an appendonly.aof may follow.
  Result<size_t> read_keys(std::string_view file) {
    constexpr uint64_t kLookEvery = 1'000;
    rdb::FileReader reader(file);
    for (uint64_t count = 1;; ++count) {
      rdb::FileKey key;
      const Result<bool> found = reader.next(key);
      if (!found) return found.error();
      if (!*found) break;
      logs_follow_ |= reader.begins_log();
      if (!key.library.empty()) {
        libraries_.load(key.library);
      } else if (key.left_out.empty()) {
        if (!key.value.lacks.empty()) left_out_.add(key.value.lacks, key.key);
        put(key);
      } else {
        left_out_.add(key.left_out, key.key);
      }
      if (count % kLookEvery != 0) continue;
      read_now_ = reader.offset();
      report();
      if (logs_follow_ || store_bytes_ < kPartBytes) continue;
      if (const Status done = write_all(); !done) return done.error();
    }
    read_now_ = 0;
    for (uint64_t i = 0; i < reader.notes_of_modules(); ++i) left_out_.add("a module's data", "");
    return reader.offset();
  }

  void put(rdb::FileKey& key) {
    constexpr int64_t kStandingStillMs = 1;
    store_bytes_ += key.key.size();
    for (const std::string_view element : key.value.elements) store_bytes_ += element.size();
    if (key.value.stream != nullptr) store_bytes_ += key.value.stream->memory();
    store::Writer writer(*store_, key.db, stats_, rng_, kStandingStillMs, {});
    rdb::put_key(writer, std::move(key));
  }

  // --- writing ----------------------------------------------------------------------------------

  Status write_all() {
    for (uint16_t i = 0; i < kDatabases; ++i) {
      store::Keyspace& keys = store_->db(DbIndex{i});
      if (keys.size() == 0) continue;
      if (Status ready = filler_.begin(DbIndex{i}); !ready) return ready;
      if (Status written = filler_.write(keys); !written) return written;
      if (Status settled = filler_.settle(); !settled) return settled;
    }
    renew_store();
    return ok();
  }

  // Returns how many the target has taken.
  Result<uint64_t> load_libraries() {
    uint64_t loaded = 0;
    for (const auto& [name, code] : libraries_.all()) {
      const Result<resp::Value> reply = filler_.load_library(code);
      if (!reply) return reply.error();
      const std::string_view refusal = resp::error_in(*reply);
      if (refusal.empty()) {
        ++loaded;
      } else {
        left_out_.add(fmt::format("a library of functions ({})", refusal), name);
      }
    }
    return loaded;
  }

  void renew_store() {
    store_ = std::make_unique<store::Store>(kDatabases, HashSecret{rng_.next()}, NodeNumber{0});
    store_bytes_ = 0;
  }

  void report() {
    const uint64_t now_us = clock_.monotonic_ns() / kNsPerUs;
    if (reported_us_ == 0) reported_us_ = now_us;
    if (now_us < reported_us_ + kReportUs) return;
    reported_us_ = now_us;
    const std::string& problem = filler_.target().problem();
    print_(fmt::format("{:.0f} % read, {} written{}",
                       100 * static_cast<double>(read_before_ + read_now_) /
                           static_cast<double>(std::max<uint64_t>(total_, 1)),
                       counted(filler_.target().written(), "key"),
                       problem.empty() ? "" : "; trying again: " + problem));
  }

  const Files& files_;
  Rng& rng_;
  Clock& clock_;
  const LineSink& print_;
  restore::Filler filler_;
  LeftOut left_out_;
  Libraries libraries_;
  std::unique_ptr<store::Store> store_;
  store::KeyspaceStats stats_;
  uint64_t store_bytes_ = 0;  // of keys and values that were put there
  bool logs_follow_ = false;  // so all keys are needed until the end
  uint64_t total_ = 0;
  uint64_t read_before_ = 0;
  uint64_t read_now_ = 0;
  uint64_t reported_us_ = 0;
};

}  // namespace

Result<bool> run(const Files& files, Rng& rng, const restore::Target::Edge& edge,
                 const Options& options, const LineSink& print) {
  return Importer(files, rng, edge, options, print).run(options.path);
}

}  // namespace quoris::importing
