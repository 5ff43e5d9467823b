#include "tools/restore/moment.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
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

// Returns the front of `text` if it has that form, or else "".
std::string_view take_form(std::string_view& text, std::string_view form) {
  const std::string_view front = text.substr(0, form.size());
  if (!has_form(front, form)) return {};
  text.remove_prefix(front.size());
  return front;
}

bool skip_form(std::string_view& text, std::string_view form) {
  return !take_form(text, form).empty();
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

// Reads the parts of a date and time in any order, each at most once.
class DateTimeParser {
 public:
  explicit DateTimeParser(std::string_view text) : text_(text) {}

  std::optional<int64_t> parse(int64_t now_ms) {
    while (skip_separators(text_)) {
      if (!take_part()) return std::nullopt;
    }
    if (!time_of_day_ms_ || (!offset_ms_ && !is_utc_)) return std::nullopt;
    const std::optional<int64_t> days = days_since_1970(now_ms + offset_ms_.value_or(0));
    if (!days) return std::nullopt;
    return *days * kDayMs + *time_of_day_ms_ - offset_ms_.value_or(0);
  }

 private:
  using Field = std::optional<int64_t>;

  static constexpr int64_t kDayMs = kSecondsPerDay * kMsPerSecond;
  static constexpr auto kMonths = std::to_array<std::string_view>(
      {"january", "february", "march", "april", "may", "june", "july", "august", "september",
       "october", "november", "december"});
  static constexpr auto kWeekdays = std::to_array<std::string_view>(
      {"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"});

  static bool set_once(Field& field, int64_t value) { return !std::exchange(field, value); }

  static Field index_of(std::string_view word, std::span<const std::string_view> names) {
    const auto found = std::ranges::find_if(names, [word](std::string_view name) {
      return word.size() >= 3 && name.starts_with(word);
    });
    return found == names.end() ? std::nullopt : Field(found - names.begin());
  }

  bool take_part() {
    if (skip_form(text_, "+")) return take_offset(1);
    if (skip_form(text_, "-")) return take_offset(-1);
    const std::string_view digits = take_digits(text_);
    if (digits.empty()) return take_word(take_letters(text_));
    if (digits.size() == 4) return set_once(year_, number_of(digits)) && take_month_and_day();
    if (digits.size() > 2) return false;
    return text_.starts_with(':') ? take_clock(number_of(digits))
                                  : set_once(day_, number_of(digits));
  }

  bool take_month_and_day() {
    const std::string_view date = take_form(text_, text_.starts_with('/') ? "/00/00" : "-00-00");
    if (date.empty()) return text_.empty() || text_.starts_with(' ') || text_.starts_with(',');
    skip_form(text_, "t");
    return set_once(month_, number_of(date.substr(1, 2))) &&
           set_once(day_, number_of(date.substr(4)));
  }

  // Reads ":30". Leaves anything else, which then fails as an unknown part.
  Field take_sixtieths() {
    if (!has_form(text_.substr(0, 3), ":00") || text_[1] > '5' ||
        has_form(text_.substr(0, 4), ":000"))
      return std::nullopt;
    return number_of(take_form(text_, ":00").substr(1));
  }

  bool take_clock(int64_t hours) {
    const Field minutes = take_sixtieths();
    const Field seconds = take_sixtieths();
    const int64_t rest_ms = seconds ? *seconds * kMsPerSecond + take_fraction(text_, true) : 0;
    skip_separators(text_);
    if (const bool is_pm = skip_form(text_, "pm"); is_pm || skip_form(text_, "am")) {
      if (hours < 1 || hours > 12) return false;
      hours = hours % 12 + (is_pm ? 12 : 0);
    }
    return minutes && hours < 24 &&
           set_once(time_of_day_ms_, (60 * hours + *minutes) * kMsPerMinute + rest_ms);
  }

  // "1", "01", "0100" or "01:00".
  bool take_offset(int64_t sign) {
    const std::string_view digits = take_digits(text_);
    if (!time_of_day_ms_ || digits.empty() || digits.size() == 3 || digits.size() > 4) return false;
    const int64_t hours = number_of(digits.substr(0, 2));
    const int64_t minutes =
        digits.size() == 4 ? number_of(digits.substr(2)) : take_sixtieths().value_or(0);
    return hours < 24 && minutes < 60 &&
           set_once(offset_ms_, sign * (60 * hours + minutes) * kMsPerMinute);
  }

  bool take_word(std::string_view word) {
    if (word == "z" || word == "utc" || word == "gmt") {
      return offset_ms_.value_or(0) == 0 && !std::exchange(is_utc_, true);
    }
    if (word == "today" || word == "yesterday") return set_once(days_ago_, word == "today" ? 0 : 1);
    if (const Field month = index_of(word, kMonths)) return set_once(month_, *month + 1);
    if (const Field weekday = index_of(word, kWeekdays)) return set_once(weekday_, *weekday);
    // A zone's abbreviation is ambiguous (CST, IST), so it may only follow its offset.
    const bool is_zone_name =
        offset_ms_ && year_ && text_.empty() && word.size() >= 3 && word.size() <= 4;
    return word == "at" || is_zone_name;
  }

  [[nodiscard]] Field days_since_1970(int64_t local_now_ms) const {
    if (!year_ && !month_ && !day_ && !weekday_)
      return local_now_ms / kDayMs - days_ago_.value_or(0);
    if (!year_ || !month_ || !day_ || days_ago_) return std::nullopt;
    const std::chrono::year_month_day date{std::chrono::year(static_cast<int>(*year_)),
                                           std::chrono::month(static_cast<unsigned>(*month_)),
                                           std::chrono::day(static_cast<unsigned>(*day_))};
    if (!date.ok()) return std::nullopt;
    const std::chrono::sys_days days(date);
    if (weekday_ && *weekday_ != std::chrono::weekday(days).c_encoding()) return std::nullopt;
    return days.time_since_epoch().count();
  }

  std::string_view text_;
  Field year_;
  Field month_;
  Field day_;
  Field weekday_;
  Field days_ago_;
  Field time_of_day_ms_;
  Field offset_ms_;
  bool is_utc_ = false;
};

}  // namespace

std::optional<int64_t> parse_time(std::string_view text, int64_t now_ms) {
  if (const std::optional<int64_t> unix_ms = parse_unix_time(text)) return unix_ms;
  const std::string lowered = with_separators(to_lower(text));
  const std::optional<int64_t> age_ms = parse_age(lowered);
  if (age_ms && has_ambiguous_unit(text)) return std::nullopt;
  const std::optional<int64_t> time_ms =
      age_ms ? now_ms - *age_ms : DateTimeParser(lowered).parse(now_ms);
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
