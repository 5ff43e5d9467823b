// The baseline of `scripts/bench search vectors`: hnswlib on pictures, with M 16 and
// EF_CONSTRUCTION 200.
//
// Usage: hnswlib_peer VECTORS QUERIES [EF...], with that many pictures on the standard input.
// Each line of output has a name, the CPU microseconds of one operation, and any ids found.
#include <hnswlib/hnswlib.h>

#include <ctime>
#include <iostream>
#include <string>
#include <vector>

namespace {

constexpr size_t kDimensions = 784;
constexpr size_t kNeighbors = 10;

template <class Operation>
void measure(const std::string& name, size_t count, const Operation& operation) {
  const std::clock_t began = std::clock();
  for (size_t i = 0; i < count; ++i) operation(i);
  std::cout << name << ' ' << 1e6 * (std::clock() - began) / CLOCKS_PER_SEC / count;
}

void search(const std::string& name, const hnswlib::AlgorithmInterface<float>& index,
            const float* queries, size_t count) {
  std::vector<size_t> ids;
  measure(name, count, [&](size_t i) {
    auto found = index.searchKnn(queries + i * kDimensions, kNeighbors);
    for (; !found.empty(); found.pop()) ids.push_back(found.top().second);
  });
  for (const size_t id : ids) std::cout << ' ' << id;
  std::cout << '\n';
}

}  // namespace

// NOLINTNEXTLINE(bugprone-exception-escape): an exception should end the benchmark
int main(int argc, char** argv) {
  if (argc < 3) return 2;
  std::ios::sync_with_stdio(false);
  const size_t vectors = std::stoul(argv[1]);
  const size_t queries = std::stoul(argv[2]);
  std::vector<float> pixels((vectors + queries) * kDimensions);
  for (float& pixel : pixels) pixel = static_cast<float>(std::cin.get());
  if (!std::cin) return 1;

  hnswlib::L2Space space(kDimensions);
  hnswlib::BruteforceSearch<float> flat(&space, vectors);
  for (size_t i = 0; i < vectors; ++i) flat.addPoint(&pixels[i * kDimensions], i);
  search("scan", flat, &pixels[vectors * kDimensions], queries);
  if (argc == 3) return 0;

  hnswlib::HierarchicalNSW<float> graph(&space, vectors, 16, 200);
  measure("insert", vectors, [&](size_t i) { graph.addPoint(&pixels[i * kDimensions], i); });
  std::cout << '\n';
  for (int i = 3; i < argc; ++i) {
    graph.setEf(std::stoul(argv[i]));
    search(argv[i], graph, &pixels[vectors * kDimensions], queries);
  }
}
