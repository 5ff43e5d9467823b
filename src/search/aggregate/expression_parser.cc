#include <algorithm>
#include <array>
#include <charconv>

#include "base/text.h"
#include "search/aggregate/expression.h"
#include "search/aggregate/functions.h"
#include "search/text/analyzer.h"

namespace quoris::search {
namespace {

// Precedence climbing. Each method that returns false has set the error.
class ExpressionParser {
 public:
  ExpressionParser(std::string_view text, ExpressionNames& names) : rest_(text), names_(names) {}

  Result<Expression> parse() {
    if (!binary(0, 0)) return error_;
    if (!rest_.empty()) return pipeline_errors::make(pipeline_errors::kSyntax, rest_);
    return Expression{.program = std::move(program_)};
  }

 private:
  using Code = Expression::Code;

  struct Operator {
    std::string_view text;
    int strength;
    Code code;
  };

  static constexpr auto kOperators = std::to_array<Operator>({
      {"||", 0, Code::logical_or},
      {"&&", 1, Code::logical_and},
      {"==", 2, Code::equal},
      {"!=", 2, Code::not_equal},
      {"<=", 2, Code::less_or_equal},
      {">=", 2, Code::greater_or_equal},
      {"<", 2, Code::less},
      {">", 2, Code::greater},
      {"+", 3, Code::add},
      {"-", 3, Code::subtract},
      {"*", 4, Code::multiply},
      {"/", 4, Code::divide},
      {"%", 4, Code::remainder},
      {"^", 5, Code::power},
  });

  bool binary(int strength_min, size_t depth) {
    if (!operand(depth)) return false;
    while (const Operator* found = take_operator(strength_min)) {
      const bool is_logical = found->code == Code::logical_and || found->code == Code::logical_or;
      const size_t jump = program_.size();
      if (is_logical && !emit({.code = found->code})) return false;
      const bool is_power = found->code == Code::power;  // which binds from the right
      if (!binary(found->strength + (is_power ? 0 : 1), depth + (is_power ? 1 : 0))) return false;
      if (is_logical) program_[jump].operand = program_.size();
      if (!emit({.code = is_logical ? Code::to_truth : found->code})) return false;
    }
    return true;
  }

  const Operator* take_operator(int strength_min) {
    skip_blanks();
    for (const Operator& one : kOperators) {
      if (one.strength >= strength_min && take(one.text)) return &one;
    }
    return nullptr;
  }

  bool operand(size_t depth) {
    if (depth > kDepthMax) return fail(pipeline_errors::kTooDeep);
    if (take("(")) return count_node() && binary(0, depth + 1) && expect(")");
    if (take("!")) return operand(depth + 1) && emit({.code = Code::logical_not});
    if (take("-")) return operand(depth + 1) && emit({.code = Code::negate});
    if (take("+")) return count_node() && operand(depth + 1);
    if (take("@")) return column();
    if (take("$")) return parameter();
    if (take("'")) return string('\'');
    if (take("\"")) return string('"');
    double number = 0;
    const char* const end = rest_.data() + rest_.size();
    const auto parsed = std::from_chars(rest_.data(), end, number);
    if (parsed.ec == std::errc() && (parsed.ptr == end || !is_word_byte(*parsed.ptr))) {
      rest_ = {parsed.ptr, end};
      return emit({.constant = Cell::of(number)});
    }
    const std::string_view start = rest_;
    const std::string name = take_name();
    if (equals_ignoring_case(name, "null")) return emit({.constant = Cell::null()});
    return take("(") ? call(name, depth + 1) : fail(pipeline_errors::kSyntax, start);
  }

  bool call(std::string_view name, size_t depth) {
    const RowFunction* function = find_row_function(name);
    if (function == nullptr) return fail(pipeline_errors::kUnknownFunction, name);
    size_t count = 0;
    for (; !take(")"); ++count) {
      if ((count > 0 && !expect(",")) || !binary(0, depth)) return false;
    }
    if (count < function->arguments_min || count > function->arguments_max) {
      return fail(pipeline_errors::kArgumentCount, name);
    }
    if (function->name == "exists" && program_.back().code == Code::column) {
      program_.back().code = Code::optional_column;
    }
    return emit({.code = Code::call, .operand = count, .function = function});
  }

  bool column() {
    std::string name = take_name();
    if (name.empty()) return fail(pipeline_errors::kSyntax, rest_);
    const Result<size_t> found = names_.column(name);
    if (found) return emit({.code = Code::column, .operand = *found, .text = std::move(name)});
    error_ = found.error();
    return false;
  }

  bool parameter() {
    const std::string name = take_name();
    if (names_.params == nullptr || !names_.params->contains(name)) {
      return fail(pipeline_errors::kNoParameter, name);
    }
    return emit({.code = Code::string, .text = names_.params->at(name)});
  }

  bool string(char quote) {
    std::string text = take_while([quote](char c) { return c != quote; });
    return expect({&quote, 1}) && emit({.code = Code::string, .text = std::move(text)});
  }

  std::string take_name() {
    return take_while([](char c) { return is_word_byte(c) || c == '.'; });
  }

  // A backslash escapes punctuation and blanks.
  template <class Accepts>
  std::string take_while(const Accepts& accepts) {
    std::string text;
    for (; !rest_.empty(); rest_.remove_prefix(1)) {
      if (rest_.size() > 1 && rest_[0] == '\\' && !is_word_byte(rest_[1])) {
        rest_.remove_prefix(1);
      } else if (!accepts(rest_[0])) {
        break;
      }
      text += rest_[0];
    }
    return text;
  }

  void skip_blanks() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
  }

  bool take(std::string_view token) {
    skip_blanks();
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  bool expect(std::string_view token) {
    return take(token) || fail(pipeline_errors::kSyntax, rest_);
  }

  bool count_node() {
    if (names_.nodes_left == 0) return fail(pipeline_errors::kTooLong);
    --names_.nodes_left;
    return true;
  }

  bool emit(Expression::Instruction instruction) {
    if (instruction.text.size() > names_.bytes_left) return fail(pipeline_errors::kStringTooLong);
    names_.bytes_left -= instruction.text.size();
    program_.push_back(std::move(instruction));
    return count_node();
  }

  bool fail(std::string_view text, std::string_view word = {}) {
    error_ = pipeline_errors::make(text, word);
    return false;
  }

  std::string_view rest_;
  ExpressionNames& names_;
  std::vector<Expression::Instruction> program_;
  Error error_;
};

}  // namespace

Result<Expression> parse_expression(std::string_view text, ExpressionNames& names) {
  if (text.size() > names.bytes_left) return pipeline_errors::make(pipeline_errors::kStringTooLong);
  return ExpressionParser(text, names).parse();
}

}  // namespace quoris::search
