// UsersLog: quoris.users-log, the changes of the source's users and settings beside a journal.
//
// Each history's entries begin with all of them. The file is replaced as a whole.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "persistence/record_file.h"
#include "tools/continuous/catalog.h"

namespace quoris::tools::continuous {

inline constexpr std::string_view kUsersLogName = "quoris.users-log";

class UsersLog {
 public:
  // The log is empty without a file.
  [[nodiscard]] Status load(const Catalog& catalog);
  // Takes the text of the file, or an empty one.
  [[nodiscard]] Status parse(std::string_view text);

  // Returns the lines of ACL LIST as they were before the journal passed `end`, or nothing if this
  // history has no entry from that time.
  [[nodiscard]] std::optional<std::vector<std::string>> users_before(uint64_t history,
                                                                     uint64_t end) const;

  // Returns the users that a restore of `lines` must delete: those that were deleted by then, and
  // those that are deleted at the end of the log. `earlier` are the deletions of the base.
  [[nodiscard]] std::vector<std::string> deleted_users(std::span<const std::string> lines,
                                                       std::vector<std::string> earlier) const;

  // Records durably that these are the users at this offset, and that the names in `deleted` are
  // deleted. Drops the entries that no base needs.
  [[nodiscard]] Status record(const Catalog& catalog, uint64_t history, uint64_t offset,
                              std::span<const std::string> lines,
                              std::span<const std::string> deleted = {});

  // The same for the settings, in the form of Manifest.
  [[nodiscard]] std::optional<std::vector<std::string>> settings_before(uint64_t history,
                                                                        uint64_t end) const;
  [[nodiscard]] Status record_settings(const Catalog& catalog, uint64_t history, uint64_t offset,
                                       std::span<const std::string> settings);

 private:
  struct Entry {
    uint64_t history = 0;
    uint64_t offset = 0;
    std::string name{};
    std::string line{};  // empty: the user was deleted
  };

  using Entries = std::vector<Entry>;  // the oldest first
  using LinesByName = std::map<std::string, std::string>;

  [[nodiscard]] static LinesByName lines_before(const Entries& entries, uint64_t history,
                                                uint64_t end);
  static void add_changes(Entries& entries, uint64_t history, uint64_t offset,
                          const LinesByName& lines);
  static void prune(Entries& entries, const Base& oldest);
  [[nodiscard]] Status take(const Result<persistence::Record>& record);
  [[nodiscard]] Status save(const Catalog& catalog);

  Entries entries_;
  Entries settings_;  // their lines are quoted
};

}  // namespace quoris::tools::continuous
