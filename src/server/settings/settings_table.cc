#include "server/settings/settings_table.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "base/join_strings.h"
#include "base/text.h"
#include "server/settings/buffer_limits.h"
#include "server/settings/container_values.h"
#include "server/settings/plausibility.h"
#include "server/settings/redis_names.h"
#include "store/partition_layout.h"

namespace quoris::server {
namespace {

size_t index_of(const SettingRow& row) { return static_cast<size_t>(&row - setting_rows().data()); }

// What the user wrote behind the setting's name, for a message; a secret is left out.
std::string shown_words(const SettingRow& row, std::span<const std::string> words) {
  std::string text;
  if (row.has(sensitive)) return text;
  for (const std::string& word : words) {
    const bool has_login = word.find('@', word.find("://")) != std::string::npos;
    text += has_login ? " (a URL)" : " " + shown_word(word);
  }
  return text;
}

// The reason, and what would be right where the reason doesn't say it ("argument must be ...").
std::string explained(const SettingRow& row, std::string_view reason) {
  const bool says_it = reason.find("must be ") != std::string_view::npos &&
                       !std::holds_alternative<MemorySize>(row.kind);
  if (says_it || reason.starts_with("only ")) return std::string(reason);
  if (reason.ends_with('.')) reason.remove_suffix(1);
  std::string allowed = allowed_values(row);
  std::ranges::replace(allowed, '`', '\'');
  return fmt::format("{}; allowed: {}", reason, allowed);
}

bool names_redis_file(std::string_view name) {
  constexpr std::string_view kNames[] = {"appenddirname", "appendfilename", "dbfilename"};
  return std::ranges::count(kNames, to_lower(name)) > 0;
}

// These settings say how the first start reads Redis's files (program/redis_files.cc).
bool is_for_first_start(std::string_view name) {
  return names_redis_file(name) || equals_ignoring_case(name, "aof-load-truncated");
}

// Redis's own file says `daemonize yes`, and the unit that starts it takes that back with a flag.
bool is_taken_back(const Assignment& assignment, std::span<const Assignment> later) {
  const SettingRow* row = find_setting(assignment.name);
  if (row == nullptr || !row->has(last_counts)) return false;
  return std::ranges::any_of(
      later, [row](const Assignment& each) { return find_setting(each.name) == row; });
}

// A user is said anew, by a later source, or by the config file itself if an included one has him:
// that is where CONFIG REWRITE writes all users.
bool is_said_anew(const Assignment& assignment, std::span<const Assignment> all) {
  constexpr std::string_view kUser = "user";
  if (assignment.name != kUser || assignment.words.empty()) return false;
  const auto name_of = [](const Assignment& each) {
    const std::string_view word = each.words.front();
    return word.substr(0, word.find(' '));  // of a flag all words may be one
  };
  return std::ranges::any_of(all, [&](const Assignment& each) {
    const bool counts_more =
        each.source > assignment.source ||
        (each.source == assignment.source && assignment.is_included && !each.is_included);
    return counts_more && each.name == kUser && !each.words.empty() &&
           name_of(each) == name_of(assignment);
  });
}

// Where Redis hands a client's bytes on as a text of C, which ends at the first zero byte.
std::string_view up_to_zero_byte(std::string_view text) { return text.substr(0, text.find('\0')); }

bool asks_for_threads(std::string_view name, std::string_view value) {
  return equals_ignoring_case(name, "io-threads") && parse_int64(value).value_or(0) > 1;
}

// Whether CONFIG SET takes a setting that only Redis has: it does if `value` changes nothing here.
Status check_without_effect(std::string_view name, std::string_view value) {
  const std::string word(value);
  const ConfigSet answer =
      is_redis_only_setting(name) ? config_set_in_redis(name) : ConfigSet::does_not_know;
  if (const std::string_view successor = successor_of_setting(name); !successor.empty())
    return config_set_failed(name, fmt::format("this setting was renamed to '{}'", successor));
  if (asks_for_threads(name, value)) {
    return config_set_failed(
        name, fmt::format("can't set immutable config: {}", instead_of_redis_setting(name)));
  }
  if (answer == ConfigSet::refuses_fixed)
    return config_set_failed(name, "can't set immutable config");
  if (answer == ConfigSet::refuses_protected)
    return config_set_failed(name, "can't set protected config");
  if (answer == ConfigSet::takes && changes_nothing_here(name, {&word, 1})) return ok();
  return Error{Errc::not_found,
               fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                           up_to_zero_byte(name))};
}

}  // namespace

