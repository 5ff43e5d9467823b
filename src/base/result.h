// Result<T, E>: a value or the reason why there is none.
//
// It is a std::expected that converts from a bare error, and asserts on access to the wrong side.
// Errors are for what the world does (bad input, full disk, lost peer); what we did wrong is an
// assert (base/assert.h).
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <utility>

#include "base/assert.h"

namespace quoris {

// Kinds of operating errors. The text is for people, the code for branching.
enum class Errc : uint8_t {
  invalid_argument,
  out_of_range,
  not_found,
  already_exists,
  corrupt,
  io,
  limit_exceeded,
  no_space,
  unsupported,
};

struct Error {
  Errc code = Errc::invalid_argument;
  std::string message;
};

template <class T, class E = Error>
class [[nodiscard]] Result {
 public:
  // Implicit on purpose: `return value;` and `return Error{...};` are how results are made.
  // NOLINTNEXTLINE(google-explicit-constructor): see above
  Result(T value) : state_(std::in_place, std::move(value)) {}

  // NOLINTNEXTLINE(google-explicit-constructor): see above
  Result(E error) : state_(std::unexpect, std::move(error)) {}

  [[nodiscard]] bool has_value() const noexcept { return state_.has_value(); }

  explicit operator bool() const noexcept { return has_value(); }

  // REQUIRES: has_value().
  [[nodiscard]] T& value() & {
    QUORIS_ASSERT(has_value());
    return *state_;
  }

  [[nodiscard]] const T& value() const& {
    QUORIS_ASSERT(has_value());
    return *state_;
  }

  [[nodiscard]] T&& value() && {
    QUORIS_ASSERT(has_value());
    return std::move(*state_);
  }

  [[nodiscard]] T& operator*() & { return value(); }

  [[nodiscard]] const T& operator*() const& { return value(); }

  [[nodiscard]] T&& operator*() && { return std::move(*this).value(); }

  T* operator->() { return &value(); }

  const T* operator->() const { return &value(); }

  // REQUIRES: !has_value().
  [[nodiscard]] const E& error() const& {
    QUORIS_ASSERT(!has_value());
    return state_.error();
  }

 private:
  std::expected<T, E> state_;
};

// What an operation without a value returns: ok() or an error.
struct Done {};

using Status = Result<Done>;

inline Status ok() { return Done{}; }

}  // namespace quoris
