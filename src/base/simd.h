// Loops over many bytes, written once with the compiler's vector types.
//
// The binary must run on any x86-64, so a loop is compiled a second time for AVX2, and the CPU
// decides which one runs. Pass vectors by reference: by value, their ABI depends on the target.
#pragma once

#include <cstdint>
#include <cstring>

namespace quoris::simd {

using Bytes [[gnu::vector_size(32)]] = uint8_t;
using Words [[gnu::vector_size(32)]] = uint64_t;

// Neither address needs to be aligned.
template <class Vector>
void load(Vector& vector, const void* from) {
  std::memcpy(&vector, from, sizeof vector);
}

template <class Vector>
void store(void* to, const Vector& vector) {
  std::memcpy(to, &vector, sizeof vector);
}

#if defined(__x86_64__)
template <class Loop>
[[gnu::target("avx2,popcnt"), gnu::flatten]] auto run_with_avx2(const Loop& loop) {
  return loop();
}
#endif

// Returns `loop()`. The functions that it calls must be defined in the same file.
template <class Loop>
auto run(const Loop& loop) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("avx2") != 0) return run_with_avx2(loop);
#endif
  return loop();
}

}  // namespace quoris::simd
