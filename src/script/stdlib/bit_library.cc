// The library `bit`: operations on numbers as 32 bits.
//
// Source: bitop.luajit.org, "Bit operations semantics".
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>

#include "script/sandbox.h"

namespace quoris::script {

namespace {

constexpr uint32_t kShiftMask = 31;

// The lower 32 bits of the nearest whole number.
uint32_t bits_at(lua_State* lua, int index) {
  constexpr lua_Number kTooLarge = 9007199254740992.0;
  const lua_Number number = std::nearbyint(luaL_checknumber(lua, index));
  if (!(std::fabs(number) < kTooLarge)) return 0;
  return static_cast<uint32_t>(static_cast<int64_t>(number));
}

int give(lua_State* lua, uint32_t bits) {
  lua_pushnumber(lua, static_cast<int32_t>(bits));
  return 1;
}

using Fold = uint32_t (*)(uint32_t, uint32_t);

template <Fold kFold>
int fold(lua_State* lua) {
  uint32_t bits = bits_at(lua, 1);
  for (int i = 2; i <= lua_gettop(lua); ++i) bits = kFold(bits, bits_at(lua, i));
  return give(lua, bits);
}

template <Fold kShift>
int shift(lua_State* lua) {
  const uint32_t bits = bits_at(lua, 1);
  return give(lua, kShift(bits, bits_at(lua, 2) & kShiftMask));
}

uint32_t bit_and(uint32_t a, uint32_t b) { return a & b; }

uint32_t bit_or(uint32_t a, uint32_t b) { return a | b; }

uint32_t bit_xor(uint32_t a, uint32_t b) { return a ^ b; }

uint32_t shift_left(uint32_t bits, uint32_t count) { return bits << count; }

uint32_t shift_right(uint32_t bits, uint32_t count) { return bits >> count; }

uint32_t shift_signed(uint32_t bits, uint32_t count) {
  return static_cast<uint32_t>(static_cast<int32_t>(bits) >> count);
}

uint32_t rotate_left(uint32_t bits, uint32_t count) {
  return std::rotl(bits, static_cast<int>(count));
}

uint32_t rotate_right(uint32_t bits, uint32_t count) {
  return std::rotr(bits, static_cast<int>(count));
}

int to_bits(lua_State* lua) { return give(lua, bits_at(lua, 1)); }

int invert(lua_State* lua) { return give(lua, ~bits_at(lua, 1)); }

int swap_bytes(lua_State* lua) { return give(lua, std::byteswap(bits_at(lua, 1))); }

// The second argument: how many digits; negative for capitals.
int to_hex(lua_State* lua) {
  constexpr int64_t kDigits = 8;
  uint32_t bits = bits_at(lua, 1);
  const int64_t wanted =
      lua_isnone(lua, 2) ? kDigits : int64_t{static_cast<int32_t>(bits_at(lua, 2))};
  const char* const digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  const auto count = static_cast<size_t>(std::min(kDigits, std::abs(wanted)));
  std::array<char, kDigits> text = {};
  for (size_t i = count; i-- > 0; bits >>= 4) text[i] = digits[bits & 15];
  lua_pushlstring(lua, text.data(), count);
  return 1;
}

struct BitFunction {
  const char* name;
  lua_CFunction function;
};

constexpr auto kBitFunctions = std::to_array<BitFunction>({
    {"tobit", to_bits},
    {"bnot", invert},
    {"band", fold<bit_and>},
    {"bor", fold<bit_or>},
    {"bxor", fold<bit_xor>},
    {"lshift", shift<shift_left>},
    {"rshift", shift<shift_right>},
    {"arshift", shift<shift_signed>},
    {"rol", shift<rotate_left>},
    {"ror", shift<rotate_right>},
    {"bswap", swap_bytes},
    {"tohex", to_hex},
});

}  // namespace

int open_bit(lua_State* lua) {
  lua_newtable(lua);
  for (const auto& [name, function] : kBitFunctions) {
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
  }
  return 1;
}

}  // namespace quoris::script
