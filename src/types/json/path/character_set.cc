#include "types/json/path/character_set.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <bit>
#include <map>
#include <string>
#include <utility>

#include "base/text.h"

namespace quoris::types::json {

namespace {

// These are charged whether or not the table is cached, so that every node counts alike.
constexpr uint64_t kStepsPerProperty = 20'000;
constexpr uint64_t kStepsPerFoldedRange = 5'000;
constexpr uint64_t kStepsPerTableLookup = 5;

// Source: Unicode Technical Standard 18, annex C. The symbols in \w are the alphabetic ones.
constexpr std::string_view kUnicodeSpaces = R"(\t-\r\x{85}\pZ)";
constexpr std::string_view kUnicodeWords =
    R"(\pL\pM\p{Nd}\p{Nl}\p{Pc}\x{200C}\x{200D}\x{24B6}-\x{24E9})"
    R"(\x{1F130}-\x{1F149}\x{1F150}-\x{1F169}\x{1F170}-\x{1F189})";

// The long names of the general categories, each followed by the short one that RE2 knows.
constexpr std::string_view kCategoryNames =
    " letter=L uppercaseletter=Lu lowercaseletter=Ll titlecaseletter=Lt modifierletter=Lm"
    " otherletter=Lo mark=M nonspacingmark=Mn spacingmark=Mc enclosingmark=Me number=N"
    " decimalnumber=Nd digit=Nd letternumber=Nl othernumber=No punctuation=P punct=P"
    " connectorpunctuation=Pc dashpunctuation=Pd openpunctuation=Ps closepunctuation=Pe"
    " initialpunctuation=Pi finalpunctuation=Pf otherpunctuation=Po symbol=S mathsymbol=Sm"
    " currencysymbol=Sc modifiersymbol=Sk othersymbol=So separator=Z spaceseparator=Zs"
    " lineseparator=Zl paragraphseparator=Zp other=C control=Cc format=Cf privateuse=Co ";

// `items` is the inside of a class in RE2's syntax. Returns nothing if RE2 refuses it.
std::optional<CharacterSet> table_set(std::string_view items, bool ignores_case) {
  constexpr size_t kCachedTablesMax = 128;
  constexpr int64_t kTableBytesMax = 512 << 10;
  thread_local std::map<std::string, std::shared_ptr<const re2::RE2>> cache;
  const std::string pattern = fmt::format("{}[{}]", ignores_case ? "(?i)" : "", items);
  auto found = cache.find(pattern);
  if (found == cache.end()) {
    re2::RE2::Options options;
    options.set_log_errors(false);
    options.set_max_mem(kTableBytesMax);
    auto table = std::make_shared<const re2::RE2>(pattern, options);
    if (!table->ok()) return std::nullopt;
    if (cache.size() == kCachedTablesMax) cache.clear();
    found = cache.emplace(pattern, std::move(table)).first;
  }
  return CharacterSet{.type = CharacterSet::Type::table, .table = found->second};
}

bool is_ascii_letter(char32_t code) { return (code | 0x20) >= 'a' && (code | 0x20) <= 'z'; }

// Unicode compares names without case, spaces, hyphens and underscores.
std::string loose_name(std::string_view name) {
  std::string loose = to_lower(name);
  std::erase_if(loose, [](char c) { return c == ' ' || c == '-' || c == '_'; });
  return loose;
}

// Returns a name as RE2 spells it: "Lu", "Old_Italic".
std::string table_name(std::string_view name) {
  const size_t found = kCategoryNames.find(" " + loose_name(name) + "=");
  if (found != std::string_view::npos) {
    const std::string_view rest = kCategoryNames.substr(kCategoryNames.find('=', found) + 1);
    return std::string(rest.substr(0, rest.find(' ')));
  }
  if (loose_name(name) == "signwriting") return "SignWriting";
  std::string spelled;
  for (const char c : name) {
    const bool is_first = spelled.empty() || spelled.back() == '_';
    const auto letter = static_cast<char>(is_first ? c & ~0x20 : c | 0x20);
    spelled += is_ascii_letter(static_cast<uint8_t>(c)) ? letter : '_';
  }
  return spelled;
}

bool is_in_range(const CharacterSet& set, char32_t code) {
  constexpr char32_t kKelvinSign = 0x212A;
  constexpr char32_t kLongS = 0x17F;
  const auto has = [&set](char32_t one) { return one >= set.first && one <= set.last; };
  if (!set.folds_ascii) return has(code);
  if (code == kKelvinSign) code = 'k';
  if (code == kLongS) code = 's';
  return has(code) || (is_ascii_letter(code) && has(code ^ 0x20));
}

}  // namespace

Character Character::take_from(std::string_view& text) {
  const auto lead = static_cast<uint8_t>(text.front());
  const int ones = std::countl_one(lead);
  Character character{.code = lead & (0x7FU >> ones),
                      .bytes = text.substr(0, static_cast<size_t>(std::clamp(ones, 1, 4)))};
  for (const char byte : character.bytes.substr(1)) {
    character.code = character.code << 6 | (static_cast<uint8_t>(byte) & 0x3FU);
  }
  text.remove_prefix(character.bytes.size());
  return character;
}

CharacterSet CharacterSet::range(char32_t from, char32_t to, bool ignores_case, Budget& budget) {
  if (!ignores_case || to < 0x80) {
    return {.type = Type::range, .folds_ascii = ignores_case, .first = from, .last = to};
  }
  budget.spend(from == to ? kStepsPerFoldedRange : kStepsPerProperty);
  return table_set(fmt::format(R"(\x{{{:X}}}-\x{{{:X}}})", uint32_t{from}, uint32_t{to}), true)
      .value_or(CharacterSet());
}

// These tables are kept for good, so a pattern pays nothing for them.
CharacterSet CharacterSet::perl(char letter, bool is_unicode) {
  constexpr std::string_view kItems[] = {"0-9",       "[:space:]",    "[:word:]",
                                         R"(\p{Nd})", kUnicodeSpaces, kUnicodeWords};
  thread_local std::optional<CharacterSet> sets[std::size(kItems)];
  const size_t index = std::string_view("dsw").find(letter) + (is_unicode ? 3 : 0);
  if (!sets[index]) sets[index] = table_set(kItems[index], false);
  return sets[index].value_or(CharacterSet());
}

std::optional<CharacterSet> CharacterSet::posix(std::string_view name, bool ignores_case) {
  if (!std::ranges::all_of(name, [](char c) { return c >= 'a' && c <= 'z'; })) return std::nullopt;
  return table_set(fmt::format("[:{}:]", name), ignores_case);
}

std::optional<CharacterSet> CharacterSet::property(std::string_view name, bool ignores_case,
                                                   Budget& budget) {
  if (!budget.spend(kStepsPerProperty)) return std::nullopt;
  if (const size_t sign = name.find_first_of("=:"); sign != std::string_view::npos) {
    const std::string kind = loose_name(name.substr(0, sign));
    if (kind != "gc" && kind != "generalcategory" && kind != "sc" && kind != "script") {
      return std::nullopt;
    }
    name.remove_prefix(sign + 1);
  }
  const std::string loose = loose_name(name);
  if (loose == "ascii") return posix(loose, ignores_case);
  if (loose == "whitespace" || loose == "space") return perl('s', true);
  return table_set(fmt::format(R"(\p{{{}}})", table_name(name)), ignores_case);
}

bool CharacterSet::contains(const Character& character, Budget& budget) const {
  if (!budget.spend(type == Type::table ? kStepsPerTableLookup : 1)) return false;
  const auto has = [&](const CharacterSet& part) { return part.contains(character, budget); };
  switch (type) {
    case Type::range:
      return is_negated != is_in_range(*this, character.code);
    case Type::table:
      return is_negated !=
             re2::RE2::FullMatch(re2::StringPiece(character.bytes.data(), character.bytes.size()),
                                 *table);
    case Type::any_of:
      return is_negated != std::ranges::any_of(parts, has);
    case Type::all_of:
      return is_negated != std::ranges::all_of(parts, has);
    case Type::odd_of:
      break;
  }
  return is_negated != (std::ranges::count_if(parts, has) % 2 == 1);
}

}  // namespace quoris::types::json
