// Many names at once: how they are counted, and that they give the same value as one by one.
#include "store/collections/name_batch.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "store/collections/set/set_value.h"
#include "store/collections/zset/zset_value.h"
#include "tests/store/replica_fixture.h"

namespace quoris::store::name_batch_test {
namespace {

using testing::elements_of;
using testing::Replicated;
using Names = std::vector<std::string>;

constexpr HashSecret kSecret{5};

Names names_of(size_t count, size_t distinct, const std::string& prefix) {
  Names names;
  for (size_t i = 0; i < count; ++i) names.push_back(prefix + std::to_string(i % distinct));
  return names;
}

NameBatch batch_of(const Names& names, size_t& reads) {
  Breath breath;
  const auto name_at = [&](size_t i) {
    ++reads;
    return StringView{.bytes = names[i]};
  };
  return count_names(names.size(), name_at, kSecret, breath);
}

void add(Replicated& pair, Type type, const char* key, std::span<const std::string> names) {
  std::vector<std::string_view> words;
  std::vector<ScoredMember> scored;
  for (const std::string& name : names) {
    words.insert(words.end(), type == Type::hash ? 2 : 1, name);
    scored.push_back({.score = static_cast<double>(name.back() % 3), .member = name});
  }
  if (type == Type::set) pair.writer().set_add(pair.key(key), pair.find(key), words, "");
  if (type == Type::hash) pair.writer().hash_set(pair.key(key), pair.find(key), words, "");
  if (type == Type::zset) pair.writer().zset_set(pair.key(key), pair.find(key), scored, {}, "");
}

TEST_CASE("name batch: a name is read again only if it is repeated", "[collections]") {
  for (const size_t distinct : {1, 700, 5000}) {
    size_t reads = 0;
    const NameBatch batch = batch_of(names_of(5000, distinct, "m"), reads);
    CHECK(batch.distinct == distinct);
    CHECK(batch.has_no_repeats == (distinct == 5000));
    CHECK(batch.reservation == (distinct == 1 ? 0 : distinct));
    CHECK(reads <= 5000 + (5000 - distinct) + 2);
  }
}

TEST_CASE("name batch: no table is reserved for a page of a scan", "[collections]") {
  Names names = names_of(5000, 5000, "m");
  std::erase_if(names,
                [](const std::string& name) { return hash_bytes(name, kSecret) >> 62 != 1; });
  size_t reads = 0;
  const NameBatch batch = batch_of(names, reads);
  CHECK(batch.has_no_repeats);
  CHECK(batch.reservation == 0);
}

TEST_CASE("name batch: a value that must outgrow its block gets its table once", "[collections]") {
  Replicated pair;
  const Names names = names_of(3000, 3000, "m");
  add(pair, Type::set, "k", names);
  SetTable reserved(pair.db().secret());
  reserved.reserve(names.size());
  for (const std::string& name : names) reserved.insert(name, reserved.hash_of(name));
  CHECK(pair.find("k")->large().memory() == reserved.memory());
}

TEST_CASE("name batch: it gives the elements and the form that single names give",
          "[collections]") {
  const Type type = GENERATE(Type::set, Type::hash, Type::zset);
  const std::string prefix = GENERATE("", "m");
  const size_t present = GENERATE(0, 3);
  for (const size_t distinct : {5, 128, 129, 512, 513}) {
    for (const size_t count : {distinct, distinct + 100}) {
      INFO(count << " names, " << distinct << " distinct");
      Replicated pair;
      const Names names = names_of(count, distinct, prefix);
      if (present > 0) add(pair, type, "batch", std::span(names).first(present));
      add(pair, type, "batch", names);
      for (const std::string& name : names) add(pair, type, "single", {&name, 1});
      CHECK(pair.find("batch")->encoding() == pair.find("single")->encoding());
      CHECK(elements_of(*pair.find("batch")) == elements_of(*pair.find("single")));
      pair.check_equal();
    }
  }
}

}  // namespace
}  // namespace quoris::store::name_batch_test
