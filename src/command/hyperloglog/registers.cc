#include "command/hyperloglog/registers.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "base/murmur_hash.h"
#include "base/simd.h"

namespace quoris::command::hll {

namespace {

constexpr unsigned kIndexBits = 14;
constexpr unsigned kHashBits = 64 - kIndexBits;
constexpr unsigned kRegisterBits = 6;
constexpr uint8_t kRegisterMax = 63;
constexpr std::string_view kMagic = "HYLL";
constexpr size_t kFormAt = 4;
constexpr size_t kEstimateAt = 8;
constexpr size_t kHeader = 16;
constexpr size_t kDenseSize = kHeader + kRegisters * kRegisterBits / 8;
constexpr char kDense = 0;
constexpr char kSparse = 1;
constexpr uint8_t kOutOfDate = 0x80;

// Runs.
constexpr uint8_t kLongZeros = 0x40;
constexpr uint8_t kValues = 0x80;
constexpr uint32_t kShortZerosMax = 64;
constexpr uint32_t kValuesMax = 4;
constexpr uint8_t kRunValueMax = 32;

uint8_t byte_at(std::string_view bytes, size_t index) { return static_cast<uint8_t>(bytes[index]); }

uint64_t hash_of(std::string_view bytes) { return murmur_hash_64a(bytes, 0xadc83b19); }

void put_patch(std::string& value, const Patch& patch) {
  value.replace(patch.at, patch.bytes.size(), patch.bytes);
}

Raised raise_in_dense(std::string& value, const Register& change) {
  const Patch patch = raise_dense(value, change);
  if (patch.bytes.empty()) return Raised::no;
  put_patch(value, patch);
  put_patch(value, forget_estimate(value));
  return Raised::yes;
}

// --- dense --------------------------------------------------------------------------------------

static_assert(std::endian::native == std::endian::little, "registers are shifted within words");

// A vector holds 32 registers, one in each byte. Packed, they take 24 bytes.
constexpr size_t kVectorRegisters = sizeof(simd::Bytes);
constexpr size_t kPackedVectorBytes = kVectorRegisters * kRegisterBits / 8;
// Each half of a vector covers 12 packed bytes, if it starts so many bytes before them. Shuffles
// within a half are the cheap ones.
constexpr size_t kVectorMargin = 4;

// Register 0 of each group of four in a word.
constexpr uint64_t kFirstOfGroups = 0x0000003F0000003F;

// Reads kVectorMargin bytes before and behind the packed registers.
void merge_vector(uint8_t* registers, const char* packed) {
  simd::Bytes bytes{};
  simd::load(bytes, packed - kVectorMargin);
  const auto groups = reinterpret_cast<simd::Words>(
      __builtin_shufflevector(bytes, bytes, 4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12, 12, 13, 14, 15, 15,
                              16, 17, 18, 18, 19, 20, 21, 21, 22, 23, 24, 24, 25, 26, 27, 27));
  const auto wanted = reinterpret_cast<simd::Bytes>(
      (groups & kFirstOfGroups) | (groups << 2 & kFirstOfGroups << 8) |
      (groups << 4 & kFirstOfGroups << 16) | (groups << 6 & kFirstOfGroups << 24));
  simd::Bytes present{};
  simd::load(present, registers);
  present = present > wanted ? present : wanted;
  simd::store(registers, present);
}

void merge_dense(Registers& registers, std::string_view value) {
  constexpr size_t kLast = kRegisters / kVectorRegisters - 1;
  uint8_t* const to = registers.data();
  const char* const from = value.data() + kHeader;
  for (size_t i = 0; i < kLast; ++i) {
    merge_vector(to + i * kVectorRegisters, from + i * kPackedVectorBytes);
  }
  // The value ends without a margin.
  std::array<char, sizeof(simd::Bytes)> last{};
  std::memcpy(last.data() + kVectorMargin, from + kLast * kPackedVectorBytes, kPackedVectorBytes);
  merge_vector(to + kLast * kVectorRegisters, last.data() + kVectorMargin);
}

// Writes kVectorMargin bytes more than the packed registers take.
void pack_dense(char* to, const Registers& registers) {
  constexpr size_t kHalf = sizeof(simd::Bytes) / 2;
  for (size_t index = 0; index < kRegisters; index += kVectorRegisters) {
    simd::Words words{};
    simd::load(words, &registers[index]);
    const auto groups = reinterpret_cast<simd::Bytes>(
        (words & kFirstOfGroups) | (words >> 2 & kFirstOfGroups << 6) |
        (words >> 4 & kFirstOfGroups << 12) | (words >> 6 & kFirstOfGroups << 18));
    const simd::Bytes packed =
        __builtin_shufflevector(groups, groups, 0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, 3, 3, 3, 3,
                                16, 17, 18, 20, 21, 22, 24, 25, 26, 28, 29, 30, 19, 19, 19, 19);
    std::memcpy(to, &packed, kHalf);
    std::memcpy(to + kPackedVectorBytes / 2, reinterpret_cast<const char*>(&packed) + kHalf, kHalf);
    to += kPackedVectorBytes;
  }
}

// --- sparse -------------------------------------------------------------------------------------

struct Run {
  uint8_t value = 0;
  uint32_t length = 0;
  size_t bytes = 1;
};

// `length` 0: a run that is cut off.
Run run_at(std::string_view value, size_t at) {
  const uint8_t first = byte_at(value, at);
  if ((first & kValues) != 0) {
    return {.value = static_cast<uint8_t>((first >> 2 & 0x1F) + 1), .length = (first & 3U) + 1};
  }
  if ((first & kLongZeros) == 0) return {.length = first + 1U};
  if (at + 1 == value.size()) return {};
  return {.length = ((first & 0x3FU) << 8 | byte_at(value, at + 1)) + 1, .bytes = 2};
}

struct alignas(4) ShortRun {
  uint8_t value = 0;
  uint8_t length = 0;
  uint8_t repeats = 0;  // the registers after the first, unless the value is 0
};

// The runs of one byte, by that byte.
constexpr std::array<ShortRun, 256> kShortRuns = [] {
  std::array<ShortRun, 256> runs{};
  for (unsigned byte = 0; byte < kLongZeros; ++byte) {
    runs[byte].length = static_cast<uint8_t>(byte + 1);
  }
  for (unsigned byte = kValues; byte < runs.size(); ++byte) {
    runs[byte] = {.value = static_cast<uint8_t>((byte >> 2 & 0x1F) + 1),
                  .length = static_cast<uint8_t>((byte & 3) + 1),
                  .repeats = static_cast<uint8_t>(byte & 3)};
  }
  return runs;
}();

// Calls `visit(first register, run)` for each run. Returns false if the runs don't fit.
template <class Visit>
bool for_each_run(std::string_view value, const Visit& visit) {
  size_t index = 0;
  for (size_t at = kHeader; at < value.size();) {
    const Run run = run_at(value, at);
    if (run.length == 0 || index + run.length > kRegisters) return false;
    visit(index, run);
    index += run.length;
    at += run.bytes;
  }
  return index == kRegisters;
}

// Returns false if the runs don't fit. Runs of zeros and of values alternate at random, so one
// path without a branch handles both.
bool merge_sparse(Registers& registers, std::string_view value) {
  size_t index = 0;
  for (size_t at = kHeader; at < value.size(); ++at) {
    const uint8_t first = byte_at(value, at);
    if ((first & (kValues | kLongZeros)) == kLongZeros) {
      if (++at == value.size()) return false;
      index += ((first & 0x3FU) << 8 | byte_at(value, at)) + 1;
      continue;
    }
    const ShortRun run = kShortRuns[first];
    if (index + run.length > kRegisters) return false;
    registers[index] = std::max(registers[index], run.value);
    for (size_t i = index + run.repeats; i > index; --i) {
      registers[i] = std::max(registers[i], run.value);
    }
    index += run.length;
  }
  return index == kRegisters;
}

void append_run(std::string& runs, uint8_t value, uint32_t length) {
  if (length == 0) return;
  const uint32_t coded = length - 1;
  if (value > 0) {
    runs += static_cast<char>(kValues | (value - 1U) << 2 | coded);
  } else if (length <= kShortZerosMax) {
    runs += static_cast<char>(coded);
  } else {
    runs += static_cast<char>(kLongZeros | coded >> 8);
    runs += static_cast<char>(coded & 0xFF);
  }
}

// Joins equal neighbours among the five runs from `at` on: the value stays as short as Redis's.
void join_runs(std::string& value, size_t at) {
  for (int left = 5; left > 0 && at < value.size(); --left) {
    const Run run = run_at(value, at);
    const size_t next_at = at + run.bytes;
    if (run.value > 0 && next_at < value.size()) {
      const Run next = run_at(value, next_at);
      if (next.value == run.value && run.length + next.length <= kValuesMax) {
        std::string joined;
        append_run(joined, run.value, run.length + next.length);
        value.replace(at, 2, joined);
        continue;
      }
    }
    at = next_at;
  }
}

// Returns the registers that the eight runs at `at` cover, or 0 if they must be read singly.
uint32_t length_of_eight_runs(std::string_view value, size_t at) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  constexpr uint64_t kEachPair = 0x0001000100010001;
  // A shorter value has too many long runs of zeros for this to pay.
  constexpr size_t kValueBytesMin = 768;
  uint64_t word = 0;
  if (value.size() < kValueBytesMin || at + sizeof word > value.size()) return 0;
  std::memcpy(&word, value.data() + at, sizeof word);
  const uint64_t has_value = word >> 7 & kEachByte;
  if ((word >> 6 & kEachByte & ~has_value) != 0) return 0;
  const uint64_t lengths = (word & kEachByte * 0x3F & ~(has_value * 0x3C)) + kEachByte;
  const uint64_t pairs = (lengths + (lengths >> 8)) & kEachPair * 0xFF;
  return static_cast<uint32_t>(pairs * kEachPair >> 48);
}

Raised raise_sparse(std::string& value, const Register& change, uint64_t sparse_max) {
  size_t at = kHeader;
  size_t before_at = kHeader;
  uint32_t first = 0;
  Run run;
  for (; at < value.size(); at += run.bytes, first += run.length) {
    run = {.length = length_of_eight_runs(value, at), .bytes = 8};
    if (run.length > 0 && first + run.length <= change.index) {
      before_at = at + run.bytes - 1;
      continue;
    }
    run = run_at(value, at);
    if (run.length == 0) return Raised::corrupt;
    if (change.index < first + run.length) break;
    before_at = at;
  }
  if (at >= value.size()) return Raised::corrupt;
  if (run.value >= change.value) return Raised::no;
  std::string runs;
  append_run(runs, run.value, change.index - first);
  append_run(runs, change.value, 1);
  append_run(runs, run.value, first + run.length - 1 - change.index);
  if (runs.size() > run.bytes && value.size() + runs.size() - run.bytes > sparse_max) {
    return make_dense(value) ? raise_in_dense(value, change) : Raised::corrupt;
  }
  value.replace(at, run.bytes, runs);
  join_runs(value, before_at);
  put_patch(value, forget_estimate(value));
  return Raised::yes;
}

// --- the estimate -------------------------------------------------------------------------------

double sigma(double x) {
  if (x == 1.0) return INFINITY;
  double z = x;
  double y = 1;
  double before = 0;
  do {
    x *= x;
    before = z;
    z += x * y;
    y += y;
  } while (z != before);
  return z;
}

double tau(double x) {
  if (x == 0.0 || x == 1.0) return 0.0;
  double z = 1 - x;
  double y = 1.0;
  double before = 0;
  do {
    x = std::sqrt(x);
    before = z;
    y *= 0.5;
    z -= (1 - x) * (1 - x) * y;
  } while (z != before);
  return z / 3;
}

// The number of registers with each value.
using RegisterCounts = std::array<uint32_t, kRegisterMax + 1>;

// Counts each value that occurs with vector comparisons, in slices. The values of a slice lie close
// together, so that takes a few passes, and is much faster than one increment per register.
RegisterCounts count_registers(const Registers& registers) {
  constexpr size_t kSlice = 128 * kVectorRegisters;  // no byte of a vector counts beyond 255
  constexpr uint64_t kLowBytes = 0x00FF00FF00FF00FF;
  RegisterCounts times{};
  for (size_t from = 0; from < kRegisters; from += kSlice) {
    simd::Bytes lows{};
    simd::load(lows, &registers[from]);
    simd::Bytes highs = lows;
    for (size_t i = from; i < from + kSlice; i += kVectorRegisters) {
      simd::Bytes some{};
      simd::load(some, &registers[i]);
      lows = some < lows ? some : lows;
      highs = some > highs ? some : highs;
    }
    uint8_t low = kRegisterMax;
    uint8_t high = 0;
    for (size_t i = 0; i < kVectorRegisters; ++i) {
      low = std::min<uint8_t>(low, lows[i]);
      high = std::max<uint8_t>(high, highs[i]);
    }
    auto left = static_cast<uint32_t>(kSlice);
    for (uint8_t value = high; value > low; --value) {
      simd::Bytes counts{};
#pragma GCC unroll 8
      for (size_t i = from; i < from + kSlice; i += kVectorRegisters) {
        simd::Bytes some{};
        simd::load(some, &registers[i]);
        counts -= reinterpret_cast<simd::Bytes>(some == value);
      }
      const auto words = reinterpret_cast<simd::Words>(counts);
      const simd::Words pairs = (words & kLowBytes) + (words >> 8 & kLowBytes);
      const auto count = static_cast<uint32_t>(
          (pairs[0] + pairs[1] + pairs[2] + pairs[3]) * 0x0001000100010001 >> 48);
      times[value] += count;
      left -= count;
    }
    times[low] += left;
  }
  return times;
}

uint64_t estimate_of_counts(const RegisterCounts& times) {
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  constexpr auto kCount = static_cast<double>(kRegisters);
  double z = kCount * tau((kCount - times[kHashBits + 1]) / kCount);
  for (size_t value = kHashBits; value > 0; --value) z = (z + times[value]) * 0.5;
  z += kCount * sigma(times[0] / kCount);
  return static_cast<uint64_t>(std::llround(kAlpha * kCount * kCount / z));
}

}  // namespace

