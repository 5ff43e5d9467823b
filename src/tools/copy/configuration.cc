#include "tools/copy/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "base/join_strings.h"
#include "base/text.h"

namespace quoris::tools::copying {

namespace {

bool sends_same_events(std::string_view source, std::string_view target) {
  if (source.find_first_of("KE") == std::string_view::npos) return true;
  const auto sends = [target](char letter) {
    const bool is_in_all = std::string_view("g$lshzxetda").find(letter) != std::string_view::npos;
    return std::ranges::count(target, letter) > 0 ||
           (is_in_all && std::ranges::count(target, 'A') > 0);
  };
  return std::ranges::all_of(source, [&sends](char letter) {
    return letter == 'A' ? std::ranges::all_of(std::string_view("g$lshzxet"), sends)
                         : sends(letter);
  });
}

bool is_no_lower(std::string_view source, std::string_view target) {
  return parse_uint64(target).value_or(0) >= parse_uint64(source).value_or(0);
}

bool times_out_no_sooner(std::string_view source, std::string_view target) {
  return target == "0" || (source != "0" && is_no_lower(source, target));
}

bool is_no_less_durable(std::string_view source, std::string_view target) {
  return source == target || source == "no" || target == "always";
}

bool is_same_choice(std::string_view source, std::string_view target) { return source == target; }

struct ComparedSetting {
  std::string_view name;
  bool (*suffices)(std::string_view source, std::string_view target) = nullptr;
};

constexpr auto kComparedSettings = std::to_array<ComparedSetting>({
    {"notify-keyspace-events", &sends_same_events},
    {"databases", &is_no_lower},
    {"proto-max-bulk-len", &is_no_lower},
    {"client-query-buffer-limit", &is_no_lower},
    {"timeout", &times_out_no_sooner},
    {"appendonly", &is_no_less_durable},
    {"appendfsync", &is_no_less_durable},
    {"search-default-dialect", &is_same_choice},
});

struct ListedUser {
  bool is_enabled = false;
  std::set<std::string_view> passwords = {};  // hashes, or "nopass"
  std::set<std::string_view> patterns = {};   // of keys and channels
  std::vector<std::string_view> rules = {};   // for commands, and then the selectors

  void add(std::string_view word) {
    is_enabled |= word == "on";
    if (word == "nopass" || word.starts_with('#')) passwords.insert(word);
    if (word.find_first_of("~%&") == 0) patterns.insert(word);
    if (word.find_first_of("+-(") == 0) rules.push_back(word);
  }

  [[nodiscard]] bool has_pattern(std::string_view pattern) const {
    if (patterns.contains(pattern)) return true;
    if (pattern.starts_with('&')) return patterns.contains("&*");
    pattern.remove_prefix(std::min(pattern.find('~'), pattern.size()));
    return patterns.contains("~*") || patterns.contains(pattern);
  }
};

// The result refers to `lines`.
std::map<std::string_view, ListedUser> enabled_users_in(const std::vector<std::string>& lines) {
  std::map<std::string_view, ListedUser> users;
  for (std::string_view rest : lines) {
    const auto take_word = [&rest] {
      const std::string_view word = rest.substr(0, rest.find(' '));
      rest.remove_prefix(std::min(word.size() + 1, rest.size()));
      return word;
    };
    if (take_word() != "user") continue;
    ListedUser& user = users[take_word()];
    while (!rest.empty() && !rest.starts_with('(')) user.add(take_word());
    user.add(rest);
  }
  std::erase_if(users, [](const auto& each) { return !each.second.is_enabled; });
  return users;
}

}  // namespace

std::vector<std::string_view> compared_settings() {
  std::vector<std::string_view> names(kComparedSettings.size());
  std::ranges::transform(kComparedSettings, names.begin(), &ComparedSetting::name);
  return names;
}

std::vector<std::string> compare_settings(const ReportedSettings& source,
                                          const ReportedSettings& target) {
  const bool has_log = !source.contains("appendonly") || source.at("appendonly") != "no";
  std::vector<std::string> lines;
  for (const auto& [name, suffices] : kComparedSettings) {
    if (!source.contains(name) || !target.contains(name)) continue;
    if (suffices(source.at(name), target.at(name))) continue;
    if (name == "appendfsync" && !has_log) continue;
    lines.push_back(fmt::format("{} is {} at the source, and {} at the target", name,
                                quote_for_display(source.at(name)),
                                quote_for_display(target.at(name))));
  }
  return lines;
}

UserDifferences compare_acl_lists(const std::vector<std::string>& source,
                                  const std::vector<std::string>& target) {
  UserDifferences found;
  const auto offered = enabled_users_in(target);
  for (const auto& [name, user] : enabled_users_in(source)) {
    const std::string subject = "the user " + quote_for_display(name);
    if (!offered.contains(name)) {
      found.warnings.push_back(subject + " is missing or disabled at the target");
      continue;
    }
    const ListedUser& other = offered.at(name);
    if (!std::ranges::includes(other.passwords, user.passwords)) {
      found.warnings.push_back(subject + " doesn't have the same passwords at the target");
    }
    for (const std::string_view pattern : user.patterns) {
      if (other.has_pattern(pattern)) continue;
      found.warnings.push_back(
          fmt::format("{} lacks {} at the target", subject, quote_for_display(pattern)));
    }
    if (user.rules == other.rules || join_strings(other.rules, " ") == "+@all") continue;
    found.notes.push_back(subject + " may have other commands at the target; compare ACL LIST");
  }
  return found;
}

}  // namespace quoris::tools::copying
