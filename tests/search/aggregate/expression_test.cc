#include "search/aggregate/expression.h"

#include <catch2/catch.hpp>
#include <cmath>
#include <string>

namespace quoris::search {
namespace {

std::string shown_cell(const Cell& cell) {
  Cell::Digits digits{};
  std::string text(cell.has_value() ? cell.to_text(digits) : "null");
  Cell item;
  for (auto rest = cell.bytes; cell.kind == Cell::Kind::list && take_cell(rest, item);) {
    text += "<" + shown_cell(item) + ">";
  }
  return text;
}

// @n is 7, @s is the given string, and any other property is missing.
std::string value_of_expression(std::string_view text, std::string_view string = "Harbor") {
  ExpressionNames names{.column = [](std::string_view name) -> Result<size_t> {
    return std::min<size_t>(std::string_view("ns").find(name), 2);
  }};
  const Result<Expression> expression = parse_expression(text, names);
  if (!expression) return expression.error().message;
  RowContext context(nullptr);
  CellRow stack;
  const Cell value =
      evaluate_expression(*expression, {Cell::of(7), Cell::of(string), Cell()}, stack, context);
  return context.error ? context.error->message : shown_cell(value);
}

TEST_CASE("expression: operators and functions give their values", "[search]") {
  const std::pair<const char*, const char*> cases[] = {
      {"1 + 2*3 - 4-1", "2"},
      {"2^3^2 / (@n+1) % 10", "4"},
      {"-@n/3", "-2.33333333333"},
      {"2^62", "4611686018427387904"},
      {"2^63", "9.22337203685e+18"},
      {"1/0", "inf"},
      {"1%0", "nan"},
      {"1 || 0 && 0", "1"},
      {"@s && !''", "1"},
      {"exists(@gone) && @gone > 1", "0"},
      {"'10' < '9' && '10' > 9 && @s != 0 && null < -inf", "1"},
      {"@n >= 7 == (@n <= 6)", "0"},
      {"floor(-1.5) + ceil(1.5) * ABS(-2) + log2(8) + sqrt('16')", "9"},
      {"substr(@s, -4, -1)", "rbo"},
      {"substr(@s, 1e30, 0/0)", ""},
      {"contains('abababa', 'aba')", "3"},
      {"contains('aaab', 'aab') + startswith(@s, 'ha')", "1"},
      {"upper('été')", "ÉTÉ"},
      {"lower(@n)", "null"},
      {R"(format("%s\"%%%s", @s, @n))", "Harbor\"%7"},
      {"split(' a ,, b c,')", "<a><b c>"},
      {"split('_a;b|c_', ';|', '_')", "<a><b><c>"},
      {"timefmt(1709210096)", "2024-02-29T12:34:56Z"},
      {"timefmt(month(1709210096), '%a %j %T')", "Thu 032 00:00:00"},
      {"hour(-1)", "-3600"},
      {"year(1e300)", "null"},
      {"parsetime('2024-02-29T13:34:56+0100', '%FT%T%z')", "1709210096"},
      {"parsetime('1970-02', '%Y-%m')", "2678400"},
      {"parsetime(@s, '%F')", "null"},
      {"geodistance('0,1', '0,2')", "111226.3"},
      {"geodistance(0, 1, '0,2') - geodistance(0, '1', 0, 2)", "0"},
      {"geodistance(0, 1, 2)", "nan"},
  };
  for (const auto& [text, value] : cases) {
    CAPTURE(text);
    CHECK(value_of_expression(text) == value);
  }
}

TEST_CASE("expression: errors name their cause", "[search]") {
  for (const char* text : {"", "1 +", "(1", "1)", "'open", "@", "1 = 1", "abs(1,)", "word", "1x"}) {
    CHECK_THAT(value_of_expression(text), Catch::StartsWith("Syntax error"));
  }
  CHECK_THAT(value_of_expression("cos(1)"), Catch::Contains("'cos'"));
  CHECK_THAT(value_of_expression("substr(@s)"), Catch::Contains("'substr'"));
  CHECK_THAT(value_of_expression("@gone + 1"), Catch::EndsWith("for gone"));
  CHECK_THAT(value_of_expression("@s + 1"), Catch::Contains("'Harbor'"));
  CHECK(value_of_expression("format('%s')") == pipeline_errors::kFormatArguments);
}

TEST_CASE("expression: depth, length, strings and work are limited", "[search]") {
  const auto times = [](size_t count, std::string_view piece) {
    std::string text;
    for (size_t i = 0; i < count; ++i) text += piece;
    return text;
  };
  CHECK(value_of_expression(times(128, "(1+") + "1" + times(128, ")")) == "129");
  for (const char* piece : {"(", "!", "-", "1^", "abs("}) {
    CHECK(value_of_expression(times(129, piece) + "1") == pipeline_errors::kTooDeep);
  }
  CHECK(value_of_expression(times(5000, "1+") + "0") == "5000");
  CHECK(value_of_expression(times(33'000, "1+") + "0") == pipeline_errors::kTooLong);
  const std::string half(kComputedStringBytesMax / 2, 'x');
  CHECK(value_of_expression("strlen(format('%s%s', @s, @s))", half) == "16777216");
  CHECK(value_of_expression("format('%s%s.', @s, @s)", half) == pipeline_errors::kStringTooLong);
  CHECK(value_of_expression(times(99, "@s==@s&&") + "1", half) == pipeline_errors::kTooCostly);
}

TEST_CASE("cell: sort keys are ordered as the values, whatever follows them", "[search]") {
  const CellRow ascending{
      Cell::of(-HUGE_VAL), Cell::of(-2),    Cell::of(-0.0), Cell::of(1e-300),
      Cell::of(HUGE_VAL),  Cell::of(""),    Cell::of("a"),  Cell::of(std::string_view("a\0\0", 3)),
      Cell::of("a\1"),     Cell::of("\xFF")};
  const auto key = [](const Cell& cell, bool is_descending) {
    std::string bytes;
    append_sort_key(bytes, cell, is_descending);
    return bytes;
  };
  for (size_t i = 1; i < ascending.size(); ++i) {
    CHECK(key(ascending[i - 1], false) + "\xFF" < key(ascending[i], false));
    CHECK(key(ascending[i], true) + "\xFF" < key(ascending[i - 1], true));
    CHECK(key(ascending[i], false) < key(Cell(), false));
    CHECK(key(ascending[i], true) < key(Cell(), true));
  }
}

}  // namespace
}  // namespace quoris::search
