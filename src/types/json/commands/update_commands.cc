// The JSON commands that update numbers, booleans, strings and arrays.
#include <algorithm>
#include <cmath>

#include "types/json/commands/call.h"
#include "types/json/commands/handlers.h"
#include "types/json/text/printer.h"

namespace quoris::types::json {

namespace {

using command::DataContext;

// The result for each match, which is nothing if the value has the wrong kind.
template <class T>
using Answers = std::vector<std::optional<T>>;

struct Update {
  std::string_view event = {};
  // If this is not empty, it completes the error for a legacy path that has no answer.
  std::string_view or_not = {};
};

// Calls plan(draft, value, position) for each match, and commits the edits.
// REQUIRES: the call is open, and its key exists.
template <class T, class Plan>
std::optional<Answers<T>> update_matches(Call& call, const Update& update, const Plan& plan) {
  const auto matches = call.find(Wanted::positions);
  if (!matches) return std::nullopt;
  Draft draft(call.entry(), call.budget());
  Answers<T> answers(matches->all.size());
  edit_each(*matches, draft, call.budget(), [&](uint32_t number, Value value, Position position) {
    answers[number] = plan(draft, value, position);
  });
  const bool has_answer = std::ranges::any_of(answers, &std::optional<T>::has_value);
  if (!has_answer && call.path().is_legacy && !update.or_not.empty()) {
    draft.fail(errors::no_path(call.path().normalized(), update.or_not));
  }
  // An update that leaves its value as it was raises the event too, but popping nothing does not.
  const bool is_update = draft.has_edits() || (has_answer && std::is_same_v<T, size_t>);
  if ((is_update || draft.error()) && !call.commit(draft, update.event)) return std::nullopt;
  return answers;
}

// REQUIRES: there is an answer.
template <class T>
T last_answer(Answers<T>& answers) {
  const auto last =
      std::find_if(answers.rbegin(), answers.rend(), [](auto& one) { return one.has_value(); });
  return std::move(*last).value_or(T());
}

template <class T, class Write>
void reply_all(Call& call, const Answers<T>& answers, const Write& write) {
  call.reply().array(answers.size());
  for (const std::optional<T>& answer : answers) {
    call.context().step();
    answer ? write(*answer) : call.reply().null();
  }
}

// A legacy path replies with the answer of its last match.
template <class T, class Write>
void reply_answers(Call& call, std::optional<Answers<T>> answers, const Write& write) {
  if (!answers) return;
  call.path().is_legacy ? write(last_answer(*answers)) : reply_all(call, *answers, write);
}

// Runs an update of strings or arrays, whose `plan` returns the new size.
template <class Plan>
void update_sizes(Call& call, Kind kind, std::string_view event, const Plan& plan) {
  const Update update{.event = event,
                      .or_not = kind == Kind::array ? errors::kOrNotArray : errors::kOrNotString};
  const auto plan_one = [&](Draft& draft, Value value, Position position) -> std::optional<size_t> {
    if (value.kind() != kind) return std::nullopt;
    return plan(draft, value.size(), position);
  };
  reply_answers(call, update_matches<size_t>(call, update, plan_one),
                [&](size_t size) { call.reply().integer(static_cast<int64_t>(size)); });
}

enum class Arithmetic : uint8_t { add, multiply, power };

// Returns true on overflow, and then leaves the wrapped result. REQUIRES: a power's b >= 0.
bool overflows(Arithmetic operation, int64_t a, int64_t b, int64_t& result) {
  if (operation == Arithmetic::add) return __builtin_add_overflow(a, b, &result);
  if (operation == Arithmetic::multiply) return __builtin_mul_overflow(a, b, &result);
  bool has_overflowed = false;
  for (result = 1; b > 0; b /= 2) {
    if (b % 2 == 1 && __builtin_mul_overflow(result, a, &result)) has_overflowed = true;
    if (b > 1 && __builtin_mul_overflow(a, a, &a)) has_overflowed = true;
  }
  return has_overflowed;
}

// A server that forwards an overflowing command has wrapped the result, so `wraps` does the same.
Checked<Number> calculate(Arithmetic operation, const Number& a, const Number& b, bool wraps) {
  const auto* const left = std::get_if<int64_t>(&a);
  const auto* const right = std::get_if<int64_t>(&b);
  if (left != nullptr && right != nullptr && (operation != Arithmetic::power || *right >= 0)) {
    int64_t result = 0;
    if (overflows(operation, *left, *right, result) && !wraps)
      return std::string(errors::kOverflow);
    return Number(result);
  }
  const double x = as_double(a);
  const double y = as_double(b);
  const double result = operation == Arithmetic::add        ? x + y
                        : operation == Arithmetic::multiply ? x * y
                                                            : std::pow(x, y);
  if (!std::isfinite(result)) return std::string(errors::kNotFinite);
  return Number(result);
}

void reply_numbers_as_text(Call& call, Answers<Number>& answers) {
  Printer printer(call.context().breath());
  const auto print = [&](const Number& number) {
    char bytes[packed::kNumberMax];
    packed::put_number(bytes, number);
    printer.value(Value(bytes));
  };
  if (call.path().is_legacy) {
    print(last_answer(answers));
  } else {
    printer.open(Kind::array);
    for (const std::optional<Number>& answer : answers) {
      printer.element();
      answer ? print(*answer) : printer.value(Value());
    }
    printer.close(Kind::array);
  }
  call.reply().bulk(printer.text());
}

void update_numbers(DataContext& context, Arithmetic operation, std::string_view event) {
  Call call(context);
  Builder parsed;
  if (!call.open_for_update() || !call.parse_value(3, parsed)) return;
  const Value operand(parsed.value().data());
  if (!operand.is_number()) return call.reply().error(errors::kBadNumber);
  const auto plan = [&](Draft& draft, Value value, Position position) -> std::optional<Number> {
    if (!value.is_number()) return std::nullopt;
    const auto result =
        calculate(operation, value.number(), operand.number(), context.is_replayed());
    if (!result) {
      draft.fail(result.error());
      return std::nullopt;
    }
    char bytes[packed::kNumberMax];
    const std::string_view number(bytes, packed::put_number(bytes, *result));
    draft.add_growth(net_growth(number.size(), value.packed_size()));
    draft.replace(position, number);
    return *result;
  };
  // In RESP3 a legacy path replies as any other.
  auto answers = update_matches<Number>(
      call, {.event = event, .or_not = call.is_resp3() ? "" : errors::kOrNotNumber}, plan);
  if (!answers) return;
  if (!call.is_resp3()) return reply_numbers_as_text(call, *answers);
  reply_all(call, *answers, [&](const Number& number) { reply_number(call.reply(), number); });
}

// Inserts the arguments from `first` on into each array: at the index, or else at the end.
void insert_values(Call& call, size_t first, std::optional<int64_t> index, std::string_view event) {
  const size_t count = call.context().count() - first;
  std::string run;
  Builder value;
  for (size_t i = 0; i < count; ++i) {
    if (!call.parse_value(first + i, value)) return;
    if (run.append(value.value()).size() > kDocumentBytesMax) {
      return call.reply().error(errors::kTooLarge);
    }
  }
  if (!call.open_for_update()) return;
  update_sizes(call, Kind::array, event, [&](Draft& draft, size_t size, Position position) {
    const auto end = static_cast<int64_t>(size);
    const int64_t at = !index ? end : *index < 0 ? *index + end : *index;
    if (at < 0 || at > end) draft.fail(errors::kOutOfBounds);
    draft.splice(position, Kind::array, static_cast<size_t>(at), 0, run);
    return size + count;
  });
}

// Counts a negative index from the end, and moves the result into the array. REQUIRES: size > 0.
size_t clamp_index(int64_t index, size_t size) {
  const auto end = static_cast<int64_t>(size);
  return static_cast<size_t>(std::clamp<int64_t>(index < 0 ? index + end : index, 0, end - 1));
}

}  // namespace

void handle_numincrby(DataContext& context) {
  update_numbers(context, Arithmetic::add, "json.numincrby");
}

void handle_nummultby(DataContext& context) {
  update_numbers(context, Arithmetic::multiply, "json.nummultby");
}

void handle_numpowby(DataContext& context) {
  update_numbers(context, Arithmetic::power, "json.numpowby");
}

void handle_toggle(DataContext& context) {
  Call call(context);
  if (!call.open_for_update()) return;
  const auto plan = [](Draft& draft, Value value, Position position) -> std::optional<bool> {
    if (value.kind() != Kind::boolean) return std::nullopt;
    const auto tag = static_cast<char>(value.boolean() ? packed::kFalse : packed::kTrue);
    draft.replace(position, {&tag, 1});
    return !value.boolean();
  };
  const Update update{.event = "json.toggle", .or_not = errors::kOrNotBoolean};
  reply_answers(call, update_matches<bool>(call, update, plan), [&](bool value) {
    if (call.path().is_legacy) return call.reply().bulk(value ? "true" : "false");
    call.reply().integer(value ? 1 : 0);
  });
}

void handle_strappend(DataContext& context) {
  Call call(context);
  const bool has_path = context.count() > 3;
  Builder parsed;
  if (!call.open_for_update(has_path ? 2 : 3) || !call.parse_value(has_path ? 3 : 2, parsed))
    return;
  const Value suffix(parsed.value().data());
  update_sizes(call, Kind::string, "json.strappend",
               [&](Draft& draft, size_t size, Position position) {
                 if (suffix.kind() != Kind::string) {
                   constexpr size_t kShownMax = 128;
                   Printer printer(context.breath());
                   printer.value(suffix);
                   draft.fail(errors::wrong_value("string", printer.text().substr(0, kShownMax)));
                   return size;
                 }
                 draft.splice(position, Kind::string, size, 0, suffix.string());
                 return size + suffix.size();
               });
}

void handle_arrappend(DataContext& context) {
  Call call(context);
  insert_values(call, 3, std::nullopt, "json.arrappend");
}

void handle_arrinsert(DataContext& context) {
  Call call(context);
  if (const auto index = call.parse_integer(3)) insert_values(call, 4, index, "json.arrinsert");
}

void handle_arrpop(DataContext& context) {
  Call call(context);
  const std::optional<int64_t> parsed = call.parse_integer(3, -1);
  if (!parsed || !call.open_for_update()) return;
  const int64_t index = *parsed;
  Printer printer(context.breath(), {}, context.memory());
  // The place of an element's text in the printer, which is empty for an empty array.
  using Text = std::pair<size_t, size_t>;
  uint64_t framing_bytes = 0;
  const auto plan = [&](Draft& draft, Value value, Position position) -> std::optional<Text> {
    constexpr uint64_t kFramingBytesPerMatch = 16;
    framing_bytes += kFramingBytesPerMatch;
    if (value.kind() != Kind::array) return std::nullopt;
    const size_t size = value.size();
    if (size == 0) return Text();
    const size_t start = printer.text().size();
    const Item item = value.at(clamp_index(index, size)).value_or(Item());
    printer.value(item.value);
    if (printer.is_too_large()) draft.fail(printer.error());
    if (!make_room(context.memory(), {.replied = printer.text().size() + framing_bytes})) {
      draft.fail(kNoMemoryForCommand);
    }
    draft.splice(position, Kind::array, item.index, 1, {});
    return Text(start, printer.text().size() - start);
  };
  const Update update{.event = "json.arrpop", .or_not = errors::kOrNotArray};
  reply_answers(call, update_matches<Text>(call, update, plan), [&](const Text& text) {
    if (text.second == 0) return call.reply().null();
    call.reply().bulk(printer.text().substr(text.first, text.second));
  });
}

void handle_arrtrim(DataContext& context) {
  Call call(context);
  const std::optional<int64_t> first = call.parse_integer(3);
  const std::optional<int64_t> last = first ? call.parse_integer(4) : std::nullopt;
  if (!first || !last || !call.open_for_update()) return;
  const auto plan = [start = *first, stop = *last](Draft& draft, size_t size, Position position) {
    if (size == 0) return size;
    const size_t end = clamp_index(stop, size) + 1;
    const size_t begin =
        start >= static_cast<int64_t>(size) ? end : std::min(clamp_index(start, size), end);
    if (end < size) draft.splice(position, Kind::array, end, size - end, {});
    if (begin > 0) draft.splice(position, Kind::array, 0, begin, {});
    return end - begin;
  };
  update_sizes(call, Kind::array, "json.arrtrim", plan);
}

}  // namespace quoris::types::json
