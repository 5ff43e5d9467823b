// What a continuous backup uploads, and what can be restored from it, with a store that fails.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <map>
#include <memory>
#include <set>

#include "base/field_codec.h"
#include "base/text.h"
#include "sim/env/sim_env.h"
#include "tests/fails_with.h"
#include "tools/backup/source.h"
#include "tools/continuous/pruner.h"
#include "tools/remote/download.h"
#include "tools/remote/order.h"
#include "tools/remote/uploader.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote::remote_test {
namespace {

using namespace std::string_literals;
using Catch::Contains;

constexpr int64_t kDayMs = 86'400'000;

class MemoryStore final : public ObjectStore {
 public:
  [[nodiscard]] const std::string& name() const override { return name_; }

  Result<StoreSetup> inspect() override { return StoreSetup{.is_encrypted = true}; }

  bool has_only_other_keys(const StoreSetup& /*setup*/) override { return false; }

  Result<Listing> list(const std::string& folder) override {
    if (is_down) return Error{Errc::io, "down"};
    Listing found;
    for (const auto& [path, bytes] : files) {
      if (path.starts_with(folder)) found.push_back({path, archived.contains(path)});
    }
    requests += 1 + found.size() / 1'000;
    return found;
  }

  // The file is partial at first. After a failure it stays so, or is whole all the same.
  Status put(const std::string& name, std::string_view bytes) override {
    REQUIRE(written_.insert(name).second);
    if (is_down) return Error{Errc::io, "down"};
    ++requests;
    if (used_bytes() + bytes.size() > quota) return Error{Errc::no_space, "full"};
    files[name] = bytes.substr(0, bytes.size() / 2);
    on_change();
    const bool has_failed = fails();
    if (!has_failed || fails()) files[name] = bytes;
    uploaded_bytes += bytes.size();
    on_change();
    return has_failed ? Status(Error{Errc::io, "failed"}) : ok();
  }

  Status get(std::span<const std::string> names, const Visitor& visit) override {
    for (const std::string& name : names) {
      downloads.insert(name);
      Status done = files.contains(name) ? visit(name, std::string_view(files[name]))
                                         : visit(name, Error{Errc::not_found, {}});
      if (!done) return done;
    }
    return ok();
  }

  Status remove(std::span<const std::string> names) override {
    for (const std::string& name : names) {
      ++requests;
      if (!may_delete || fails()) return Error{Errc::io, "failed"};
      files.erase(name);
      on_change();
    }
    return ok();
  }

  Status purge(const std::string& folder) override { return remove(named(folder + "/")); }

  [[nodiscard]] std::vector<std::string> named(std::string_view part) const {
    std::vector<std::string> names;
    for (const auto& [path, bytes] : files) {
      if (path.find(part) != std::string::npos) names.push_back(path);
    }
    return names;
  }

  [[nodiscard]] uint64_t used_bytes() const {
    uint64_t bytes = 0;
    for (auto file = files.begin(); quota != UINT64_MAX && file != files.end(); ++file)
      bytes += file->second.size();
    return bytes;
  }

  [[nodiscard]] size_t writers() const {
    std::set<std::string_view> names;
    for (const auto& [path, bytes] : files) names.insert(writer_of(path));
    return names.size();
  }

  std::map<std::string, std::string> files;
  std::set<std::string> archived;
  uint64_t quota = UINT64_MAX;
  uint64_t requests = 0;
  bool may_delete = true;
  std::set<std::string> downloads;
  uint64_t uploaded_bytes = 0;
  bool is_down = false;
  std::function<bool()> fails = [] { return false; };
  std::function<void()> on_change = [] {};

