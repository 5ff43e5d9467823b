#include "monitoring/split/split_advice.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "base/join_strings.h"

namespace quoris::server {
namespace {

using KeySets = std::span<const KeySet* const>;

constexpr size_t kStemBytesMax = 32;
// Each rule that is tried costs three passes over the sample.
constexpr size_t kTriedRulesMax = 12;

// --- the parts of a key --------------------------------------------------------------------------

bool is_key_digit(char c) { return c >= '0' && c <= '9'; }

bool is_key_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '-' || c == '.';
}

// Returns true for `wait` and `s3cache`, but not for ids such as `17` and `t17`.
bool is_name_segment(std::string_view segment) {
  const auto digits = std::ranges::count_if(segment, is_key_digit);
  return !segment.empty() && segment.size() <= kStemBytesMax && is_key_letter(segment.front()) &&
         digits <= 1 && digits + std::ranges::count_if(segment, is_key_letter) == ssize(segment);
}

char separator_of(std::string_view key) {
  for (const char separator : {':', '/', '|', '.'}) {
    if (key.find(separator) != std::string_view::npos) return separator;
  }
  return ':';
}

std::string_view segment_at(std::string_view key, size_t start, char separator) {
  return key.substr(start, key.find(separator, start) - start);
}

// Returns the key's first segment with its separator if that is a name, or else its first letters.
std::string_view stem_of(std::string_view key) {
  const std::string_view first = segment_at(key, 0, separator_of(key));
  if (first.size() < key.size() && is_name_segment(first)) return key.substr(0, first.size() + 1);
  const auto letters = std::ranges::find_if_not(key, is_key_letter) - key.begin();
  return key.substr(0, std::min(static_cast<size_t>(letters), kStemBytesMax));
}

bool crosses_slots(const KeySet& set, const KeyLayout& layout) {
  if (set.is_unplaced || set.keys.empty()) return set.is_unplaced;
  const Slot slot = layout.slot_of(set.keys.front());
  return std::ranges::any_of(set.keys,
                             [&](const std::string& key) { return layout.slot_of(key) != slot; });
}

// --- rules with a group for each entity ----------------------------------------------------------

// Returns the whole segments with which all keys begin.
std::string_view shared_segments(const KeySet& set) {
  std::string_view shared = set.keys.front();
  const char separator = separator_of(shared);
  for (const std::string& key : set.keys) {
    const auto end = std::ranges::mismatch(shared, key).in1;
    shared = shared.substr(0, static_cast<size_t>(end - shared.begin()));
  }
  return shared.substr(0, shared.rfind(separator) + 1);
}

// Returns the rule for a prefix such as app:user:17:, or nothing. Its last segment becomes `*`, and
// so do the ids, and with `keeps_names` false, all segments but the first.
std::string entity_rule(std::string_view prefix, bool keeps_names) {
  std::string rule;
  bool has_name = false;
  for (size_t at = 0; at < prefix.size();) {
    const std::string_view segment = segment_at(prefix, at, prefix.back());
    const bool is_last = at + segment.size() + 1 == prefix.size();
    const bool is_kept = !is_last && (keeps_names || at == 0) && is_name_segment(segment);
    has_name = has_name || is_kept;
    rule.append(is_kept ? segment : "*").push_back(prefix.back());
    at += segment.size() + 1;
  }
  return has_name ? rule : std::string();
}

// Returns the rules in the order of their promise.
std::vector<std::string> entity_rules(KeySets sets) {
  struct Evidence {
    size_t requests = 0;
    std::map<std::string_view, size_t> names;  // the requests in which each follows the prefix
  };

  std::map<std::string, Evidence> found;
  for (const KeySet* const set : sets) {
    const std::string_view prefix = shared_segments(*set);
    if (prefix.empty()) continue;
    std::set<std::string_view> names;
    for (const std::string& key : set->keys) {
      const std::string_view next = segment_at(key, prefix.size(), prefix.back());
      if (is_name_segment(next)) names.insert(next);
    }
    for (const auto& rule : std::set{entity_rule(prefix, true), entity_rule(prefix, false)}) {
      Evidence& evidence = found[rule];
      ++evidence.requests;
      for (const std::string_view name : names) ++evidence.names[name];
    }
  }
  std::vector<std::string> rules;
  for (const auto& [rule, evidence] : found) {
    // Ids that look like names, such as users' logins, don't recur this often.
    const size_t needed = std::max(SplitAdvice::kEvidenceMin, evidence.requests / 4);
    const auto recurs = [needed](const auto& name) { return name.second >= needed; };
    if (!rule.empty() && std::ranges::any_of(evidence.names, recurs)) rules.push_back(rule);
  }
  // A further `*` must cover about a tenth more requests, since it also takes unrelated keys.
  std::ranges::stable_sort(rules, std::greater(), [&found](const std::string& rule) {
    return static_cast<double>(found.at(rule).requests) /
           static_cast<double>(10 + std::ranges::count(rule, '*'));
  });
  return rules;
}

// --- rules with one group ------------------------------------------------------------------------

// Returns the stems that few names follow, and no id.
std::set<std::string_view> narrow_stems(KeySets sets) {
  constexpr size_t kNamesMax = 32;

  struct Evidence {
    size_t uses = 0;
    std::set<std::string_view> names;
  };

  std::map<std::string_view, Evidence> found;
  for (const KeySet* const set : sets) {
    for (const std::string& key : set->keys) {
      const std::string_view stem = stem_of(key);
      ++found[stem].uses;
      found[stem].names.insert(segment_at(key, stem.size(), separator_of(key)));
    }
  }
  const auto is_id = [](std::string_view name) { return !name.empty() && is_key_digit(name[0]); };
  std::set<std::string_view> stems;
  for (const auto& [stem, evidence] : found) {
    const size_t names_max = std::min(kNamesMax, evidence.uses / SplitAdvice::kEvidenceMin);
    if (stem.empty() || evidence.names.size() > names_max) continue;
    if (std::ranges::none_of(evidence.names, is_id)) stems.insert(stem);
  }
  return stems;
}

// Returns each set of stems that requests with a much-used key tie together, and their number.
std::map<std::set<std::string_view>, size_t> tied_stems(KeySets sets) {
  std::map<std::string_view, size_t> uses;
  for (const KeySet* const set : sets) {
    for (const std::string& key : set->keys) ++uses[key];
  }
  const size_t hub_uses = std::max(SplitAdvice::kEvidenceMin, sets.size() / 100);
  const auto is_hub = [&](const std::string& key) { return uses.at(key) >= hub_uses; };
  const std::set<std::string_view> narrow = narrow_stems(sets);
  std::map<std::set<std::string_view>, size_t> ties;
  for (const KeySet* const set : sets) {
    if (set->is_splittable || std::ranges::none_of(set->keys, is_hub)) continue;
    std::set<std::string_view> stems;
    for (const std::string& key : set->keys) stems.insert(stem_of(key));
    if (std::ranges::includes(narrow, stems)) ++ties[stems];
  }
  return ties;
}

std::vector<std::string> joined_rules(KeySets sets) {
  std::vector<std::set<std::string_view>> groups;
  for (const auto& [tied, requests] : tied_stems(sets)) {
    if (requests < SplitAdvice::kEvidenceMin) continue;
    std::set<std::string_view> group = tied;
    // A rule for `queue` also takes the keys of `queues`.
    const auto overlaps = [&group](std::string_view one) {
      return std::ranges::any_of(group, [one](std::string_view other) {
        return one.starts_with(other) || other.starts_with(one);
      });
    };
    for (size_t i = groups.size(); i-- > 0;) {
      if (std::ranges::none_of(groups[i], overlaps)) continue;
      group.merge(groups[i]);
      groups.erase(groups.begin() + static_cast<ptrdiff_t>(i));
    }
    groups.push_back(std::move(group));
  }
  std::vector<std::string> rules;
  for (const std::set<std::string_view>& group : groups) {
    std::vector<std::string_view> stems;
    for (const std::string_view stem : group) {
      if (stems.empty() || !stem.starts_with(stems.back())) stems.push_back(stem);
    }
    rules.push_back(join_strings(stems, ","));
  }
  return rules;
}

}  // namespace

