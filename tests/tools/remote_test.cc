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
#include "tools/remote/uploader.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote::remote_test {
namespace {

using namespace std::string_literals;
using Catch::Contains;

class MemoryStore final : public ObjectStore {
 public:
  [[nodiscard]] const std::string& name() const override { return name_; }

  Result<bool> is_encrypted() override { return true; }

  Result<std::vector<std::string>> list(const std::string& folder) override {
    if (is_down) return Error{Errc::io, "down"};
    const std::string prefix = folder.empty() || folder.ends_with('/') ? folder : folder + "/";
    std::set<std::string> names;
    for (const auto& [path, bytes] : files) {
      if (path.starts_with(prefix))
        names.insert(path.substr(prefix.size(), path.find('/', prefix.size()) - prefix.size()));
    }
    return std::vector(names.begin(), names.end());
  }

  // The file is partial at first. After a failure it stays so, or is whole all the same.
  Status put(const std::string& name, std::string_view bytes) override {
    REQUIRE(written_.insert(name).second);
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
      if (fails()) return Error{Errc::io, "failed"};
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

  std::map<std::string, std::string> files;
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
  std::string restored(std::optional<int64_t> until_ms = std::nullopt) {
    restore::Options options;
    if (until_ms) options.until = restore::format_time(*until_ms);
    std::string names;
    const Status done = visit_state(downloads(), options, env.env().rng, env.clock(),
                                    [&](const Manifest& /*manifest*/, const KeySource& keys) {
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
    const Status sound = check(downloads());
    return sound ? "sound" : sound.error().message;
  }

  sim::SimEnv env{1};
  MemoryStore store;
  std::string said;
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
    REQUIRE(env_.disk.make_directory(directory));
    site.env.disk().put(directory + "/quoris.members",
                        encode_fields(KnownMembers{.from = {"a"}, .ids = {cluster}}));
    add_base(true);
  }

  void add_base(bool follows_gap = false, size_t load_bytes = 0) {
    site_.env.clock().spend_us(1'000);
    if (follows_gap) {
      journal_ = std::make_unique<persistence::JournalFiles>(catalog_.journal_of(++history_));
      journal_->size_files_for(0);
      REQUIRE(journal_->start("id", 0));
    }
    const continuous::Base base{history_, journal_->end(), site_.now_ms()};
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
    add({"PING", std::to_string(site_.now_ms())});
    if (!is_whole) unsent_ = bytes.substr(bytes.size() - 60);
    bytes.resize(bytes.size() - unsent_.size());
    REQUIRE(journal_->append(bytes, site_.now_ms()));
  }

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
  size_t prune() {
    continuous::Pruner pruner(catalog_, options, site_.log);
    REQUIRE(pruner.prune(site_.now_ms(), {.journal = journal_.get(),
                                          .uploaded_bases = &uploader_->status().uploaded_bases}));
    return catalog_.bases.size();
  }

  BackupOptions options;
  int64_t count = 0;
  bool damages_next_base = false;

 private:
  Site& site_;
  UploadEnvironment env_;
  continuous::Catalog catalog_;
  uint64_t history_ = 0;
  std::unique_ptr<persistence::JournalFiles> journal_;
  std::string unsent_;
  std::unique_ptr<Uploader> uploader_;
};

TEST_CASE("remote backup: the store restores after each call, whichever fail", "[tools]") {
  fails_with("remote: an index names a piece whose upload has failed");
  Site site;
  Backup backup(site);
  backup.options.retention_ms = 60'000;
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
  backup.options.retention_ms = 1'000;  // only the unfinished base keeps the first one needed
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
  backup.options.retention_ms = 1'000;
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
  backup.options.retention_ms = 1'000;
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
  backup.options.retention_ms = 1'000;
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
  next.options.retention_ms = 1'000;
  next.run(5);
  CHECK(site.store.files == files);
  CHECK_THAT(site.said, Contains("--new-source two"));
  next.options.new_source = "two";
  next.run(10);
  CHECK(site.restored() == "15");
  CHECK(site.restored(lost_ms) == "3");
  next.options.release_ms = next.upload().held_ms;
  next.run(10);
  CHECK(site.store.list("")->size() == 2);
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

}  // namespace
}  // namespace quoris::tools::remote::remote_test
