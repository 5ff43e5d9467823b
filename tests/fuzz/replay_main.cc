// Runs a fuzz target without libFuzzer: on every file of a corpus directory, then on a fixed
// sequence of mutations of those inputs until it has used SECONDS more of CPU time.
//
//     <target> CORPUS SECONDS LAST_INPUT
//
// Each input is written to the file LAST_INPUT before it runs, so a crash leaves its cause there.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <string>
#include <vector>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size);

namespace {

using Input = std::vector<uint8_t>;

constexpr size_t kEditsMax = 4;
constexpr size_t kRunMax = 32;  // bytes that one edit inserts or removes

// Sorted by content, so that the mutations do not depend on the order of the directory.
std::vector<Input> read_corpus(const std::filesystem::path& directory) {
  std::vector<Input> corpus(1);  // the empty input
  for (const auto& entry : std::filesystem::directory_iterator(directory)) {
    std::ifstream file(entry.path(), std::ios::binary);
    corpus.emplace_back(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  std::sort(corpus.begin(), corpus.end());
  return corpus;
}

Input mutate(Input input, std::mt19937_64& random) {
  for (size_t edits = 1 + random() % kEditsMax; edits > 0; --edits) {
    const size_t offset = random() % (input.size() + 1);
    const size_t run = 1 + random() % kRunMax;
    const auto at = input.begin() + static_cast<ptrdiff_t>(offset);
    if (at == input.end() || random() % 4 == 0) {
      Input inserted(run);
      for (uint8_t& byte : inserted) byte = static_cast<uint8_t>(random());
      input.insert(at, inserted.begin(), inserted.end());
    } else if (random() % 3 == 0) {
      input.erase(at, at + static_cast<ptrdiff_t>(std::min(run, input.size() - offset)));
    } else {
      *at = static_cast<uint8_t>(random());
    }
  }
  return input;
}

void run_target(const Input& input, const char* last_input) {
  std::filesystem::remove(last_input);  // overwriting would make ext4 flush it every time
  std::ofstream(last_input, std::ios::binary) << std::string(input.begin(), input.end());
  // A buffer of exactly this size and never null, so that the sanitizer sees a read past its end.
  auto* exact = new uint8_t[input.size()];
  std::copy(input.begin(), input.end(), exact);
  LLVMFuzzerTestOneInput(exact, input.size());
  delete[] exact;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fprintf(stderr, "usage: %s CORPUS SECONDS LAST_INPUT\n", argv[0]);
    return 2;
  }
  const std::vector<Input> corpus = read_corpus(argv[1]);
  for (const Input& input : corpus) run_target(input, argv[3]);
  std::mt19937_64 random(1);
  const std::clock_t end = std::clock() + std::stol(argv[2]) * CLOCKS_PER_SEC;
  size_t mutations = 0;
  for (; std::clock() < end; ++mutations) {
    run_target(mutate(corpus[random() % corpus.size()], random), argv[3]);
  }
  std::printf("%zu inputs, %zu mutations\n", corpus.size() - 1, mutations);
  return 0;
}