SplitAdvice::SplitAdvice(std::vector<TrafficSample> samples) {
  double candidates = 0;
  for (const TrafficSample& sample : samples) candidates += static_cast<double>(sample.candidates);
  for (TrafficSample& sample : samples) {
    requests_ += sample.requests;
    if (sample.candidates == 0) continue;
    const auto own = static_cast<double>(sample.candidates);
    const size_t kept =
        std::min(sample.sets.size(), 1 + static_cast<size_t>(own / candidates * kSetsMax));
    for (size_t i = 0; i < kept; ++i) {
      sampled_.push_back({.set = std::move(sample.sets[i * sample.sets.size() / kept]),
                          .weight = own / static_cast<double>(kept)});
    }
  }
}

double SplitAdvice::crossing_share(const KeyLayout& layout) const {
  double crossing = 0;
  for (const Request& request : sampled_) {
    if (crosses_slots(request.set, layout)) crossing += request.weight;
  }
  return requests_ == 0 ? 0 : crossing / static_cast<double>(requests_);
}

std::vector<SplitAdvice::Prefix> SplitAdvice::crossing_prefixes(const KeyLayout& layout) const {
  std::map<std::string_view, std::pair<size_t, double>> found;  // sampled requests, and weights
  double crossing = 0;
  for (const Request& request : sampled_) {
    if (!crosses_slots(request.set, layout)) continue;
    crossing += request.weight;
    std::set<std::string_view> stems;
    for (const std::string& key : request.set.keys) stems.insert(stem_of(key));
    for (const std::string_view stem : stems) {
      ++found[stem].first;
      found[stem].second += request.weight;
    }
  }
  std::vector<Prefix> prefixes;
  for (const auto& [stem, use] : found) {
    if (stem.empty() || use.first < kEvidenceMin) continue;
    prefixes.push_back({.text = std::string(stem), .share = use.second / crossing});
  }
  std::ranges::stable_sort(prefixes, std::greater(), &Prefix::share);
  prefixes.resize(std::min(prefixes.size(), kPrefixesMax));
  return prefixes;
}

