// Expression: the argument of APPLY or FILTER, compiled for a stack machine.
//
// From weak to strong, the operators are: ||, &&, comparisons, + -, * / %, ^, and unary ! - +.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/aggregate/row_context.h"
#include "search/limits.h"

namespace quoris::search {

struct RowFunction;

struct Expression {
  enum class Code : uint8_t {
    constant,
    string,
    column,           // fails if the value is missing
    optional_column,  // the argument of exists()
    call,
    negate,
    logical_not,
    to_truth,
    // Both jump if the value on the stack decides the result, and otherwise drop it.
    logical_and,
    logical_or,
    add,
    subtract,
    multiply,
    divide,
    remainder,
    power,
    equal,
    not_equal,
    less,
    less_or_equal,
    greater,
    greater_or_equal,
  };

  struct Instruction {
    Code code = Code::constant;
    size_t operand = 0;  // a column, a number of arguments, or the target of a jump
    Cell constant{};
    std::string text{};  // a string, or a column's name
    const RowFunction* function = nullptr;
  };

  std::vector<Instruction> program{};
};

// What the expressions of one request refer to, and what they may still use.
struct ExpressionNames {
  std::function<Result<size_t>(std::string_view name)> column{};
  const std::map<std::string, std::string, std::less<>>* params = nullptr;
  size_t nodes_left = kQueryNodesMax;
  size_t bytes_left = kComputedStringBytesMax;
};

[[nodiscard]] Result<Expression> parse_expression(std::string_view text, ExpressionNames& names);

// The result may point into the expression, the row's bytes or the scratch memory.
// `stack` only saves allocations.
[[nodiscard]] Cell evaluate_expression(const Expression& expression, const CellRow& row,
                                       CellRow& stack, RowContext& context);

}  // namespace quoris::search
