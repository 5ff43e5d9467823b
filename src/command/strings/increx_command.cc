// INCREX: an increment with bounds and an expiry.
//
// Source: the replies and keyspace events of redis-server 8.8.
#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>

#include "command/args.h"
#include "command/strings/counter_value.h"
#include "command/strings/string_commands.h"
#include "command/strings/string_errors.h"
#include "command/value_access.h"

namespace quoris::command {
namespace {

// The arithmetic of BYINT.
struct IntegerCounter {
  using Number = int64_t;

  static constexpr std::string_view kAppliedTooLarge = errors::kAppliedOverflow;

  static Parsed<Number> operand(std::string_view text, std::string_view name) {
    const auto number = parse_int64(text);
    if (!number) return errors::operand_not_integer(name);
    return *number;
  }

  static Parsed<Number> read(const store::Entry& entry) {
    const auto number = integer_of(entry);
    if (!number) return std::string(errors::kNotInteger);
    return *number;
  }

  // Both return false if the result is out of the type's range.
  static bool add(Number a, Number b, Number& sum) { return !__builtin_add_overflow(a, b, &sum); }

  static bool subtract(Number a, Number b, Number& difference) {
    return !__builtin_sub_overflow(a, b, &difference);
  }

  static void put(DataContext& context, Number value, int64_t expire_at_ms) {
    put_integer_counter(context, context.key(1), value, expire_at_ms);
  }

  static void reply(DataContext& context, Number value) { context.reply().integer(value); }
};

// The arithmetic of BYFLOAT.
struct DecimalCounter {
  using Number = long double;

  static constexpr std::string_view kAppliedTooLarge = errors::kAppliedInfinite;

  static Parsed<Number> operand(std::string_view text, std::string_view name) {
    const auto number = parse_long_double(text);
    if (!number) return errors::operand_not_float(name);
    return *number;
  }

  static Parsed<Number> read(const store::Entry& entry) {
    const auto number = long_double_of(entry);
    if (!number) return std::string(errors::kNotFloat);
    if (std::isinf(*number)) return std::string(errors::kInfiniteValue);
    return *number;
  }

  static bool add(Number a, Number b, Number& sum) {
    sum = a + b;
    return std::isfinite(sum);
  }

  static bool subtract(Number a, Number b, Number& difference) { return add(a, -b, difference); }

  static void put(DataContext& context, Number value, int64_t expire_at_ms) {
    put_decimal_counter(context, context.key(1), format_long_double(value), expire_at_ms);
  }