Register register_of(std::string_view element) {
  const uint64_t hash = hash_of(element);
  const uint64_t rest = hash >> kIndexBits | uint64_t{1} << kHashBits;
  return {.index = static_cast<uint32_t>(hash & (kRegisters - 1)),
          .value = static_cast<uint8_t>(std::countr_zero(rest) + 1)};
}

std::string empty_value() {
  std::string value(kMagic);
  value += kSparse;
  value.resize(kHeader);
  append_run(value, 0, kRegisters);
  put_patch(value, forget_estimate(value));
  return value;
}

bool is_value(std::string_view value) {
  if (value.size() < kHeader || !value.starts_with(kMagic)) return false;
  const char form = value[kFormAt];
  return form == kSparse || (form == kDense && value.size() == kDenseSize);
}

bool is_dense(std::string_view value) { return value[kFormAt] == kDense; }

bool remembered_estimate(std::string_view value, uint64_t& estimate) {
  if ((byte_at(value, kHeader - 1) & kOutOfDate) != 0) return false;
  estimate = 0;
  for (size_t i = 8; i > 0; --i) estimate = estimate << 8 | byte_at(value, kEstimateAt + i - 1);
  return true;
}

bool merge_into(Registers& registers, std::string_view value) {
  if (is_dense(value)) {
    simd::run([&registers, value] { merge_dense(registers, value); });
    return true;
  }
  return merge_sparse(registers, value);
}

