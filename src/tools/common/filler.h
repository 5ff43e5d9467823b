// Filler: writes the keys of a restore or an import into a target, and verifies the outcome.
//
// A database of the target that has keys is refused unless they may be replaced; the target's other
// keys stay. Expired keys are skipped and counted.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tools/common/arguments.h"
#include "tools/common/fsync_wait.h"
#include "tools/common/site_writer.h"
#include "tools/verify/outcome.h"

namespace quoris::tools {

class Filler {
 public:
  using Selection = KeySelection;

  struct Options {
    Endpoint target;  // may have no address in a dry run
    bool replaces = false;
    Selection selection = {};
    bool is_dry_run = false;  // keys are only counted
    bool verifies = true;
  };

  Filler(const Client::Edge& edge, const Options& options, const LineSink& print);

  // Extends KeyWriter::skip_refused_keys() to unsupported values and missing databases.
  void skip_refused_keys(LeftOut& left_out);

  // Checks the target before anything is read: the selected databases, or else database 0.
  [[nodiscard]] Status check_target();

  // Selects the database. Fails if the target takes no keys there, with Errc::unsupported if it has
  // no such database, or does not let this user select it.
  [[nodiscard]] Status begin(DbIndex db);

  // Sets the number of keys in the source, for the lines of progress. It may be an estimate.
  void expect(uint64_t keys) { total_ = keys; }

  // Writes the keys, waits until they are on disk, reads them back, and prints "VERB 5 keys".
  [[nodiscard]] Status fill(const KeySource& source, std::string_view verb);

  // Waits until all that was written is on the target's disks.
  [[nodiscard]] Status await_fsync() { return options_.is_dry_run ? ok() : fsync_.run(); }

  // Reads the keys back once more if the target may have lost some. REQUIRES: fill() verified them.
  [[nodiscard]] Status verify_again(const KeySource& source);

  // The reply to FUNCTION LOAD, which may be an error of the server's.
  [[nodiscard]] Result<resp::Value> load_library(std::string_view code);

  // Adds to an error how many keys were written before it.
  [[nodiscard]] Error after_some(const Error& error) const;

  [[nodiscard]] Site& site() { return site_; }

  [[nodiscard]] const Options& options() const { return options_; }

 private:
  [[nodiscard]] Status check_no_key_matches(Client& master, DbIndex db);
  [[nodiscard]] bool is_selected(const SourceKey& key) const;
  [[nodiscard]] Status switch_to(DbIndex db);
  [[nodiscard]] Status write(SourceKey&& key);
  [[nodiscard]] Status verify(const KeySource& source);
  [[nodiscard]] std::string summary(std::string_view verb) const;
  void report();

  Options options_;
  const LineSink& print_;
  ProgressTimer progress_;
  Client target_;
  Site site_{target_};
  SiteWriter writer_{site_};
  FsyncWait fsync_{site_};
  OutcomeCheck outcome_{target_};
  LeftOut* left_out_ = nullptr;
  std::set<uint16_t> begun_;
  DbIndex db_{0};
  std::map<DbIndex, std::string> refused_databases_;
  std::map<DbIndex, uint64_t> counted_;  // keys of a dry run
  bool is_verifying_ = false;
  uint64_t total_ = 0;
  uint64_t seen_ = 0;  // in this pass over the source
  uint64_t expired_ = 0;
};

// Reads --to and the other flags that restore and import have.
[[nodiscard]] Result<Filler::Options> filler_options(const Arguments& arguments);

// "loaded 2 libraries of functions".
[[nodiscard]] std::string libraries_summary(uint64_t loaded);

}  // namespace quoris::tools