  static void reply(DataContext& context, Number value) { context.reply().long_number(value); }
};

struct IncrexOptions {
  std::optional<int64_t> by_integer;
  std::optional<long double> by_decimal;
  // The type of the bounds is known only after all options have been read.
  std::optional<std::string_view> lower;
  std::optional<std::string_view> upper;
  std::optional<ExpiryRequest> expiry;
  bool saturates = false;
  bool persists = false;
  bool keeps_existing_expiry = false;  // ENX
};

// Each option may be given once. Returns false if `word` is not a flag that is allowed here.
bool take_increx_flag(std::string_view word, IncrexOptions& options) {
  if (is(word, "SATURATE") && !options.saturates) {
    options.saturates = true;
  } else if (is(word, "ENX") && !options.keeps_existing_expiry && !options.persists) {
    options.keeps_existing_expiry = true;
  } else if (is(word, "PERSIST") && !options.keeps_existing_expiry && !options.persists &&
             !options.expiry) {
    options.persists = true;
  } else {
    return false;
  }
  return true;
}

// Reads an option that has a value. Returns the error, or an empty string.
std::string take_increx_option(std::string_view word, std::string_view value,
                               IncrexOptions& options) {
  const bool has_increment = options.by_integer || options.by_decimal;
  if (is(word, "BYINT") && !has_increment) {
    const auto number = IntegerCounter::operand(value, "Increment");
    if (!number) return number.error();
    options.by_integer = *number;
  } else if (is(word, "BYFLOAT") && !has_increment) {
    const auto number = DecimalCounter::operand(value, "Increment");
    if (!number) return number.error();
    if (std::isinf(*number)) return std::string(errors::kInfiniteIncrement);
    options.by_decimal = *number;
  } else if (is(word, "LBOUND") && !options.lower) {
    options.lower = value;
  } else if (is(word, "UBOUND") && !options.upper) {
    options.upper = value;
  } else if (auto expiry = expiry_word(word); expiry && !options.expiry && !options.persists) {
    expiry->text = value;
    options.expiry = expiry;
  } else {
    return std::string(errors::kSyntax);
  }
  return {};
}

Parsed<IncrexOptions> parse_increx(std::span<const std::string_view> words) {
  IncrexOptions options;
  for (size_t i = 0; i < words.size(); ++i) {
    if (take_increx_flag(words[i], options)) continue;
    if (i + 1 == words.size()) return std::string(errors::kSyntax);
    std::string error = take_increx_option(words[i], words[i + 1], options);
    if (!error.empty()) return error;
    ++i;
  }
  return options;
}

template <class Number>
struct CounterBounds {
  Number lower = std::numeric_limits<Number>::lowest();
  Number upper = std::numeric_limits<Number>::max();
};

template <class Counter, class Number = typename Counter::Number>
Parsed<CounterBounds<Number>> parse_counter_bounds(const IncrexOptions& options) {
  CounterBounds<Number> bounds;
  if (options.lower) {
    const auto lower = Counter::operand(*options.lower, "LBOUND");
    if (!lower) return lower.error();
    bounds.lower = *lower;
  }
  if (options.upper) {
    const auto upper = Counter::operand(*options.upper, "UBOUND");
    if (!upper) return upper.error();
    bounds.upper = *upper;
  }
  if (bounds.lower > bounds.upper) return std::string(errors::kBoundsCrossed);
  return bounds;
}

// Returns the requested expiry as an absolute time, or kNoExpiry if there is none.
Parsed<int64_t> requested_expiry(const DataContext& context, const IncrexOptions& options) {
  if (options.expiry) return expiry_argument(*options.expiry, context.now_ms(), "increx");
  if (options.keeps_existing_expiry) return std::string(errors::kEnxWithoutExpiry);
  return store::kNoExpiry;
}

template <class Counter>
void store_counter(DataContext& context, const store::Entry* entry, typename Counter::Number value,
                   const IncrexOptions& options, int64_t requested_ms) {
  const store::HashedKey key = context.key(1);
  const int64_t existing_ms = entry == nullptr ? store::kNoExpiry : entry->expire_at_ms();
  const bool had_expiry = existing_ms != store::kNoExpiry;
  if (options.persists && had_expiry) {
    Counter::put(context, value, store::kNoExpiry);
    context.notify(store::EventClass::generic, "persist", key.bytes);
  } else if (!options.expiry || (options.keeps_existing_expiry && had_expiry)) {
    Counter::put(context, value, existing_ms);
  } else if (!context.writer().is_over(requested_ms)) {
    Counter::put(context, value, requested_ms);
    context.notify(store::EventClass::generic, "expire", key.bytes);
  } else if (context.writer().remove(key)) {
    context.notify(store::EventClass::generic, "del", key.bytes);
  }
}

template <class Counter>
void increment_within_bounds(DataContext& context, const IncrexOptions& options,
                             typename Counter::Number increment) {
  using Number = typename Counter::Number;
  const auto bounds = parse_counter_bounds<Counter>(options);
  if (!bounds) return context.reply().error(bounds.error());
  const auto requested_ms = requested_expiry(context, options);
  if (!requested_ms) return context.reply().error(requested_ms.error());
  const store::Entry* entry = context.find_for_write(context.key(1));
  if (!check_type(context, entry, store::Type::string)) return;
  const Parsed<Number> old = entry == nullptr ? Parsed<Number>(Number{0}) : Counter::read(*entry);
  if (!old) return context.reply().error(old.error());

  Number sum = 0;
  const bool fits = Counter::add(*old, increment, sum);
  const Number limit = increment < 0 ? bounds->lower : bounds->upper;
  Number value = fits ? std::clamp(sum, bounds->lower, bounds->upper) : limit;
  Number applied = 0;
  if (options.saturates || (fits && value == sum)) {
    if (!Counter::subtract(value, *old, applied)) {
      return context.reply().error(Counter::kAppliedTooLarge);
    }
    store_counter<Counter>(context, entry, value, options, *requested_ms);
  } else {
    value = *old;
  }
  context.reply().array(2);
  Counter::reply(context, value);
  Counter::reply(context, applied);
}

}  // namespace

void handle_increx(DataContext& context) {
  const auto options = parse_increx(context.arguments().subspan(2));
  if (!options) return context.reply().error(options.error());
  if (options->by_decimal) {
    increment_within_bounds<DecimalCounter>(context, *options, *options->by_decimal);
  } else {
    increment_within_bounds<IntegerCounter>(context, *options, options->by_integer.value_or(1));
  }
}

}  // namespace quoris::command