uint64_t estimate(const Registers& registers) {
  return estimate_of_counts(simd::run([&registers] { return count_registers(registers); }));
}

std::optional<uint64_t> estimate(std::string_view value) {
  if (is_dense(value)) {
    Registers registers{};
    static_cast<void>(merge_into(registers, value));
    return estimate(registers);
  }
  RegisterCounts times{};
  if (!for_each_run(value, [&times](size_t, const Run& run) { times[run.value] += run.length; })) {
    return std::nullopt;
  }
  return estimate_of_counts(times);
}

std::string dense_value(std::string_view value, const Registers& registers) {
  std::string dense(kDenseSize + kVectorMargin, '\0');
  value.copy(dense.data(), kHeader);
  dense[kFormAt] = kDense;
  simd::run([to = dense.data() + kHeader, &registers] { pack_dense(to, registers); });
  dense.resize(kDenseSize);
  return dense;
}

Patch raise_dense(std::string_view value, const Register& change) {
  const size_t bit = size_t{change.index} * kRegisterBits;
  const size_t at = kHeader + bit / 8;
  const size_t shift = bit % 8;
  const bool has_two = shift + kRegisterBits > 8;
  unsigned pair = byte_at(value, at);
  if (has_two) pair |= unsigned{byte_at(value, at + 1)} << 8;
  if ((pair >> shift & kRegisterMax) >= change.value) return {};
  pair = (pair & ~(unsigned{kRegisterMax} << shift)) | unsigned{change.value} << shift;
  Patch patch{.at = at, .bytes = {static_cast<char>(pair & 0xFF)}};
  if (has_two) patch.bytes += static_cast<char>(pair >> 8);
  return patch;
}

