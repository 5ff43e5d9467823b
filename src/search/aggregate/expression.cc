#include "search/aggregate/expression.h"

#include <cmath>
#include <compare>

#include "search/aggregate/functions.h"
#include "search/work.h"

namespace quoris::search {
namespace {

// One evaluation can't pause.
constexpr size_t kEvaluationStepsMax = 80 * kStepsPerMs;

// A string is compared with a number as a number. Null is less than any value.
std::partial_ordering compare_cells(const Cell& a, const Cell& b) {
  if (!a.has_value() || !b.has_value()) return a.has_value() <=> b.has_value();
  if (a.kind == b.kind && a.kind != Cell::Kind::number) return a.bytes <=> b.bytes;
  const std::optional<double> left = a.to_number();
  const std::optional<double> right = b.to_number();
  return left && right ? *left <=> *right : std::partial_ordering::unordered;
}

bool satisfies_comparison(Expression::Code code, std::partial_ordering order) {
  using Code = Expression::Code;
  switch (code) {
    case Code::equal:
      return std::is_eq(order);
    case Code::not_equal:
      return std::is_neq(order);
    case Code::less:
      return std::is_lt(order);
    case Code::less_or_equal:
      return std::is_lteq(order);
    case Code::greater:
      return std::is_gt(order);
    default:
      return std::is_gteq(order);
  }
}

Cell apply_operator(Expression::Code code, const Cell& a, const Cell& b, RowContext& context) {
  using Code = Expression::Code;
  if (code >= Code::equal) return Cell::truth(satisfies_comparison(code, compare_cells(a, b)));
  const double left = require_number(a, context);
  const double right = require_number(b, context);
  switch (code) {
    case Code::add:
      return Cell::of(left + right);
    case Code::subtract:
      return Cell::of(left - right);
    case Code::multiply:
      return Cell::of(left * right);
    case Code::divide:
      return Cell::of(left / right);
    case Code::remainder:
      return Cell::of(std::fmod(left, right));
    default:
      return Cell::of(std::pow(left, right));
  }
}

// Removes the instruction's operands from the stack, and returns its result.
Cell run_instruction(const Expression::Instruction& instruction, const CellRow& row, CellRow& stack,
                     RowContext& context) {
  using Code = Expression::Code;
  const auto pop = [&stack] {
    const Cell top = stack.back();
    stack.pop_back();
    return top;
  };
  switch (instruction.code) {
    case Code::constant:
      return instruction.constant;
    case Code::string:
      return Cell::of(instruction.text);
    case Code::column:
      if (row[instruction.operand].kind != Cell::Kind::missing) return row[instruction.operand];
      return context.fail(pipeline_errors::make(pipeline_errors::kMissingValue, instruction.text));
    case Code::optional_column:
      return row[instruction.operand];
    case Code::call: {
      constexpr size_t kStepsPerCall = 10;
      context.steps += kStepsPerCall;
      const Cell result =
          instruction.function->call(std::span(stack).last(instruction.operand), context);
      stack.resize(stack.size() - instruction.operand);
      return result;
    }
    case Code::negate:
      return Cell::of(-require_number(pop(), context));
    case Code::logical_not:
      return Cell::truth(!pop().is_true());
    case Code::to_truth:
      return Cell::truth(pop().is_true());
    default: {
      const Cell right = pop();
      return apply_operator(instruction.code, pop(), right, context);
    }
  }
}

}  // namespace

Cell evaluate_expression(const Expression& expression, const CellRow& row, CellRow& stack,
                         RowContext& context) {
  const size_t steps_max = context.steps + kEvaluationStepsMax;
  stack.clear();
  for (size_t at = 0; at < expression.program.size();) {
    if (context.steps > steps_max) {
      return context.fail(pipeline_errors::make(pipeline_errors::kTooCostly));
    }
    const Expression::Instruction& instruction = expression.program[at++];
    const bool is_or = instruction.code == Expression::Code::logical_or;
    if (!is_or && instruction.code != Expression::Code::logical_and) {
      stack.push_back(run_instruction(instruction, row, stack, context));
      if (context.error) return {};
      context.touch(stack.back().bytes.size());  // for the instruction that will read it
    } else if (stack.back().is_true() == is_or) {
      at = instruction.operand;
    } else {
      stack.pop_back();
    }
  }
  return stack.back();
}

}  // namespace quoris::search
