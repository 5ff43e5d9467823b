#include "tools/restore/moment.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "base/text.h"
#include "base/units.h"

namespace quoris::tools::restore {

namespace {

constexpr std::string_view kDigits = "0123456789";

// Seconds have at most ten digits until the year 2286, and milliseconds thirteen since 2001.
constexpr size_t kUnixDigitsMax = 10;
constexpr std::string_view kUnixMsForm = "0000000000000";

// In `form`, 0 stands for any digit.
bool has_form(std::string_view text, std::string_view form) {
  return std::ranges::equal(text, form, [](char given, char wanted) {
    return wanted == '0' ? kDigits.find(given) != std::string_view::npos : given == wanted;
  });
}

int64_t number_of(std::string_view digits) {
  int64_t number = 0;
  for (const char digit : digits) number = 10 * number + (digit - '0');
  return number;
}

std::string_view take_digits(std::string_view& text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of(kDigits));
  text.remove_prefix(digits.size());
  return digits;
}

// Returns the milliseconds of a fraction at the front of `text`, or 0 if there is none.
int64_t take_fraction(std::string_view& text, bool allows_comma = false) {
  const std::string_view front = text.substr(0, 2);
  if (!has_form(front, ".0") && !(allows_comma && has_form(front, ",0"))) return 0;
  text.remove_prefix(1);
  return number_of(fmt::format("{:0<3.3}", take_digits(text)));
}

std::string_view take_letters(std::string_view& text) {
  const auto letters = text.substr(0, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz"));
  text.remove_prefix(letters.size());
  return letters;
}

// Removes the front of `text` if it has that form.
bool skip_form(std::string_view& text, std::string_view form) {
  if (!has_form(text.substr(0, form.size()), form)) return false;
  text.remove_prefix(form.size());
  return true;
}

// Returns false at the end of the text.
bool skip_separators(std::string_view& text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" ,")));
  return !text.empty();
}

std::optional<int64_t> parse_unix_time(std::string_view text) {
  skip_form(text, "@");
  if (has_form(text, kUnixMsForm)) return number_of(text);
  const std::string_view seconds = take_digits(text);
  const int64_t fraction_ms = take_fraction(text);
  if (!text.empty() || seconds.empty() || seconds.size() > kUnixDigitsMax) return std::nullopt;
  return number_of(seconds) * kMsPerSecond + fraction_ms;
}

std::optional<int64_t> seconds_of_unit(std::string_view word) {
  constexpr auto kUnits = std::to_array<std::pair<std::string_view, int64_t>>({
      {" s sec secs second seconds ", 1},
      {" m min mins minute minutes ", 60},
      {" h hr hrs hour hours ", 3600},
      {" d day days ", kSecondsPerDay},
      {" w week weeks ", 7 * kSecondsPerDay},
  });
  for (const auto& [names, seconds] : kUnits) {
    if (names.find(fmt::format(" {} ", word)) != std::string_view::npos) return seconds;
  }
  return std::nullopt;
}

// "10 minutes ago", "an hour ago", "1h30m ago" or "-90s", in milliseconds.
std::optional<int64_t> parse_age(std::string_view text) {
  constexpr size_t kAgeDigitsMax = 7;
  if (text.ends_with(" ago")) {
    text.remove_suffix(4);
  } else if (!skip_form(text, "-")) {
    return std::nullopt;
  }
  std::optional<int64_t> age_ms;
  int64_t previous_unit = INT64_MAX;
  while (skip_separators(text)) {
    if (age_ms) skip_form(text, "and ");
    const bool is_one = skip_form(text, "a ") || skip_form(text, "an ");
    const std::string_view digits = is_one ? "1" : take_digits(text);
    if (digits.empty() || digits.size() > kAgeDigitsMax) return std::nullopt;
    const int64_t thousandths = number_of(digits) * kMsPerSecond + take_fraction(text);
    skip_separators(text);
    const std::optional<int64_t> unit = seconds_of_unit(take_letters(text));
    if (!unit || *unit >= previous_unit) return std::nullopt;
    previous_unit = *unit;
    age_ms = age_ms.value_or(0) + thousandths * *unit;
  }
  return age_ms;
}

// A lone M means months in systemd and Grafana, and minutes elsewhere.
bool has_ambiguous_unit(std::string_view text) {
  for (size_t at = text.find('M'); at != std::string_view::npos; at = text.find('M', at + 1)) {
    if (!equals_ignoring_case(text.substr(at, 3), "min")) return true;
  }
  return false;
}

// Turns "20260301t123005z" into "2026-03-01t12:30:05z".
std::string with_separators(std::string text) {
  constexpr std::string_view kCompact = "00000000t000000";
  if (has_form(std::string_view(text).substr(0, kCompact.size()), kCompact))
    text.insert(13, 1, ':').insert(11, 1, ':').insert(6, 1, '-').insert(4, 1, '-');
  return text;
}

