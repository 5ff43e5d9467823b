// Filler: writes the keys of whole databases into a target.
//
// A database of the target that has keys is refused unless they may be replaced; what the target
// has beside them stays. Keys whose time is over are left out, and counted.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "restore/target.h"
#include "store/keyspace.h"

namespace quoris::restore {

class Filler {
 public:
  struct Options {
    Target::Options target;
    bool replaces = false;
  };

  // `on_wait`: as Target has it.
  Filler(const Target::Edge& edge, const Options& options, std::function<void()> on_wait);

  // As Target::skip_refused_keys().
  void skip_refused_keys(LeftOut& left_out) { target_.skip_refused_keys(left_out); }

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

  [[nodiscard]] const Target& target() const { return target_; }

  // Keys that write() has looked at.
  [[nodiscard]] uint64_t seen() const { return seen_; }

 private:
  Clock& clock_;
  bool replaces_;
  Target target_;
  std::set<uint16_t> begun_;
  uint64_t seen_ = 0;
  uint64_t expired_ = 0;
};

// "loaded 2 libraries of functions".
[[nodiscard]] std::string libraries_summary(uint64_t loaded);

}  // namespace quoris::restore
