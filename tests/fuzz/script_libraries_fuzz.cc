// The native libraries of scripts on arbitrary bytes, under a small memory limit: cjson, cmsgpack,
// string patterns and struct. The first byte selects a script; the rest is its two arguments.
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "tests/script/script_world.h"

namespace {

// Each returns 'wrong' if a property does not hold. Errors are valid results.
constexpr auto kScripts = std::to_array<std::string_view>({
    // Whatever decodes survives a round trip, but for the digits that encoding drops.
    R"(local function same(a, b)
         if type(a) ~= type(b) then return false end
         if type(a) == 'number' then
           return a == b or (a ~= a and b ~= b) or math.abs(a - b) <= math.abs(a) * 1e-12
         end
         if type(a) ~= 'table' then return a == b end
         for key, value in pairs(a) do if not same(value, b[key]) then return false end end
         for key in pairs(b) do if a[key] == nil then return false end end
         return true
       end
       local json = cjson.new()
       json.encode_invalid_numbers(true)
       local value = json.decode(ARGV[1])
       local is_valid, again = pcall(json.decode, json.encode(value))
       return is_valid and same(value, again) or 'wrong')",
    // Strict decoding accepts no more than lenient decoding.
    R"(local json = cjson.new()
       json.decode_invalid_numbers(false)
       json.decode_max_depth(2^31 - 1)
       json.decode(ARGV[1])
       json.decode_invalid_numbers(true)
       return pcall(json.decode, ARGV[1]) or 'wrong')",
    "return cjson.decode(cjson.encode(ARGV[1])) == ARGV[1] or 'wrong'",
    "return {cjson.encode((cmsgpack.unpack(ARGV[1])))}",
    "return {cmsgpack.pack(cmsgpack.unpack(ARGV[1]))}",
    "return ARGV[1]:gsub(ARGV[2], '%0') == ARGV[1] or 'wrong'",
    "return {ARGV[1]:find(ARGV[2])}",
    "return {struct.unpack(ARGV[2], ARGV[1])}",
});

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 1) return 0;
  static quoris::script::ScriptWorld world;
  world.memory_max = 16UL << 20;
  world.host.interrupts = 0;
  world.host.ends_at = 100;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::string_view last_line = bytes.substr(bytes.rfind('\n') + 1);
  const std::string reply = world.run(kScripts[data[0] % kScripts.size()], {}, {bytes, last_line});
  // A script that was killed within pcall() sees a failure that is not the library's.
  const bool was_killed = world.host.interrupts >= world.host.ends_at;
  QUORIS_ASSERT(was_killed || reply != "$5\r\nwrong\r\n");
  return 0;
}
