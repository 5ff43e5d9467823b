// HyperLogLog in Redis's format: a string that estimates how many different elements it was shown,
// with a standard error of 0.81 %. A value that was copied from Redis counts on. Pure.
//
//   "HYLL", the form (0 dense, 1 sparse), three zeros
//   the last estimate, 8 bytes from the lowest on; bit 7 of the last one: it is out of date
//   dense: 16384 registers of 6 bits, from the lowest bit on
//   sparse: runs of equal registers
//     00llllll           l + 1 registers are 0
//     01llllll llllllll  the same, with 14 bits
//     1vvvvvll           l + 1 registers are v + 1
//
// An element's hash names a register and a value, which is the number of zeros that it ends with
// and one; a register keeps the largest. Source: Flajolet et al. 2007; the estimate from Ertl, New
// cardinality estimation algorithms for HyperLogLog sketches, 2017.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::command::hll {

inline constexpr size_t kRegisters = 16384;

using Registers = std::array<uint8_t, kRegisters>;

struct Register {
  uint32_t index = 0;
  uint8_t value = 0;
};

[[nodiscard]] Register register_of(std::string_view element);

// Of nothing yet, sparse.
[[nodiscard]] std::string empty_value();

// A string that may be one: its runs may still be wrong.
[[nodiscard]] bool is_value(std::string_view value);

// REQUIRES of all below: is_value().
[[nodiscard]] bool is_dense(std::string_view value);

// The estimate that the value remembers. False: it is out of date.
[[nodiscard]] bool remembered_estimate(std::string_view value, uint64_t& estimate);

// Raises each register to the one in the value. False: its runs don't fit.
[[nodiscard]] bool merge_into(Registers& registers, std::string_view value);

[[nodiscard]] uint64_t estimate(const Registers& registers);
// Ignores the estimate that the value remembers. Returns nothing if its runs don't fit.
[[nodiscard]] std::optional<uint64_t> estimate(std::string_view value);

// Returns a dense value with the header of `value` and these registers.
[[nodiscard]] std::string dense_value(std::string_view value, const Registers& registers);

// Bytes that change in a dense value.
struct Patch {
  size_t at = 0;
  std::string bytes;
};

// What raises a register. No bytes: it is as high already. REQUIRES: is_dense().
[[nodiscard]] Patch raise_dense(std::string_view value, const Register& change);
// What says that the value's estimate is out of date. No bytes: it says so.
[[nodiscard]] Patch forget_estimate(std::string_view value);

enum class Raised : uint8_t { no, yes, corrupt };

// Raises a register. A sparse value becomes dense if it would be longer than `sparse_max`, or can't
// say the value.
[[nodiscard]] Raised raise(std::string& value, const Register& change, uint64_t sparse_max);

// False: its runs don't fit.
[[nodiscard]] bool make_dense(std::string& value);

// The runs of a sparse value as PFDEBUG DECODE shows them.
[[nodiscard]] std::string runs_text(std::string_view value);

}  // namespace quoris::command::hll
