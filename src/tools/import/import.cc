#include "tools/import/import.h"

#include <fmt/format.h>

#include <limits>
#include <utility>

#include "base/left_out.h"
#include "base/text.h"
#include "base/units.h"
#include "rdb/file_reader.h"
#include "rdb/store_value.h"
#include "resp/refusals.h"
#include "tools/import/command_log.h"
#include "tools/import/libraries.h"

namespace quoris::tools::importing {

namespace {

constexpr uint64_t kReportUs = 2'000'000;
// What the setting `databases` allows; empty ones cost next to nothing.
constexpr size_t kDatabases = std::numeric_limits<uint16_t>::max();

class Importer {
 public:
  Importer(const Files& files, Rng& rng, const Client::Edge& edge, const Options& options,
           const LineSink& print)
      : files_(files),
        rng_(rng),
        clock_(edge.clock),
        print_(print),
        filler_(edge, options.filler, [this] { report(); }) {
    filler_.skip_refused_keys(left_out_);
    renew_store();
  }

  Result<bool> run(const std::string& path) {
    const Result<Inputs> inputs = open_inputs(files_, path);
    if (!inputs) return inputs.error();
    if (!inputs->older_dump.empty()) {
      print_(
          fmt::format("skipping {}: the append-only file was modified later", inputs->older_dump));
    }
    for (const Input& input : inputs->files) {
      total_ += input.bytes.size();
      logs_follow_ |= !rdb::is_file(input.bytes);
    }
    if (const Status ready = filler_.begin(DbIndex{0}); !ready) return ready.error();
    for (const Input& input : inputs->files) {
      print_(fmt::format("reading {}", input.name));
      if (const Status done = read(input); !done) return filler_.after_some(done.error());
    }
    if (const Status done = write_all(); !done) return filler_.after_some(done.error());
    const Result<uint64_t> loaded = load_libraries();
    if (!loaded) return filler_.after_some(loaded.error());
    print_(filler_.summary("imported"));
    if (*loaded > 0) print_(libraries_summary(*loaded));
    for (const std::string& line : left_out_.lines()) print_(line);
    return left_out_.empty();
  }

 private:
  // --- reading ----------------------------------------------------------------------------------

  Status read(const Input& input) {
    const std::string& name = input.name;
    const auto with_name = [&name](const Error& error) {
      return Error{error.code, fmt::format("{}: {}", name, error.message)};
    };
    std::string_view log = input.bytes;
    if (rdb::is_file(log)) {
      const Result<size_t> end = read_keys(log);
      if (!end) return with_name(end.error());
      log.remove_prefix(*end);
    }
    read_before_ += input.bytes.size() - log.size();
    if (log.empty()) return ok();
    CommandLog commands(*store_, libraries_, rng_, left_out_);
    commands.set_major_version(major_version_);
    const auto outcome = commands.run(log, [this] { report(); });
    if (!outcome) return with_name(outcome.error());
    if (outcome->unfinished > 0) {
      left_out_.add(
          fmt::format("the last {} of a file, from byte {} on (a torn write or a damaged length)",
                      counted(outcome->unfinished, "byte"),
                      input.bytes.size() - outcome->unfinished),
          name.substr(name.rfind('/') + 1));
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
    major_version_ = reader.major_version();
    for (uint64_t i = 0; i < reader.notes_of_modules(); ++i) left_out_.add("a module's data", "");
    return reader.offset();
  }

  void put(rdb::FileKey& key) {
    constexpr int64_t kStandingStillMs = 1;
    store_bytes_ += key.key.size();
    for (const std::string_view element : key.value.elements) store_bytes_ += element.size();
    const store::RecordContent& content = key.value.content;
    store_bytes_ += content.large != nullptr ? content.large->memory() : content.block.size();
    store::Writer writer(*store_, key.db, stats_, rng_, kStandingStillMs, {});
    rdb::put_key(writer, std::move(key));
  }

  // --- writing ----------------------------------------------------------------------------------

  Status write_all() {
    for (uint16_t i = 0; i < kDatabases; ++i) {
      store::Keyspace& keys = store_->db(DbIndex{i});
      if (keys.size() == 0) continue;
      if (Status ready = filler_.begin(DbIndex{i}); !ready) {
        if (ready.error().code != Errc::unsupported) return ready;
        leave_out(keys, ready.error().message);
        continue;
      }
      if (Status written = filler_.write(keys); !written) return written;
      if (Status settled = filler_.settle(); !settled) return settled;
    }
    renew_store();
    return ok();
  }

  void leave_out(store::Keyspace& keys, const std::string& reason) {
    const int64_t now_ms = clock_.wall_us() / kUsPerMs;
    const std::string kind = fmt::format("a key ({})", reason);
    keys.for_each([&](const store::Entry& entry) {
      if (!entry.is_expired(now_ms)) left_out_.add(kind, entry.key());
      return true;
    });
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
  LeftOut left_out_;
  Filler filler_;
  Libraries libraries_;
  std::unique_ptr<store::Store> store_;
  store::KeyspaceStats stats_;
  uint64_t store_bytes_ = 0;    // of keys and values that were put there
  bool logs_follow_ = false;    // so all keys are needed until the end
  uint64_t major_version_ = 0;  // of the Redis that wrote the last dump
  uint64_t total_ = 0;
  uint64_t read_before_ = 0;
  uint64_t read_now_ = 0;
  uint64_t reported_us_ = 0;
};

}  // namespace

Result<bool> run(const Files& files, Rng& rng, const Client::Edge& edge, const Options& options,
                 const LineSink& print) {
  return Importer(files, rng, edge, options, print).run(options.path);
}

}  // namespace quoris::tools::importing
