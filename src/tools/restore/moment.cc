#include "tools/restore/moment.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "base/units.h"

namespace quoris::tools::restore {

namespace {

constexpr std::string_view kDigits = "0123456789";

// More digits are milliseconds given by mistake.
constexpr size_t kUnixDigitsMax = 10;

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
int64_t take_fraction(std::string_view& text) {
  if (!has_form(text.substr(0, 2), ".0")) return 0;
  text.remove_prefix(1);
  return number_of(fmt::format("{:0<3.3}", take_digits(text)));
}

// "12:30" in minutes.
std::optional<int64_t> parse_minutes(std::string_view text) {
  if (!has_form(text, "00:00")) return std::nullopt;
  const int64_t hours = number_of(text.substr(0, 2));
  const int64_t minutes = number_of(text.substr(3));
  if (hours > 23 || minutes > 59) return std::nullopt;
  return 60 * hours + minutes;
}

std::optional<int64_t> parse_zone_minutes(std::string_view text) {
  if (text == "Z" || text == " UTC") return 0;
  if (!text.starts_with('+') && !text.starts_with('-')) return std::nullopt;
  const std::optional<int64_t> minutes = parse_minutes(text.substr(1));
  if (!minutes) return std::nullopt;
  return text.front() == '+' ? *minutes : -*minutes;
}

std::optional<int64_t> parse_date_time(std::string_view text) {
  const std::string_view head = text.substr(0, 19);
  if (!has_form(head, "0000-00-00T00:00:00") && !has_form(head, "0000-00-00 00:00:00")) {
    return std::nullopt;
  }
  text.remove_prefix(head.size());
  const std::chrono::year_month_day date{
      std::chrono::year(static_cast<int>(number_of(head.substr(0, 4)))),
      std::chrono::month(static_cast<unsigned>(number_of(head.substr(5, 2)))),
      std::chrono::day(static_cast<unsigned>(number_of(head.substr(8, 2))))};
  const std::optional<int64_t> minutes = parse_minutes(head.substr(11, 5));
  const int64_t seconds = number_of(head.substr(17));
  const int64_t fraction_ms = take_fraction(text);
  const std::optional<int64_t> zone = parse_zone_minutes(text);
  if (!date.ok() || !minutes || seconds > 59 || !zone) return std::nullopt;
  const int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  return (days * kSecondsPerDay + seconds) * kMsPerSecond + (*minutes - *zone) * kMsPerMinute +
         fraction_ms;
}

}  // namespace

std::optional<int64_t> parse_time(std::string_view text) {
  std::string_view rest = text;
  const std::string_view seconds = take_digits(rest);
  const int64_t fraction_ms = take_fraction(rest);
  if (rest.empty() && !seconds.empty() && seconds.size() <= kUnixDigitsMax) {
    return number_of(seconds) * kMsPerSecond + fraction_ms;
  }
  const std::optional<int64_t> time_ms = parse_date_time(text);
  return time_ms && *time_ms >= 0 ? time_ms : std::nullopt;
}

std::string format_time(int64_t time_ms) {
  return fmt::format("{:%FT%T}.{:03}Z",
                     fmt::gmtime(static_cast<std::time_t>(time_ms / kMsPerSecond)),
                     time_ms % kMsPerSecond);
}

}  // namespace quoris::tools::restore
