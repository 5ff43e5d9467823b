#include "search/aggregate/functions.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <chrono>
#include <cmath>
#include <cstring>
#include <ctime>
#include <limits>

#include "base/text.h"
#include "base/units.h"
#include "search/index/field_values.h"
#include "search/limits.h"
#include "search/text/analyzer.h"

namespace quoris::search {
namespace row_functions {
namespace {

using Cells = std::span<const Cell>;

double real(Cells in) {
  return in[0].to_number().value_or(std::numeric_limits<double>::quiet_NaN());
}

std::string_view require_string(const Cell& cell, RowContext& context) {
  if (cell.kind == Cell::Kind::string) return cell.bytes;
  context.fail(pipeline_errors::make(pipeline_errors::kNotAString));
  return "";
}

bool check_length(size_t bytes, RowContext& context) {
  if (bytes <= kComputedStringBytesMax) return true;
  context.fail(pipeline_errors::make(pipeline_errors::kStringTooLong));
  return false;
}

template <std::string (*kConvert)(std::string_view)>
Cell change_case(Cells in, RowContext& context) {
  if (in[0].kind != Cell::Kind::string) return Cell::null();
  if (!check_length(in[0].bytes.size(), context)) return {};
  const std::string text = kConvert(in[0].bytes);
  return check_length(text.size(), context) ? context.string(text) : Cell();
}

// A negative offset counts from the end, and a negative length leaves out bytes at the end.
Cell substring(Cells in, RowContext& context) {
  const std::string_view text = require_string(in[0], context);
  const auto position = [&context](const Cell& cell, size_t size) {
    const double number = std::trunc(require_number(cell, context));
    const auto end = static_cast<double>(size);
    return static_cast<size_t>(std::fmin(std::fmax(number < 0 ? end + number : number, 0.0), end));
  };
  const size_t offset = position(in[1], text.size());
  return Cell::of(text.substr(offset, position(in[2], text.size() - offset)));
}

// Counts overlapping occurrences, in linear time (Knuth, Morris and Pratt).
Cell count_occurrences(Cells in, RowContext& context) {
  const std::string_view text = require_string(in[0], context);
  const std::string_view part = require_string(in[1], context);
  if (part.empty()) return Cell::of(static_cast<double>(text.size() + 1));
  MemoryCharge charge(context.memory);
  if (!context.check_memory(charge.add(part.size() * sizeof(uint32_t)))) return {};
  std::vector<uint32_t> borders(part.size());
  const auto extend = [&](uint32_t matched, char byte) {
    while (matched > 0 && (matched == part.size() || part[matched] != byte)) {
      matched = borders[matched - 1];
    }
    return part[matched] == byte ? matched + 1 : 0;
  };
  for (size_t i = 1; i < part.size(); ++i) borders[i] = extend(borders[i - 1], part[i]);
  size_t count = 0;
  uint32_t length = 0;
  for (const char byte : text) {
    length = extend(length, byte);
    if (length == part.size()) ++count;
  }
  return Cell::of(static_cast<double>(count));
}

Cell starts_with(Cells in, RowContext& context) {
  return Cell::truth(require_string(in[0], context).starts_with(require_string(in[1], context)));
}

Cell string_length(Cells in, RowContext& context) {
  return Cell::of(static_cast<double>(require_string(in[0], context).size()));
}

Cell to_string(Cells in, RowContext& context) {
  Cell::Digits digits{};
  return in[0].kind == Cell::Kind::string ? in[0] : context.string(in[0].to_text(digits));
}

Cell format_string(Cells in, RowContext& context) {
  std::string text;
  Cell::Digits digits{};
  size_t next = 1;
  for (std::string_view rest = require_string(in[0], context); !rest.empty();) {
    std::string_view piece = rest.substr(0, rest[0] == '%' ? 2 : rest.find('%'));
    rest.remove_prefix(piece.size());
    if (piece == "%s") {
      if (next == in.size())
        return context.fail(pipeline_errors::make(pipeline_errors::kFormatArguments));
      piece = in[next].has_value() ? in[next].to_text(digits) : "(null)";
      ++next;
    } else if (piece == "%%") {
      piece = "%";
    } else if (piece[0] == '%') {
      return context.fail(pipeline_errors::make(pipeline_errors::kBadFormat, piece));
    }
    if (!check_length(text.size() + piece.size(), context)) return {};
    text += piece;
  }
  return context.string(text);
}

// split(text, separators = ",", trimmed = " "). Empty pieces are dropped.
Cell split_string(Cells in, RowContext& context) {
  const auto byte_set = [&](size_t at, std::string_view usual) {
    std::bitset<256> bytes;
    for (const char byte : at < in.size() ? require_string(in[at], context) : usual) {
      bytes.set(static_cast<uint8_t>(byte));
    }
    return [bytes](char byte) { return bytes[static_cast<uint8_t>(byte)]; };
  };
  const std::string_view text = require_string(in[0], context);
  const auto is_separator = byte_set(1, ",");
  const auto is_trimmed = byte_set(2, " ");
  if (!check_length(text.size(), context)) return {};
  return context.list([&](const auto& add) {
    for (std::string_view rest = text; !rest.empty();) {
      std::string_view piece(rest.begin(), std::find_if(rest.begin(), rest.end(), is_separator));
      rest.remove_prefix(std::min(piece.size() + 1, rest.size()));
      while (!piece.empty() && is_trimmed(piece.front())) piece.remove_prefix(1);
      while (!piece.empty() && is_trimmed(piece.back())) piece.remove_suffix(1);
      if (!piece.empty()) add(Cell::of(piece));
    }
  });
}

// Returns Unix seconds within the years 1 to 9999.
std::optional<double> seconds_of(Cells in) {
  const double seconds = std::floor(real(in));
  if (seconds >= -62'135'596'800.0 && seconds < 253'402'300'800.0) return seconds;
  return std::nullopt;
}

// gmtime_r() would read the machine's time zone files.
std::tm calendar_of(double seconds) {
  namespace chrono = std::chrono;
  const double days = std::floor(seconds / kSecondsPerDay);
  const auto in_day = static_cast<int>(seconds - days * kSecondsPerDay);
  const chrono::sys_days day{chrono::days(static_cast<int>(days))};
  const chrono::year_month_day date(day);
  std::tm calendar{};
  calendar.tm_sec = in_day % 60;
  calendar.tm_min = in_day / 60 % 60;
  calendar.tm_hour = in_day / 3600;
  calendar.tm_mday = static_cast<int>(static_cast<unsigned>(date.day()));
  calendar.tm_mon = static_cast<int>(static_cast<unsigned>(date.month())) - 1;
  calendar.tm_year = static_cast<int>(date.year()) - 1900;
  calendar.tm_wday = static_cast<int>(chrono::weekday(day).c_encoding());
  calendar.tm_yday = static_cast<int>((day - chrono::sys_days(date.year() / 1 / 1)).count());
  calendar.tm_zone = "GMT";
  return calendar;
}

template <int kSeconds>
Cell round_time(Cells in, RowContext& /*context*/) {
  const std::optional<double> seconds = seconds_of(in);
  return seconds ? Cell::of(std::floor(*seconds / kSeconds) * kSeconds) : Cell::null();
}

Cell round_to_month(Cells in, RowContext& context) {
  const Cell day = round_time<kSecondsPerDay>(in, context);
  if (!day.has_value()) return day;
  return Cell::of(day.number - (calendar_of(day.number).tm_mday - 1.0) * kSecondsPerDay);
}

template <int std::tm::*kPart, int kAdded = 0>
Cell calendar_part(Cells in, RowContext& /*context*/) {
  const std::optional<double> seconds = seconds_of(in);
  return seconds ? Cell::of(calendar_of(*seconds).*kPart + kAdded) : Cell::null();
}

// Returns null if the text would exceed 1 KiB.
Cell format_time(Cells in, RowContext& context) {
  constexpr size_t kStepsToFormat = 30;
  const std::string pattern(in.size() > 1 ? require_string(in[1], context) : "%FT%TZ");
  const std::optional<double> seconds = seconds_of(in);
  if (!seconds) return Cell::null();
  const std::tm calendar = calendar_of(*seconds);
  std::array<char, 1024> text{};
  const size_t size = std::strftime(text.data(), text.size(), pattern.c_str(), &calendar);
  context.steps += kStepsToFormat;
  return size == 0 ? Cell::null() : context.string({text.data(), size});
}

// Returns null if the text doesn't fit the format.
Cell parse_time(Cells in, RowContext& context) {
  namespace chrono = std::chrono;
  constexpr size_t kStepsToParse = 30;
  constexpr size_t kTimeBytesMax = 1024;
  const std::string text(require_string(in[0], context).substr(0, kTimeBytesMax));
  const std::string_view pattern = require_string(in[1], context);
  context.steps += kStepsToParse;
  std::tm calendar{};
  calendar.tm_mday = 1;
  if (pattern.size() > kTimeBytesMax ||
      strptime(text.c_str(), std::string(pattern).c_str(), &calendar) == nullptr ||
      calendar.tm_year > 9999 - 1900) {
    return Cell::null();
  }
  const chrono::sys_days month(chrono::year(calendar.tm_year + 1900) / (calendar.tm_mon + 1) / 1);
  const auto moment = month + chrono::days(calendar.tm_mday - 1) + chrono::hours(calendar.tm_hour) +
                      chrono::minutes(calendar.tm_min) +
                      chrono::seconds(calendar.tm_sec - calendar.tm_gmtoff);
  return Cell::of(static_cast<double>(moment.time_since_epoch().count()));
}

// Removes a place from the arguments: "longitude,latitude", or two numbers.
std::optional<command::geo::Place> take_place(Cells& in) {
  if (in.empty()) return std::nullopt;
  const Cell first = std::exchange(in, in.subspan(1))[0];
  const std::optional<double> longitude = first.to_number();
  if (!longitude) return parse_field_place(first.bytes);
  if (in.empty()) return std::nullopt;
  const double latitude = real(std::exchange(in, in.subspan(1)));
  const bool is_on_earth = std::abs(*longitude) <= 180 && std::abs(latitude) <= 90;
  if (!is_on_earth) return std::nullopt;
  return command::geo::Place{.longitude = *longitude, .latitude = latitude};
}

// Returns metres with two decimals, or NaN unless the arguments are two places.
Cell geo_distance(Cells in, RowContext& /*context*/) {
  const auto from = take_place(in);
  const auto to = take_place(in);
  if (!from || !to || !in.empty()) return Cell::of(std::numeric_limits<double>::quiet_NaN());
  return Cell::of(std::round(command::geo::distance(*from, *to) * 100) / 100);
}

constexpr auto kAll = std::to_array<RowFunction>({
    {"abs", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::abs(real(in))); }},
    {"ceil", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::ceil(real(in))); }},
    {"exp", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::exp(real(in))); }},
    {"floor", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::floor(real(in))); }},
    {"log", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::log(real(in))); }},
    {"log2", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::log2(real(in))); }},
    {"sqrt", 1, 1, [](Cells in, RowContext&) { return Cell::of(std::sqrt(real(in))); }},
    {"exists", 1, 1, [](Cells in, RowContext&) { return Cell::truth(in[0].has_value()); }},
    {"to_number", 1, 1,
     [](Cells in, RowContext& context) { return Cell::of(require_number(in[0], context)); }},
    {"to_str", 1, 1, &to_string},
    {"contains", 2, 2, &count_occurrences},
    {"format", 1, kQueryNodesMax, &format_string},
    {"lower", 1, 1, &change_case<&fold_case>},
    {"upper", 1, 1, &change_case<&upper_case>},
    {"split", 1, 3, &split_string},
    {"startswith", 2, 2, &starts_with},
    {"strlen", 1, 1, &string_length},
    {"substr", 3, 3, &substring},
    {"geodistance", 2, 4, &geo_distance},
    {"parsetime", 2, 2, &parse_time},
    {"timefmt", 1, 2, &format_time},
    {"minute", 1, 1, &round_time<60>},
    {"hour", 1, 1, &round_time<3600>},
    {"day", 1, 1, &round_time<kSecondsPerDay>},
    {"month", 1, 1, &round_to_month},
    {"dayofweek", 1, 1, &calendar_part<&std::tm::tm_wday>},
    {"dayofmonth", 1, 1, &calendar_part<&std::tm::tm_mday>},
    {"dayofyear", 1, 1, &calendar_part<&std::tm::tm_yday>},
    {"monthofyear", 1, 1, &calendar_part<&std::tm::tm_mon>},
    {"year", 1, 1, &calendar_part<&std::tm::tm_year, 1900>},
});

}  // namespace
}  // namespace row_functions

const RowFunction* find_row_function(std::string_view name) {
  for (const RowFunction& function : row_functions::kAll) {
    if (equals_ignoring_case(function.name, name)) return &function;
  }
  return nullptr;
}

double require_number(const Cell& cell, RowContext& context) {
  if (const std::optional<double> number = cell.to_number()) return *number;
  Cell::Digits digits{};
  context.fail(pipeline_errors::make(pipeline_errors::kNotANumber, cell.to_text(digits)));
  return 0;
}

}  // namespace quoris::search
