#include "net/aio.h"

#include <fcntl.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <cerrno>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/files.h"
#include "tests/net/edge_fixture.h"
#include "tests/net/temporary_directory.h"

namespace quoris::net::aio_test {
namespace {

constexpr size_t kBlock = AlignedBuffer::kAlignment;
constexpr size_t kBlocks = 100;

// Block i of its file is filled with the byte i.
struct Bench {
  explicit Bench(size_t capacity) {
    std::string content;
    for (size_t i = 0; i < kBlocks; ++i) content.append(kBlock, static_cast<char>(i));
    REQUIRE(replace_file(path, content));
    file = FileDescriptor(open(path.c_str(), O_RDWR | O_DIRECT));
    REQUIRE(file);
    aio = Aio::open(*edge.loop, capacity, [this](uint64_t tag, int64_t result) {
            REQUIRE(results.emplace(tag, result).second);
          }).value();
    for (size_t i = 0; i < kBlocks; ++i) {
      reads.push_back({.file = file.get(),
                       .offset = i * kBlock,
                       .buffer = buffer.bytes().subspan(i * kBlock, kBlock),
                       .tag = i});
    }
  }

  void check_all_read() {
    REQUIRE(results.size() == kBlocks);
    for (const auto& [tag, result] : results) {
      REQUIRE(result == kBlock);
      REQUIRE(std::ranges::count(reads[tag].buffer, static_cast<char>(tag)) == kBlock);
    }
  }

  testing::TemporaryDirectory directory;
  std::string path = directory.path + "/blocks";
  testing::Edge edge;
  FileDescriptor file;
  AlignedBuffer buffer{kBlocks * kBlock};
  std::vector<Aio::Request> reads;
  std::map<uint64_t, int64_t> results;
  std::unique_ptr<Aio> aio;
};

TEST_CASE("aio: the loop lives until a batch of reads has completed", "[net]") {
  Bench bench(kBlocks);
  REQUIRE(bench.aio->submit(bench.reads) == kBlocks);
  CHECK(bench.results.empty());
  bench.edge.loop->run();
  bench.check_all_read();
}

TEST_CASE("aio: it takes no more than its capacity, and a wait makes room", "[net]") {
  Bench bench(8);
  std::span<const Aio::Request> left = bench.reads;
  REQUIRE(bench.aio->submit(left) == 8);
  left = left.subspan(8);
  CHECK(bench.aio->submit(left) == -EAGAIN);
  while (bench.aio->in_flight() > 0) {
    REQUIRE(bench.aio->wait(20'000'000) > 0);
    if (!left.empty()) left = left.subspan(static_cast<size_t>(bench.aio->submit(left)));
  }
  bench.check_all_read();
  CHECK(bench.aio->wait(20'000'000) == 0);
}

TEST_CASE("aio: a batch ends at a refused request, and a failed one reports its errno", "[net]") {
  Bench bench(kBlocks);
  bench.reads[1].offset += 1;
  bench.reads[2].file = -1;
  REQUIRE(bench.aio->submit(bench.reads) == 2);
  CHECK(bench.aio->submit(std::span(bench.reads).subspan(2)) == -EBADF);
  bench.edge.loop->run();
  CHECK(bench.results == std::map<uint64_t, int64_t>{{0, kBlock}, {1, -EINVAL}});
}

TEST_CASE("aio: its destructor waits for a write, and reports nothing", "[net]") {
  Bench bench(1);
  Aio::Request write = bench.reads[0];
  write.kind = Aio::Request::Kind::write;
  std::ranges::fill(write.buffer, 'w');
  REQUIRE(bench.aio->submit({&write, 1}) == 1);
  bench.aio.reset();
  CHECK(read_file(bench.path)->starts_with(std::string(kBlock, 'w') + '\1'));
  testing::pump(*bench.edge.loop);
  CHECK(bench.results.empty());
}

}  // namespace
}  // namespace quoris::net::aio_test