Patch forget_estimate(std::string_view value) {
  const uint8_t last = byte_at(value, kHeader - 1);
  if ((last & kOutOfDate) != 0) return {};
  return {.at = kHeader - 1, .bytes = {static_cast<char>(last | kOutOfDate)}};
}

Raised raise(std::string& value, const Register& change, uint64_t sparse_max) {
  if (is_dense(value)) return raise_in_dense(value, change);
  if (change.value <= kRunValueMax) return raise_sparse(value, change, sparse_max);
  return make_dense(value) ? raise_in_dense(value, change) : Raised::corrupt;
}

bool make_dense(std::string& value) {
  if (is_dense(value)) return true;
  Registers registers{};
  if (!merge_into(registers, value)) return false;
  value = dense_value(value, registers);
  return true;
}

std::string runs_text(std::string_view value) {
  std::string text;
  for (size_t at = kHeader; at < value.size();) {
    const Run run = run_at(value, at);
    if (!text.empty()) text += ' ';
    if (run.value > 0) {
      text += fmt::format("v:{},{}", run.value, run.length);
    } else {
      text += fmt::format("{}:{}", run.bytes == 2 ? 'Z' : 'z', run.length);
    }
    at += run.bytes;
  }
  return text;
}

}  // namespace quoris::command::hll