std::vector<const KeySet*> SplitAdvice::curable(const KeyLayout& layout) const {
  std::vector<const KeySet*> sets;
  for (const Request& request : sampled_) {
    const KeySet& set = request.set;
    if (!set.is_unplaced && crosses_slots(set, layout)) sets.push_back(&set);
  }
  return sets;
}

KeyLayout SplitAdvice::propose(const KeyLayout& configured) const {
  std::vector<std::string> kept{configured.text()};
  KeyLayout best = configured;
  std::vector<const KeySet*> crossing = curable(best);
  // Adopts `rules` if they are valid, and at least `gain` fewer requests cross.
  const auto attempt = [&](std::vector<std::string> rules, size_t gain) {
    auto layout = KeyLayout::parse(join_strings(rules, " "));
    if (!layout) return false;
    std::vector<const KeySet*> left = curable(*layout);
    if (left.size() + gain > crossing.size()) return false;
    kept = std::move(rules);
    best = std::move(*layout);
    crossing = std::move(left);
    return true;
  };
  // A rule in front may merge existing groups, which a few strays between them don't justify.
  const size_t large_gain = std::max(kEvidenceMin, curable(KeyLayout()).size() / 10);
  for (const auto find_rules : {&entity_rules, &joined_rules}) {
    std::vector<std::string> found = find_rules(crossing);
    found.resize(std::min(found.size(), kTriedRulesMax));
    for (const std::string& rule : found) {
      std::vector<std::string> rules = kept;
      rules.insert(rules.begin(), rule);
      if (attempt(rules, large_gain)) continue;
      std::rotate(rules.begin(), rules.begin() + 1, rules.end());
      attempt(std::move(rules), kEvidenceMin);
    }
  }
  // A rule in front may have made others needless.
  for (size_t i = kept.size(); i-- > 1;) {
    if (kept[i] == configured.text()) continue;
    std::vector<std::string> rules = kept;
    rules.erase(rules.begin() + static_cast<ptrdiff_t>(i));
    attempt(std::move(rules), 0);
  }
  return best;
}

}  // namespace quoris::server