 private:
  std::string name_ = "far:main";
  std::set<std::string> written_;
};

struct Site {
  Site() { env.clock().jump_wall_us(1'700'000'000'000'000 - env.clock().wall_us()); }

  [[nodiscard]] int64_t now_ms() { return env.clock().wall_us() / 1'000; }

  [[nodiscard]] DownloadEnvironment downloads() {
    const auto spool = [](const Producer& produce) -> Result<TemporaryFile> {
      const auto bytes = std::make_shared<std::string>();
      const Status done = produce([&bytes](std::string_view part) {
        *bytes += part;
        return ok();
      });
      if (!done) return done.error();
      return TemporaryFile{.file = {.bytes = *bytes}, .owner = bytes};
    };
    return {.disk = env.disk(), .store = store, .spool = spool, .print = log};
  }

  // Returns the name of the one key, or the error.
  std::string restored(std::optional<int64_t> until_ms = std::nullopt,
                       restore::Options options = {}) {
    if (until_ms) options.until = restore::format_time(*until_ms);
    std::string names;
    const Status done = visit_state(downloads(), options, env.env().rng, env.clock(),
                                    [&](const Manifest& manifest, const KeySource& keys) {
                                      last_manifest = manifest;
                                      return keys([&names](SourceKey&& key) {
                                        if (key.name != "load") names += key.name;
                                        return ok();
                                      });
                                    });
    return done ? names : done.error().message;
  }

  Status verify_base(const std::string& path) {
    const auto file = env.disk().open(path, Disk::Open::read);
    REQUIRE(file);
    std::string bytes((*file)->size().value(), '\0');
    REQUIRE((*file)->read_at(0, bytes));
    const Result<Archive> archive = Archive::open_compressed({.bytes = bytes});
    return archive ? ok() : Status(archive.error());
  }

  std::string checked() {
    const Status sound = check(downloads(), env.clock());
    return sound ? "sound" : sound.error().message;
  }

  sim::SimEnv env{1};
  MemoryStore store;
  std::string said;
  Manifest last_manifest;
  LineSink log = [this](std::string_view line) { said += line; };
};

// A directory with its uploader. The source has one key, whose name counts its transactions.
class Backup {
 public:
  explicit Backup(Site& site, const std::string& directory = "backup",
                  const std::string& cluster = "one")
      : site_(site),
        env_{site.env.disk(),  site.store,
             site.env.clock(), site.env.env().rng,
             site.log,         [&site](const std::string& path) { return site.verify_base(path); }},
        catalog_{.disk = site.env.disk(), .directory = directory} {
    options.directory = directory;
    options.starts_remote = true;
    env_.restored_from = [this] { return restored_from; };
    REQUIRE(env_.disk.make_directory(directory));
    site.env.disk().put(directory + "/quoris.members",
                        encode_fields(KnownMembers{.from = {"a"}, .ids = {cluster}}));
    stream_id_ = cluster;
    add_base(true);
  }

  void keep_for(int64_t retention_ms) {
    options.retention_ms = retention_ms;
    options.has_retention = true;
  }

  [[nodiscard]] int64_t source_ms() const { return site_.now_ms() + source_lead_ms; }

  void add_base(bool follows_gap = false, size_t load_bytes = 0) {
    site_.env.clock().spend_us(1'000);
    if (follows_gap) {
      journal_ = std::make_unique<persistence::JournalFiles>(catalog_.journal_of(++history_));
      journal_->size_files_for(0);
      REQUIRE(journal_->start(stream_id_ + std::to_string(site_.env.env().rng.next()), 0));
    }
    const continuous::Base base{history_, journal_->end(), source_ms()};
    std::string dump =
        "REDIS0010\0"s + static_cast<char>(key().size()) + key() + "\1v\0\4load\x80"s;
    for (int shift = 24; shift >= 0; shift -= 8) dump += static_cast<char>(load_bytes >> shift);
    for (size_t i = 0; i < load_bytes; ++i) dump += static_cast<char>(env_.rng.next());
    std::string file;
    ArchiveWriter writer([&file](std::string_view bytes) {
      file += bytes;
      return ok();
    });
    REQUIRE(writer.add(dump + "\xff" + std::string(8, '\0')));
    REQUIRE(writer.finish({.keys = 2, .stream_offset = base.offset}));
    if (std::exchange(damages_next_base, false)) file[file.find("\x28\xb5\x2f\xfd") + 8] ^= 1;
    site_.env.disk().put(catalog_.path_of(base), file);
  }

  [[nodiscard]] std::string key() const { return std::to_string(count); }

  // The last bytes of each transaction arrive only with the next one, unless it is whole.
  void write(bool is_whole = true, size_t load_bytes = 0) {
    site_.env.clock().spend_us(20'000'000);
    std::string bytes = std::exchange(unsent_, {});
    const auto add = [&bytes](const std::vector<std::string>& words) {
      bytes += fmt::format("*{}\r\n", words.size());
      for (const auto& word : words) bytes += fmt::format("${}\r\n{}\r\n", word.size(), word);
    };
    add({"MULTI"});
    add({"DEL", key()});
    add({"SET", std::to_string(++count), std::string(load_bytes, 'v')});
    add({"EXEC"});
    add({"PING", std::to_string(source_ms())});
    if (!is_whole) unsent_ = bytes.substr(bytes.size() - 60);
    bytes.resize(bytes.size() - unsent_.size());
    REQUIRE(journal_->append(bytes, source_ms()));
  }

  void idle() {
    site_.env.clock().spend_us(20'000'000);
    REQUIRE(journal_->append(fmt::format("*2\r\n$4\r\nPING\r\n$13\r\n{}\r\n", source_ms()),
                             source_ms()));
  }

  // The key is written again afterwards.
  void flush() {
    catalog_.marks.flush = continuous::Base{history_, journal_->end(), source_ms()};
    REQUIRE(catalog_.save_marks());
    REQUIRE(journal_->append("*1\r\n$8\r\nFLUSHALL\r\n", source_ms()));
  }

  // Takes two bases a day.
  void run_days(int days) {
    for (int half = 0; half < 2 * days; ++half) {
      site_.env.clock().spend_us(kDayMs / 2 * 1'000);
      write();
      add_base();
      upload();
      run(1);
      prune();
    }
  }

  [[nodiscard]] const continuous::Catalog& catalog() const { return catalog_; }

  const UploadStatus& upload() {
    if (!uploader_) uploader_ = std::make_unique<Uploader>(env_, options);
    uploader_->run_round();
    return uploader_->status();
  }

  void run(int rounds) {
    for (; rounds > 0; --rounds) {
      write();
      upload();
    }
  }

  void restart() { uploader_.reset(); }

  // Returns the number of bases that are left.
  size_t prune(int64_t quiet_ms = 20'000) {
    continuous::Pruner pruner(catalog_, options, site_.log);
    REQUIRE(pruner.prune(
        {std::min(source_ms(), site_.now_ms()), quiet_ms},
        {.journal = journal_.get(), .uploaded_bases = &uploader_->status().uploaded_bases}));
    return catalog_.bases.size();
  }

  BackupOptions options;
  int64_t count = 0;
  bool damages_next_base = false;
  int64_t source_lead_ms = 0;
  std::string restored_from;

 private:
  Site& site_;
  UploadEnvironment env_;
  continuous::Catalog catalog_;
  uint64_t history_ = 0;
  std::string stream_id_;
  std::unique_ptr<persistence::JournalFiles> journal_;
  std::string unsent_;
  std::unique_ptr<Uploader> uploader_;
};

TEST_CASE("remote backup: the store restores after each call, whichever fail", "[tools]") {
  fails_with("remote: an index names a piece whose upload has failed");
  Site site;
  Backup backup(site);
  backup.keep_for(60'000);
  backup.upload();
  Rng& rng = site.env.env().rng;
  int64_t newest = 0;
  site.store.fails = [&rng] { return rng.below(5) == 0; };
  site.store.on_change = [&] {
    const std::string key = site.restored();
    INFO(key);
    REQUIRE(parse_int64(key).value_or(-1) >= newest);
    newest = parse_int64(key).value_or(0);
    REQUIRE(newest <= backup.count);
  };
  for (int round = 0; round < 24; ++round) {
    const bool adds_base = round % 8 == 7;
    backup.write(adds_base || rng.below(2) == 0);
    if (adds_base) backup.add_base();
    if (rng.below(8) == 0) backup.restart();
    backup.upload();
    backup.prune();
  }
  site.store.fails = [] { return false; };
  site.store.on_change = [] {};
  backup.run(20);
  CHECK(site.restored() == backup.key());
  CHECK(site.checked() == "sound");
  CHECK(site.store.named("/base-").size() == 1);
  CHECK(site.store.named("index/").size() <= 9);
}

TEST_CASE("remote backup: the journal overtakes a base on a slow link", "[tools]") {
  fails_with("remote: a base counts before all of it is uploaded");
  Site site;
  Backup backup(site);
  backup.keep_for(1'000);  // only the unfinished base keeps the first one needed
  backup.upload();
  backup.add_base(false, 2'000'000);
  site.store.on_change = [&site] { site.env.clock().spend_us(10'000'000); };
  backup.run(3);
  CHECK(site.restored() == "3");
  CHECK(site.said.find("uploaded the base") == site.said.rfind("uploaded the base"));
  site.store.on_change = [] {};
  backup.restart();
  backup.run(1);
  // The restart repeats only the piece that no index had yet.
  CHECK(site.store.uploaded_bytes < 2'010'000 + (128 << 10));
  CHECK(site.checked() == "sound");
  CHECK(site.store.named("/base-").size() > 3);
}

TEST_CASE("remote backup: a round stays small, and a restore downloads only its part", "[tools]") {
  Site site;
  Backup backup(site);
  backup.run(100);
  backup.add_base();
  backup.run(10);
  const int64_t moment_ms = site.now_ms();
  backup.run(90);
  backup.add_base();
  backup.upload();
  site.store.uploaded_bytes = 0;
  backup.run(1);
  CHECK(site.store.uploaded_bytes < 1'500);
  site.store.downloads.clear();
  CHECK(site.restored(moment_ms) == "110");
  CHECK(site.store.downloads.size() <= 1 + 1 + 12);
}

TEST_CASE("remote backup: local files wait for their upload, up to the size limit", "[tools]") {
  fails_with("remote: local files expire before their upload");
  Site site;
  Backup backup(site);
  backup.keep_for(1'000);
  backup.run(1);
  const auto outage = [&] {
    site.store.is_down = true;
    for (int i = 0; i < 4; ++i) {
      backup.write(true, 5'000);
      if (i == 1) backup.add_base();
    }
    CHECK(backup.upload().current_ms == site.now_ms() - 80'001);
    site.store.is_down = false;
  };
  outage();
  CHECK(backup.prune() == 2);
  backup.upload();
  CHECK(backup.prune() == 1);
  CHECK(backup.upload().held_ms == 0);
  const int64_t before_ms = site.now_ms();
  outage();
  backup.options.bytes_max = 15'000;
  CHECK(backup.prune() == 1);
  backup.run(2);
  CHECK_THAT(site.said, Contains("WARNING: the remote has a gap"));
  CHECK(backup.upload().held_ms != 0);
  CHECK(site.restored() == backup.key());
  CHECK(site.restored(before_ms) == "5");
}

TEST_CASE("remote backup: a damaged base displaces no good one", "[tools]") {
  fails_with("remote: a damaged base counts");
  Site site;
  Backup backup(site);
  backup.keep_for(1'000);
  backup.run(2);
  backup.damages_next_base = true;
  backup.add_base();
  backup.run(12);
  CHECK(site.restored() == backup.key());
  CHECK_THAT(site.said, Contains("its keys have the wrong checksum"));
  backup.add_base();
  backup.run(12);
  CHECK(site.restored() == backup.key());
  CHECK(site.checked() == "sound");
}

TEST_CASE("remote backup: the state before a gap stays until its release", "[tools]") {
  fails_with("loss: a backup prunes the state before a gap");
  Site site;
  Backup backup(site);
  backup.keep_for(1'000);
  backup.run(2);
  backup.write();
  const int64_t lost_ms = site.now_ms();
  backup.count = 100;
  backup.add_base(true);
  backup.run(2);
  backup.add_base();
  backup.run(10);
  REQUIRE(backup.prune() == 2);
  CHECK(site.restored() == backup.key());
  CHECK_THAT(site.said, Contains("--until " + restore::format_time(lost_ms)));
  CHECK(site.restored(lost_ms) == "3");
  backup.options.release_ms = backup.upload().held_ms;
  backup.run(10);
  CHECK(backup.prune() == 1);
  CHECK(backup.upload().held_ms == 0);
  CHECK(site.store.named("/base-").size() == 1);
  backup.add_base(true);
  backup.run(2);
  CHECK(backup.prune() == 2);
  CHECK(backup.upload().held_ms != 0);
}

TEST_CASE("remote backup: a new directory erases nothing, and hides no other cluster", "[tools]") {
  Site site;
  Backup(site).run(3);
  const int64_t lost_ms = site.now_ms();
  const auto files = site.store.files;
  Backup next(site, "next", "two");
  next.keep_for(1'000);
  next.run(5);
  CHECK(site.store.files == files);
  CHECK_THAT(site.said, Contains("--new-source two"));
  next.options.new_source = "two";
  next.run(10);
  CHECK(site.restored() == "15");
  CHECK(site.restored(lost_ms) == "3");
  next.options.release_ms = next.upload().held_ms;
  next.run(10);
  CHECK(site.store.writers() == 1);
  CHECK(site.restored() == "25");
}

TEST_CASE("remote backup: a second writer stops, also as a copy of the first", "[tools]") {
  fails_with("remote: two writers go on");
  fails_with("remote: a copied directory keeps its prefix");
  Site site;
  Backup first(site);
  first.run(1);
  Backup second(site, "second");
  if (GENERATE(false, true)) {
    site.env.disk().put("second/quoris.remote",
                        site.env.disk().content("backup/quoris.remote").value_or(""));
  }
  first.run(1);
  const auto files = site.store.files;
  CHECK(second.upload().refusal);
  REQUIRE(site.store.files == files);
  first.run(1);
  CHECK_FALSE(second.upload().refusal);
  CHECK(first.upload().refusal);
}

TEST_CASE("remote backup: --init starts a remote only once", "[tools]") {
  Site site;
  Backup backup(site);
  backup.options.starts_remote = false;
  CHECK_FALSE(backup.upload().refusal);
  backup.restart();
  backup.options.starts_remote = true;
  backup.run(1);
  site.store.files.clear();
  if (GENERATE(false, true)) backup.restart();
  CHECK(backup.upload().refusal);
  CHECK(backup.upload().current_ms == 0);
  CHECK_THAT(site.said, Contains("empty, or a wrong key"));
  CHECK(site.store.files.empty());
}

TEST_CASE("remote backup: check names each missing, truncated, swapped or damaged piece",
          "[tools]") {
  Site site;
  Backup backup(site);
  backup.run(2);
  backup.add_base();
  backup.run(2);
  auto& files = site.store.files;
  const std::string index = files.rbegin()->second;
  for (const std::string& name : site.store.named("/0000")) {
    const std::string whole = files[name];
    files.erase(name);
    CHECK(site.checked() == name + " is missing");
    files[name] = whole.substr(0, whole.size() - 1);
    CHECK(site.checked() == name + " is truncated");
    files[name] = index;
    CHECK(site.checked().starts_with(name + " was swapped"));
    files[name] = whole;
    files[name].back() ^= 1;
    CHECK(site.checked() == name + " is damaged");
    files[name] = whole;
  }
  site.store.downloads.clear();
  CHECK(site.restored() == "4");
  files.erase(*site.store.downloads.begin());  // the newest base
  CHECK(site.restored() == "4");
  CHECK_THAT(site.said, Contains("using the base before"));
}

TEST_CASE("remote backup: a lost or archived piece is reported, and uploaded again", "[tools]") {
  fails_with("remote: a lost piece goes unnoticed");
  Site site;
  Backup backup(site);
  backup.run(3);
  const std::string kind = GENERATE("/base-", "/journal-", "index/");
  for (const std::string& name : site.store.named(kind)) {
    if (kind == "/base-") site.store.archived.insert(name);
    if (kind != "/base-") site.store.files.erase(name);
  }
  int rounds = 0;
  for (; rounds < 16 && backup.upload().current_ms != 0; ++rounds)
    site.env.clock().spend_us(20'000'000);
  CHECK(rounds < 16);
  backup.run(3);
  CHECK(backup.upload().current_ms == site.now_ms());
  CHECK_THAT(site.said, Contains("has lost or archived") && Contains("is whole again"));
  for (const std::string& name : site.store.archived) site.store.files.erase(name);
  CHECK(site.restored() == backup.key());
}

TEST_CASE("remote backup: an idle source costs few requests, and delays no write", "[tools]") {
  fails_with("remote: a few writes count as an idle source");
  Site site;
  Backup backup(site);
  site.store.may_delete = GENERATE(true, false);
  backup.run(2);
  site.store.requests = 0;
  for (int round = 0; round < 90; ++round) {  // half an hour
    backup.idle();
    REQUIRE(backup.upload().current_ms == site.now_ms());
  }
  CHECK(48 * site.store.requests < 4'500);
  backup.run(1);
  CHECK(site.restored() == "3");
  CHECK(site.said.find("cannot remove") == site.said.rfind("cannot remove"));
}

TEST_CASE("remote backup: a full store is freed of what has expired, and of nothing else",
          "[tools]") {
  Site site;
  Backup backup(site);
  for (int base = 0; base < 3; ++base) {
    backup.add_base(false, 20'000);
    backup.run(2);
  }
  site.store.quota = 40'000;
  backup.run(2);
  CHECK(site.restored() == "6");
  CHECK(site.checked() == "sound");
  backup.keep_for(1'000);
  backup.run(2);
  CHECK(site.restored() == backup.key());
  CHECK(site.checked() == "sound");
}

TEST_CASE("remote backup: no jump of the clocks removes the last states", "[tools]") {
  fails_with("retention: a clock jump removes the last states");
  Site site;
  Backup backup(site);
  backup.keep_for(kDayMs);
  for (int base = 0; base < 4; ++base) {
    backup.add_base();
    backup.run(2);
  }
  const auto bases = [&] { return site.store.named("/base-").size(); };
  const size_t before = bases();
  const int jumps = GENERATE(1, 2, 3);  // the source's clock, this machine's, or both
  if (jumps >= 2) site.env.clock().jump_wall_us(30 * kDayMs * 1'000);
  if (jumps <= 2) backup.source_lead_ms = (jumps == 1 ? 30 : -30) * kDayMs;
  backup.run(10);
  CHECK(backup.prune() == (jumps == 3 ? 3 : 5));
  CHECK(bases() == (jumps == 3 ? 3 : before));
  CHECK(site.restored() == backup.key());
}

TEST_CASE("remote backup: a later writer wins over one whose source's clock was ahead", "[tools]") {
  fails_with("remote: only clocks order the states");
  Site site;
  Backup first(site);
  first.source_lead_ms = 30 * kDayMs;
  first.run(2);
  Backup second(site, "second");
  second.run(6);
  CHECK(site.restored() == "6");
}

TEST_CASE("remote backup: states that can't be ordered fail the restore, with a flag for each",
          "[tools]") {
  Site site;
  Backup one(site);
  one.run(2);
  const auto files = std::exchange(site.store.files, {});
  Backup two(site, "second", "two");
  two.run(3);
  site.store.files.insert(files.begin(), files.end());
  std::string error = site.restored();
  for (const char* const key : {"2", "3"}) {
    REQUIRE_THAT(error, Contains("--writer "));
    error.erase(0, error.find("--writer ") + 9);
    restore::Options options;
    options.writer = error.substr(0, error.find(' '));
    CHECK(site.restored(std::nullopt, options) == key);
  }
}

TEST_CASE("remote backup: offsets order the states of one history", "[tools]") {
  const Index earlier{.stream_id = "a", .stream_offset = 5, .seen = {"index/later.9"}};
  const Index later{.stream_id = "a", .stream_offset = 6, .writer = "later"};
  CHECK(newest_of({&earlier, &later}, 0) == &later);
}

TEST_CASE("remote backup: an archived backup blocks a restore only if it may be newer", "[tools]") {
  Site site;
  Backup(site).run(2);
  const std::vector<std::string> older = site.store.named("index/");
  Backup(site, "second").run(6);
  site.store.archived = {older.begin(), older.end()};
  CHECK(site.restored() == "6");
  site.store.archived.clear();
  for (const std::string& name : site.store.named("index/")) {
    if (!std::ranges::contains(older, name)) site.store.archived.insert(name);
  }
  CHECK_THAT(site.restored(), Contains("may be newer") && Contains("--writer"));
}

TEST_CASE("remote backup: seven daily states stay, unless --retention is given", "[tools]") {
  Site site;
  Backup backup(site);
  const int64_t began_ms = site.now_ms();
  backup.run_days(10);
  CHECK(backup.catalog().dailies.size() == 7);
  CHECK(backup.catalog().bases.size() <= 4);
  const continuous::Base oldest = backup.catalog().dailies.front();
  CHECK(oldest.time_ms < site.now_ms() - 7 * kDayMs);
  const int64_t writes = 2 * ((oldest.time_ms - began_ms) / (kDayMs / 2)) - 1;
  CHECK(site.restored(oldest.time_ms + 3'600'000) == std::to_string(writes));
  CHECK_THAT(site.said, Contains("3600 s earlier than --until"));
  CHECK_THAT(site.restored(began_ms), Contains("doesn't reach back"));
  CHECK(site.checked() == "sound");
  CHECK(backup.upload().held_ms == 0);
  backup.keep_for(kDayMs);
  backup.run_days(1);
  CHECK(backup.catalog().dailies.empty());
  CHECK_THAT(site.restored(site.now_ms() - 2 * kDayMs), Contains("doesn't reach back"));
}

TEST_CASE("remote backup: the state before the last flush stays for a week", "[tools]") {
  fails_with("retention: the state before a flush expires with the journal");
  Site site;
  Backup backup(site);
  restore::Options undo;
  undo.is_before_flush = true;
  backup.run(3);
  backup.flush();
  backup.run_days(6);
  REQUIRE(site.restored(std::nullopt, undo) == "3");
  CHECK(backup.catalog().bases.front().offset == 0);
  CHECK(backup.catalog().bases.size() <= 10);
  CHECK(backup.upload().held_ms == 0);
  backup.run_days(2);
  CHECK_THAT(site.restored(std::nullopt, undo), Contains("no such flush"));
}

TEST_CASE("remote backup: a restore of the newest state continues it, and no other", "[tools]") {
  fails_with("remote: a restore of any state takes the remote over");
  Site site;
  Backup lost(site);
  lost.run(2);
  REQUIRE(site.restored() == "2");
  const std::string rehearsed = site.last_manifest.newest_state;
  lost.run(1);
  const int64_t lost_ms = site.now_ms();
  Backup next(site, "next", "two");
  next.restored_from = rehearsed;
  next.run(6);
  REQUIRE(site.restored() == "3");
  CHECK(next.upload().current_ms == 0);
  next.restored_from = site.last_manifest.newest_state;
  next.run(2);
  CHECK(site.restored() == next.key());
  CHECK(next.upload().held_ms == 0);
  // The lost site's backup returns while the new one is stopped.
  lost.run(12);
  CHECK(site.restored() == next.key());
  next.restart();
  next.run_days(6);
  CHECK(site.restored(lost_ms) == "3");
  next.run_days(2);
  CHECK(site.store.writers() == 1);
}

TEST_CASE("remote backup: a site that is lost twice has no gap", "[tools]") {
  Site site;
  Backup first(site);
  first.run(2);
  REQUIRE(site.restored() == first.key());
  Backup second(site, "second", "two");
  second.restored_from = site.last_manifest.newest_state;
  second.run(8);
  REQUIRE(site.restored() == second.key());
  Backup third(site, "third", "three");
  third.restored_from = site.last_manifest.newest_state;
  third.run(8);
  CHECK(site.restored() == third.key());
  CHECK(third.upload().held_ms == 0);
  third.run_days(8);
  CHECK(site.store.writers() == 1);
}

}  // namespace
}  // namespace quoris::tools::remote::remote_test