Error config_set_failed(std::string_view name, std::string_view reason) {
  return Error{
      Errc::invalid_argument,
      fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, reason)};
}

std::string shown_word(std::string_view word) {
  const bool plain = !word.empty() && std::ranges::all_of(word, [](char c) {
    return c > ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\';
  });
  return plain ? std::string(word) : quote_for_display(word);
}

std::vector<std::string> words_of(const SettingRow& row, std::string_view value) {
  std::vector<std::string> words;
  if (!row.has(multi_word)) {
    words.emplace_back(value);
    return words;
  }
  if (value.empty()) return words;
  while (true) {
    const size_t space = value.find(' ');
    words.emplace_back(value.substr(0, space));
    if (space == std::string_view::npos) return words;
    value.remove_prefix(space + 1);
  }
}

Settings::Settings(const command::CommandTable& commands)
    : commands_(&commands), sources_(setting_rows().size(), SettingSource::built_in) {}

Status Settings::apply(const Assignment& assignment) {
  if (!assignment.problem.empty()) {
    return Error{Errc::corrupt, fmt::format("{}: {}", assignment.where, assignment.problem)};
  }
  const SettingRow* row = find_setting(assignment.name);
  if (row == nullptr) {
    const auto in_quotes = [](std::string_view name) { return fmt::format("'{}'", name); };
    return Error{Errc::not_found,
                 fmt::format("{}: {}", assignment.where,
                             describe_unknown(assignment.name, "setting", in_quotes))};
  }
  std::vector<std::string> words = assignment.words;
  if (words.size() == 1 && row->has(multi_word)) {
    // As Redis does it at the start: by spaces and quotes, so that `--save '""'` means "".
    if (auto parts = split_arguments(words[0])) words = std::move(*parts);
    std::erase(words, "");
  }
  const bool add = row->has(adds_up) && sources_[index_of(*row)] == assignment.source;
  const auto parsed = assignment.words.empty()
                          ? Result<Done, std::string>(std::string("a value is missing"))
                          : parse_setting(*row, values_, words, add, commands_);
  if (!parsed) {
    return Error{Errc::invalid_argument,
                 fmt::format("{}{}: {}", assignment.where, shown_words(*row, assignment.words),
                             explained(*row, parsed.error()))};
  }
  sources_[index_of(*row)] = assignment.source;
  if (row->name == "memory-limit")
    has_own_memory_limit_ = values_.memory_limit != 0 && !assignment.notation.ends_with('%');
  translated_.erase(row);
  if (assignment.is_secret_file || !assignment.notation.empty()) translated_[row] = assignment;
  if (!assignment.warning.empty()) add_warning(assignment.where + ": " + assignment.warning);
  derive_defaults();
  return ok();
}

void Settings::set_usable_memory(uint64_t bytes) {
  values_.usable_memory = values_.memory_limit = bytes;
  derive_defaults();
}

bool Settings::follow_usable_memory(uint64_t bytes) {
  if (has_own_memory_limit_ || bytes == 0 || bytes == values_.usable_memory) return false;
  // Returns false unless the setting is a percentage that is still in force.
  const auto rescale = [this](std::string_view name, uint64_t whole) {
    const auto found = translated_.find(find_setting(name));
    if (found == translated_.end()) return false;
    auto& [row, assignment] = *found;
    if (!assignment.notation.ends_with('%') ||
        format_setting(*row, values_) != assignment.words.front()) {
      return false;
    }
    Assignment again = assignment;
    again.words = {assignment.notation};
    resolve_size(again, whole);
    if (take_over(*row, again.words.front())) assignment = std::move(again);
    return true;
  };
  values_.usable_memory = bytes;
  if (!rescale("memory-limit", bytes)) values_.memory_limit = bytes;
  rescale("maxmemory", values_.memory_limit);
  derive_defaults();
  return true;
}

