// Times the split of a store, with and without preparation. Half of the keys have a TTL.
//
//   quoris_split_bench [KEYS]
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "base/assert.h"
#include "base/text.h"
#include "store/partition_layout.h"
#include "store/store.h"
#include "store/write/split.h"

namespace quoris::store::split_bench {
namespace {

constexpr PartitionCapacity kCapacity{512};

template <class Work>
double cpu_ms_of(const Work& work) {
  const std::clock_t begin = std::clock();
  work();
  return static_cast<double>(std::clock() - begin) * 1000 / CLOCKS_PER_SEC;
}

void fill(Store& store, uint64_t keys) {
  constexpr int64_t kNowMs = 1'800'000'000'000;
  Keyspace& keyspace = store.db(DbIndex{0});
  for (uint64_t i = 0; i < keys; ++i) {
    keyspace.put_string(keyspace.hashed(fmt::format("key:{}", i)), best_string("a value"),
                        store.versions().next(kNowMs),
                        i % 2 == 0 ? kNoExpiry : kNowMs + static_cast<int64_t>(i), 0);
  }
}

void measure(uint64_t keys, bool prepares) {
  const PartitionLayout layout(kCapacity);
  Store store(layout.fixed(), HashSecret{7}, NodeNumber{1}, layout.size() - layout.fixed());
  store.set_partitions(PartitionCount{1}, kCapacity);
  fill(store, keys);
  const size_t memory = store.memory();
  if (prepares) {
    double total_ms = 0;
    double longest_ms = 0;
    for (bool is_prepared = false; !is_prepared;) {
      const double ms = cpu_ms_of([&] { is_prepared = store.prepare_split({}, 1000); });
      total_ms += ms;
      longest_ms = std::max(longest_ms, ms);
    }
    fmt::print("preparation: {:.0f} ms, longest slice {:.1f} ms, {:.1f} bytes per key\n", total_ms,
               longest_ms, static_cast<double>(store.split_memory()) / static_cast<double>(keys));
  }
  const double ms = cpu_ms_of([&] { apply(store, split_mutation(kCapacity, {}, kNoVersion)); });
  QUORIS_ASSERT(store.has_split());
  fmt::print("{} split: {:.1f} ms; {} MiB before, {} MiB after\n",
             prepares ? "prepared" : "unprepared", ms, memory >> 20, store.memory() >> 20);
}

}  // namespace
}  // namespace quoris::store::split_bench

int main(int argc, char** argv) {
  const auto keys = quoris::parse_uint64(argc > 1 ? argv[1] : "20000000");
  if (!keys) return 2;
  for (const bool prepares : {true, false}) quoris::store::split_bench::measure(*keys, prepares);
}
