#include "search/schema/schema.h"

#include <algorithm>
#include <array>

#include "base/text.h"

namespace quoris::search {
namespace {

constexpr std::array<std::string_view, kLanguageCount> kLanguageNames{
    "english", "arabic",  "armenian",   "basque",  "catalan",   "danish",     "dutch",
    "finnish", "french",  "german",     "greek",   "hindi",     "hungarian",  "indonesian",
    "irish",   "italian", "lithuanian", "nepali",  "norwegian", "portuguese", "romanian",
    "russian", "serbian", "spanish",    "swedish", "tamil",     "turkish",    "yiddish"};

}  // namespace

std::optional<size_t> Schema::find_field(std::string_view field_name) const {
  const auto found = std::ranges::find(fields, field_name, &Field::name);
  if (found == fields.end()) return std::nullopt;
  return static_cast<size_t>(found - fields.begin());
}

bool Schema::covers(std::string_view key) const {
  return std::ranges::any_of(prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

std::string_view language_name(Language language) {
  return kLanguageNames[static_cast<size_t>(language)];
}

std::optional<Language> parse_language(std::string_view name) {
  for (size_t i = 0; i < kLanguageNames.size(); ++i) {
    if (equals_ignoring_case(name, kLanguageNames[i])) return static_cast<Language>(i);
  }
  return std::nullopt;
}

}  // namespace quoris::search
