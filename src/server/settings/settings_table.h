// Settings: the values in force and the ways to change them.
//
// At the start assignments from the config file, the environment and flags are applied, in this
// order, so that a flag wins; afterwards CONFIG SET changes several at once, all or none.
// Invariant: values() always is a set of values that every row's rules allow.
// Errors: texts for people; of change() the very reply of CONFIG SET as redis-server 7.0.15 words
// it.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "server/settings/setting_row.h"
#include "server/settings/settings.h"

namespace quoris::server {

// Where a value comes from; a later source wins over an earlier one.
enum class SettingSource : uint8_t { built_in, file, environment, flag, command };

// One setting as it was found somewhere.
struct Assignment {
  std::string name;
  std::vector<std::string> words;
  SettingSource source = SettingSource::flag;
  std::string where;            // "--port", "QUORIS_PORT", "/etc/quoris.conf:12: port"
  std::string problem = {};     // not empty: why nothing can be made of this place
  bool is_included = false;     // it stands in a file that the config file includes
  bool is_secret_file = false;  // the value was read from the file that a _FILE variable names
  std::string notation = {};    // the value as written, if `words` has its translation: "75%"
  std::string warning = {};     // about a value that is applied nevertheless
};

// A word as somebody wrote it, for a message: quoted where it isn't plain, so that it neither ends
// the line nor sends anything to the terminal.
[[nodiscard]] std::string shown_word(std::string_view word);

// A word that stands for all words of a multi_word setting, taken apart at single spaces as
// CONFIG SET does it; "" is no word at all. Other settings keep it whole.
[[nodiscard]] std::vector<std::string> words_of(const SettingRow& row, std::string_view value);

// What CONFIG SET answers when a value isn't taken.
[[nodiscard]] Error config_set_failed(std::string_view name, std::string_view reason);

// Settings that CONFIG REWRITE must not write in their usual form, with the text to write instead.
// Without a text, the file's lines for that setting stay as they are.
using RewriteForms = std::map<const SettingRow*, std::optional<std::string>>;

class Settings {
 public:
  // `commands`: what `user` and `rename-command` may name. It outlives this.
  explicit Settings(const command::CommandTable& commands);

  [[nodiscard]] const SettingValues& values() const { return values_; }

  // --- the start --------------------------------------------------------------------------------
  // The error names where the setting was found, its value and what is allowed; for an unknown
  // name the nearest one.
  [[nodiscard]] Status apply(const Assignment& assignment);

  // Applies each that can be applied. The error has a line for each of the others, at most
  // kComplaintsMax, and at the end where to read what there is. What may be passed over stands in
  // warnings() afterwards.
  [[nodiscard]] Status apply_all(std::span<const Assignment> assignments);

  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }

  void add_warning(std::string warning) { warnings_.push_back(std::move(warning)); }

  static constexpr size_t kComplaintsMax = 200;

  // Where CONFIG REWRITE writes; empty: nowhere.
  [[nodiscard]] const std::string& config_file() const { return config_file_; }

  void set_config_file(std::string absolute_path) { config_file_ = std::move(absolute_path); }

  [[nodiscard]] RewriteForms rewrite_forms() const;

  // What the start found out about the machine: full paths of what paths name (the config file
  // that CONFIG REWRITE writes then means the same files wherever it is read), and a limit on
  // clients that the system allows.
  struct Paths {
    std::string data_dir;
    std::string logfile;
    std::string pidfile;
  };

  void resolve_paths(Paths absolute);

  // The file, the environment or a flag says it. REQUIRES: there is such a setting.
  [[nodiscard]] bool is_given(std::string_view name) const;

  // The node belongs to a cluster, where its ports may stand with its data.
  void enter_cluster(uint16_t port, uint16_t cluster_port);

  // Those that the start is given, ready to be taken over (admin/start_users.h).
  void set_users(std::vector<std::string> lines) { values_.users = std::move(lines); }

  // Sets the default of `memory-limit`. Called before any assignment is applied.
  void set_usable_memory(uint64_t bytes);

  // The machine or container now has so much memory. Unless `memory-limit` is given as a size, it
  // follows, and so does a percentage in `maxmemory` that is in force. Returns true if they did.
  [[nodiscard]] bool follow_usable_memory(uint64_t bytes);

  void lower_maxclients(int64_t maxclients) { values_.maxclients = maxclients; }

  // Puts a value of the cluster's map in force, in the form of CONFIG GET. False: it is none.
  [[nodiscard]] bool take_over(const SettingRow& row, std::string_view value);

  // --- CONFIG -----------------------------------------------------------------------------------
  using NamedText = std::pair<std::string, std::string>;

  // What CONFIG GET answers: names as asked where they are no patterns, each setting once. Of those
  // that only Redis has, the ones that were given a value, except the names of Redis's files: a
  // backup job would take those files for current.
  [[nodiscard]] std::vector<NamedText> get(std::span<const std::string_view> patterns) const;

  // Returns the value given to a setting that only Redis has, or else `otherwise`.
  [[nodiscard]] std::string redis_value(std::string_view name, std::string_view otherwise) const;

  struct Change {
    std::string_view name;
    std::string_view value;
  };

  // The value in the form of CONFIG GET; nothing is changed. REQUIRES: there is such a setting.
  // Errors: as of change().
  [[nodiscard]] Result<std::string> parsed(const Change& change) const;

  // Called for each changed setting with its new value in force. An error takes everything back;
  // then it is called again for each of them, the one that it refused as well.
  using Hook = std::function<Status(const SettingRow& row)>;

  // Applies all changes or none. Settings of Redis that change nothing here are taken, as from a
  // file.
  [[nodiscard]] Status change(std::span<const Change> changes, const Hook& hook);

 private:
  struct Picked {
    const SettingRow* row = nullptr;
    std::string_view name;  // the one of its two that was used
    std::string_view value;
  };

  [[nodiscard]] Result<std::vector<Picked>> pick(std::span<const Change> changes) const;
  // `picked` are about to become explicit.
  void derive_defaults(std::span<const Picked> picked = {});
  void keep_without_effect(std::string_view name, std::string_view value);

  const command::CommandTable* commands_;
  SettingValues values_;
  std::vector<SettingSource> sources_;  // by row: where its value comes from
  // Values given to settings that only Redis has, by the newer of their names.
  std::map<std::string, std::string> without_effect_;
  // The startup assignments in force that came from a secret file or have a notation.
  std::map<const SettingRow*, Assignment> translated_;
  bool has_own_memory_limit_ = false;  // it is given as a size other than 0
  std::string config_file_;
  std::vector<std::string> warnings_;
};

}  // namespace quoris::server