// Removes the zone, which follows the time of day, and returns its offset from UTC in seconds.
// Abbreviations other than UTC and GMT are refused, because some are ambiguous (CST, IST).
std::optional<int64_t> remove_zone(std::string& text) {
  const size_t at = text.find_first_of("+-zug", text.find(':'));
  if (at == std::string::npos) return std::nullopt;
  const std::string zone = text.substr(at, text.find(' ', at) - at);
  text.erase(at, zone.size());
  if (zone == "z" || zone == "utc" || zone == "gmt") return 0;
  std::tm calendar{};
  const bool is_offset = strptime(zone.c_str(), "%z", &calendar) == zone.c_str() + zone.size();
  if (!is_offset || std::abs(calendar.tm_gmtoff) >= kSecondsPerDay) return std::nullopt;
  return calendar.tm_gmtoff;
}

// Removes the fraction of the seconds, which strptime can't read, and returns its milliseconds.
int64_t remove_fraction(std::string& text) {
  std::string_view rest = std::string_view(text).substr(std::min(text.find(':'), text.size()));
  if (!skip_form(rest, ":00:00")) return 0;
  const size_t at = text.size() - rest.size();
  const int64_t fraction_ms = take_fraction(rest, true);
  text.erase(at, text.size() - rest.size() - at);
  return fraction_ms;
}

// Separates words by one space, and pads days and hours as strftime does: "mar 01 09:30".
std::string with_padding(std::string_view text) {
  std::string padded;
  while (skip_separators(text)) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(word.size());
    if (!padded.empty()) padded += ' ';
    if (has_form(word.substr(0, word.find(':')), "0")) padded += '0';
    padded += word;
  }
  return padded;
}

// Returns the text's time as if it were in UTC. The date defaults to that of `default_day`.
// strptime accepts 31 February, a wrong weekday, missing digits and trailing text, so the result
// counts only if the same pattern prints it as the text again.
std::optional<std::time_t> match_pattern(const std::string& text, const std::string& pattern,
                                         std::time_t default_day) {
  std::tm calendar = fmt::gmtime(default_day);
  calendar.tm_sec = 0;
  if (strptime(text.c_str(), pattern.c_str(), &calendar) == nullptr) return std::nullopt;
  const std::time_t seconds = timegm(&calendar);
  std::array<char, 64> printed = {};
  const size_t size = std::strftime(printed.data(), printed.size(), pattern.c_str(), &calendar);
  if (!equals_ignoring_case({printed.data(), size}, text)) return std::nullopt;
  return seconds;
}

std::optional<int64_t> parse_date_time(std::string text, int64_t now_ms) {
  // The patterns describe lower-case text without its zone and fraction. {} is a time of day.
  constexpr std::array kDates = {
      "%Y-%m-%dt{}",      // ISO 8601
      "%Y-%m-%d {}",      // RFC 3339
      "%a %Y-%m-%d {}",   // systemd
      "%a %b %d {} %Y",   // date, git
      "%a, %d %b %Y {}",  // HTTP, mail
      "{}",
      "today {}",
      "yesterday {}",
  };
  constexpr std::array kTimesOfDay = {"%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p", "%I:%M%p"};
  const std::optional<int64_t> offset_s = remove_zone(text);
  if (!offset_s) return std::nullopt;
  const int64_t fraction_ms = remove_fraction(text);
  text = with_padding(text);
  const std::time_t default_day =
      now_ms / kMsPerSecond + *offset_s - (text.starts_with("yesterday") ? kSecondsPerDay : 0);
  for (const char* date : kDates) {
    for (const char* time_of_day : kTimesOfDay) {
      const std::string pattern = fmt::format(fmt::runtime(date), time_of_day);
      if (const std::optional<std::time_t> local_s = match_pattern(text, pattern, default_day))
        return (*local_s - *offset_s) * kMsPerSecond + fraction_ms;
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<int64_t> parse_time(std::string_view text, int64_t now_ms) {
  if (const std::optional<int64_t> unix_ms = parse_unix_time(text)) return unix_ms;
  const std::string lowered = with_separators(to_lower(text));
  const std::optional<int64_t> age_ms = parse_age(lowered);
  if (age_ms && has_ambiguous_unit(text)) return std::nullopt;
  const std::optional<int64_t> time_ms =
      age_ms ? now_ms - *age_ms : parse_date_time(lowered, now_ms);
  return time_ms && *time_ms >= 0 ? time_ms : std::nullopt;
}

std::optional<int64_t> parse_duration(std::string_view text) {
  if (has_ambiguous_unit(text)) return std::nullopt;
  return parse_age(to_lower(text) + " ago");
}

bool is_time(std::string_view text) { return parse_time(text, INT64_MAX / 2).has_value(); }

std::string format_time(int64_t time_ms) {
  return fmt::format("{:%FT%T}.{:03}Z",
                     fmt::gmtime(static_cast<std::time_t>(time_ms / kMsPerSecond)),
                     time_ms % kMsPerSecond);
}

}  // namespace quoris::tools::restore