void Settings::derive_defaults(std::span<const Picked> picked) {
  if (values_.memory_limit == 0) values_.memory_limit = values_.usable_memory;
  derive_memory_defaults(values_, [&](std::string_view name) {
    return is_given(name) ||
           std::ranges::any_of(picked, [name](const Picked& one) { return one.row->name == name; });
  });
}

// A secret stays out even after CONFIG SET, because its file overrides the config file at startup.
RewriteForms Settings::rewrite_forms() const {
  RewriteForms forms;
  for (const auto& [row, assignment] : translated_) {
    if (assignment.is_secret_file) {
      forms[row] = std::nullopt;
    } else if (format_setting(*row, values_) == assignment.words.front()) {
      forms[row] = assignment.notation;
    }
  }
  return forms;
}

Status Settings::apply_all(std::span<const Assignment> assignments) {
  std::vector<std::string> complaints;
  std::vector<std::string> without_effect;
  size_t refused = 0;
  for (size_t i = 0; i < assignments.size(); ++i) {
    const Assignment& assignment = assignments[i];
    if (changes_nothing_here(assignment.name, assignment.words)) {
      const bool is_new =
          std::ranges::find(without_effect, assignment.name) == without_effect.end();
      if (is_new && !is_for_first_start(assignment.name)) without_effect.push_back(assignment.name);
      keep_without_effect(assignment.name, join_strings(assignment.words, " "));
      continue;
    }
    if (is_taken_back(assignment, assignments.subspan(i + 1))) continue;
    if (is_said_anew(assignment, assignments)) continue;
    const Status status = apply(assignment);
    if (!status && ++refused <= kComplaintsMax) complaints.push_back(status.error().message);
  }
  if (!without_effect.empty()) {
    warnings_.push_back(fmt::format("ignoring Redis settings that have no effect in Quoris: {}",
                                    join_strings(without_effect, ", ")));
  }
  const auto is_about_threads = [](const Assignment& each) {
    return each.words.size() == 1 && asks_for_threads(each.name, each.words.front());
  };
  if (std::ranges::any_of(assignments, is_about_threads)) {
    warnings_.push_back(
        fmt::format("io-threads is ignored: {}", instead_of_redis_setting("io-threads")));
  }
  for (const std::string& warning : memory_warnings(values_)) add_warning(warning);
  if (refused == 0) return ok();
  if (refused > kComplaintsMax) {
    complaints.push_back(fmt::format("and {} more", refused - kComplaintsMax));
  }
  complaints.emplace_back("'quoris docs settings' prints all settings, as docs/settings.md");
  return Error{Errc::invalid_argument, join_strings(complaints, "\n")};
}

void Settings::keep_without_effect(std::string_view name, std::string_view value) {
  without_effect_.insert_or_assign(newer_redis_name(name), std::string(value));
}

void Settings::resolve_paths(Paths absolute) {
  values_.data_dir = std::move(absolute.data_dir);
  values_.logfile = std::move(absolute.logfile);
  values_.pidfile = std::move(absolute.pidfile);
}

bool Settings::is_given(std::string_view name) const {
  const SettingRow* row = find_setting(name);
  QUORIS_ASSERT(row != nullptr);
  return sources_[index_of(*row)] != SettingSource::built_in;
}

void Settings::enter_cluster(uint16_t port, uint16_t cluster_port) {
  values_.port = port;
  values_.cluster_port = cluster_port;
  values_.databases = store::PartitionLayout::kDatabasesMax;
}

