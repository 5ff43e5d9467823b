// Filler: writes the keys of whole databases into a target.
//
// A database of the target that has keys is refused unless they may be replaced; what the target
// has beside them stays. Keys whose time is over are left out, and counted.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "store/keyspace/keyspace.h"
#include "tools/common/client.h"

namespace quoris::tools {

class Filler {
 public:
  // Which keys are written. An empty list selects all.
  struct Selection {
    std::vector<std::string> patterns;
    std::set<DbIndex> databases;

    [[nodiscard]] bool is_all() const { return patterns.empty() && databases.empty(); }

    [[nodiscard]] bool has(DbIndex db) const { return databases.empty() || databases.contains(db); }

    [[nodiscard]] bool matches(std::string_view key) const;
  };

  struct Options {
    Client::Options target;  // may have no address in a dry run
    bool replaces = false;
    Selection selection = {};
    bool is_dry_run = false;  // keys are only counted
  };

  // `on_wait`: as Client has it.
  Filler(const Client::Edge& edge, const Options& options, std::function<void()> on_wait);

  // As Client::skip_refused_keys().
  void skip_refused_keys(LeftOut& left_out) { target_.skip_refused_keys(left_out); }

  // Checks the target before anything is read: the selected databases, or else database 0.
  [[nodiscard]] Status check_target();

  // Makes it the database that write() fills. Errors: the target takes no keys there;
  // Errc::unsupported if it has no such database, or does not let this user select it.
  [[nodiscard]] Status begin(DbIndex db);

  // The entries stay as they are until settle().
  [[nodiscard]] Status write(store::Keyspace& keys);

  [[nodiscard]] Status settle() { return target_.settle(); }

  // The reply to FUNCTION LOAD, which may be an error of the server's. REQUIRES: settle() was last.
  [[nodiscard]] Result<resp::Value> load_library(std::string_view code);

  // What went wrong, with what has to be known of keys that are written already.
  [[nodiscard]] Error after_some(const Error& error) const;
  // "restored 5 keys; the time of 2 more is over".
  [[nodiscard]] std::string summary(std::string_view verb) const;

  [[nodiscard]] const Options& options() const { return options_; }

  [[nodiscard]] const Client& target() const { return target_; }

  // Keys that write() has looked at.
  [[nodiscard]] uint64_t seen() const { return seen_; }

 private:
  [[nodiscard]] Status check_no_key_matches();

  Clock& clock_;
  Options options_;
  Client target_;
  std::set<uint16_t> begun_;
  DbIndex db_{0};
  std::map<DbIndex, uint64_t> counted_;  // keys of a dry run
  uint64_t seen_ = 0;
  uint64_t expired_ = 0;
};

// "loaded 2 libraries of functions".
[[nodiscard]] std::string libraries_summary(uint64_t loaded);

}  // namespace quoris::tools