std::vector<Settings::NamedText> Settings::get(std::span<const std::string_view> patterns) const {
  std::vector<NamedText> found;
  const auto add = [&](std::string_view name, std::string text) {
    const auto same = [name](const NamedText& each) {
      return equals_ignoring_case(each.first, name);
    };
    if (names_redis_file(name) || std::ranges::any_of(found, same)) return;
    found.emplace_back(name, std::move(text));
  };
  for (const std::string_view asked : patterns) {
    const std::string_view pattern = up_to_zero_byte(asked);
    if (pattern.find_first_of("*?[") == std::string_view::npos) {
      const SettingRow* row = find_setting(asked);
      const auto other = without_effect_.find(newer_redis_name(asked));
      if (row != nullptr && !row->has(only_at_start)) add(asked, format_setting(*row, values_));
      if (row == nullptr && other != without_effect_.end()) add(asked, other->second);
      continue;
    }
    for (const SettingRow& row : setting_rows()) {
      for (const std::string_view name : {row.name, row.alias}) {
        if (row.has(only_at_start) || name.empty() || !glob_match(pattern, name, true)) continue;
        add(name, format_setting(row, values_));
      }
    }
    for (const auto& [name, value] : without_effect_) {
      if (glob_match(pattern, name, true)) add(name, value);
    }
  }
  return found;
}

std::string Settings::redis_value(std::string_view name, std::string_view otherwise) const {
  const auto found = without_effect_.find(std::string(name));
  return found == without_effect_.end() ? std::string(otherwise) : found->second;
}

Result<std::vector<Settings::Picked>> Settings::pick(std::span<const Change> changes) const {
  std::vector<Picked> picked;
  for (const auto& [name, value] : changes) {
    const SettingRow* row = find_setting(name);
    if (row == nullptr || row->has(only_at_start)) {
      if (const Status taken = check_without_effect(name, value); !taken) return taken.error();
      continue;
    }
    const std::string_view known = equals_ignoring_case(name, row->alias) ? row->alias : row->name;
    if (row->has(guarded) && known == row->alias) {
      return config_set_failed(name, "can't set protected config");
    }
    // A client that sets everything as CONFIG GET has shown it leaves out what is fixed in Redis,
    // and no more.
    if (row->has(not_in_redis) && value == format_setting(*row, values_)) continue;
    if (row->is_fixed()) return config_set_failed(name, "can't set immutable config");
    if (std::ranges::find(picked, row, &Picked::row) != picked.end()) {
      return config_set_failed(name, "duplicate parameter");
    }
    picked.push_back({.row = row, .name = known, .value = value});
  }
  return picked;
}

bool Settings::take_over(const SettingRow& row, std::string_view value) {
  return parse_setting(row, values_, words_of(row, value), false, commands_).has_value();
}

Result<std::string> Settings::parsed(const Change& change) const {
  const SettingRow* row = find_setting(change.name);
  QUORIS_ASSERT(row != nullptr);
  SettingValues wanted = values_;
  const auto done = parse_setting(*row, wanted, words_of(*row, change.value), false, commands_);
  if (!done) return config_set_failed(change.name, done.error());
  return format_setting(*row, wanted);
}

Status Settings::change(std::span<const Change> changes, const Hook& hook) {
  const Result<std::vector<Picked>> picked = pick(changes);
  if (!picked) return picked.error();
  SettingValues wanted = values_;
  for (const Picked& each : *picked) {
    const std::vector<std::string> words = words_of(*each.row, each.value);
    const auto parsed = parse_setting(*each.row, wanted, words, false, commands_);
    if (!parsed) return config_set_failed(each.name, parsed.error());
  }
  std::swap(values_, wanted);  // `wanted` holds the old values from here on
  derive_defaults(*picked);
  std::vector<const SettingRow*> changed;
  for (const Picked& each : *picked) {
    const SettingRow& row = *each.row;
    // The files that settings of TLS name may have changed under the same name.
    const bool names_files = row.group == SettingGroup::encryption;
    if (!names_files && format_setting(row, values_) == format_setting(row, wanted)) continue;
    changed.push_back(&row);
    const Status status = hook(row);
    if (status) continue;
    values_ = std::move(wanted);
    for (const SettingRow* back : changed) {
      // What was in force a moment ago is taken back by whoever let go of it; should that fail,
      // the edge has said so in the log, and there is nothing better to do.
      static_cast<void>(hook(*back));
    }
    return config_set_failed(each.name, status.error().message);
  }
  for (const Picked& each : *picked) sources_[index_of(*each.row)] = SettingSource::command;
  for (const auto& [name, value] : changes) {
    if (find_setting(name) == nullptr) keep_without_effect(name, value);
  }
  return ok();
}

}  // namespace quoris::server
