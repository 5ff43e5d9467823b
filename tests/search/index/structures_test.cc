// The index's containers and cursors against standard containers, under random changes.
#include <catch2/catch.hpp>
#include <map>
#include <set>

#include "search/index/posting_cursor.h"
#include "search/index/range_cursor.h"
#include "tests/store/test_rng.h"

namespace quoris::search {

TEST_CASE("sorted list: it matches a set while it grows and shrinks", "[search]") {
  store::testing::TestRng rng(1);
  SortedList<uint64_t> list;
  std::set<uint64_t> model;
  for (int step = 0; step < 6000 || !model.empty(); ++step) {
    const uint64_t value = rng.next() % 100'000;
    const ListPosition at = list.lower_bound([&](uint64_t item) { return item < value; });
    const auto expected = model.lower_bound(value);
    REQUIRE(list.is_end(at) == (expected == model.end()));
    if (!list.is_end(at)) REQUIRE(list[at] == *expected);
    if (step < 6000 && step % 4 != 0) {
      if (model.insert(value).second) list.insert(at, value);
    } else if (!list.is_end(at)) {
      list.erase(at);
      model.erase(expected);
    }
    REQUIRE(list.memory() <= 64 + 16 * model.size());
  }
  CHECK(list.memory() == 0);
}

TEST_CASE("id map: its memory follows the live ids, however sparse they are", "[search]") {
  const auto gap = GENERATE(as<uint64_t>(), 1, 70, uint64_t{1} << 33);
  store::testing::TestRng rng(gap);
  IdMap<uint64_t> map;
  std::set<uint64_t> model;
  uint64_t last = 3000;
  for (int i = 0; i < 2000; ++i) {
    last += 1 + rng.next() % gap;
    map[last] = ~last;
    model.insert(last);
  }
  while (!model.empty()) {
    REQUIRE(map.last() == *model.rbegin());
    REQUIRE(map.next(map.last() + 1) == kEndOfDocs);
    const uint64_t from = rng.next() % (map.last() + 1);
    REQUIRE((map.find(from) != nullptr) == model.contains(from));
    const uint64_t id = map.next(from);
    REQUIRE(id == *model.lower_bound(from));
    REQUIRE(map.at(id) == ~id);
    map.erase(id);
    model.erase(id);
    REQUIRE(map.memory() <= 128 * model.size());
  }
}

TEST_CASE("postings: a cursor stays correct while documents come and go", "[search]") {
  const auto uses_max = GENERATE(as<uint64_t>(), 1, 4, 200);
  store::testing::TestRng rng(uses_max);
  TermDictionary dictionary;
  PostingCursor cursor(dictionary, TermSpace::words, "word");
  std::map<DocId, std::vector<Occurrence>> model;
  Work work = Work::unlimited();
  constexpr DocId kFirst = DocId{1} << 40;
  DocId last = kFirst;
  for (int step = 0; step < 1500 || !model.empty(); ++step) {
    if (step < 1500 && rng.next() % 4 != 0) {
      std::vector<Occurrence>& uses = model[last += 1 + rng.next() % 40];
      uses.resize(rng.next() % uses_max);
      PayloadWriter payload;
      for (uint32_t i = 0; i < uses.size(); ++i) payload.add(uses[i] = {i / 2, i % 2 * 70});
      dictionary.add_posting(dictionary.intern(TermSpace::words, "word"), last, payload.bytes());
    } else if (!model.empty()) {
      auto gone = model.lower_bound(kFirst + rng.next() % (last - kFirst));
      if (gone == model.end()) --gone;
      dictionary.remove_posting(dictionary.find(TermSpace::words, "word")->id, gone->first);
      model.erase(gone);
    }
    REQUIRE(cursor.documents() == model.size());
    const DocId start = kFirst + rng.next() % (last - kFirst + 1);
    for (const DocId target : {start, start + 300, start - 50}) {
      const auto expected = model.lower_bound(target);
      REQUIRE(cursor.seek(target, work) ==
              (expected == model.end() ? kEndOfDocs : expected->first));
      if (expected == model.end()) continue;
      std::vector<Occurrence> uses;
      Occurrence one;
      for (Occurrences all = cursor.occurrences(); all.next(one);) uses.push_back(one);
      REQUIRE(uses == expected->second);
    }
  }
  CHECK(dictionary.memory() == 0);
}

TEST_CASE("numbers: narrow and wide ranges stay correct while documents change", "[search]") {
  store::testing::TestRng rng(3);
  NumberIndex numbers;
  std::map<DocId, std::vector<double>> model;
  Breath breath;
  Work work = Work::unlimited();
  DocId last = kNoDoc;
  const auto add = [&] {
    std::vector<double>& values = model[last += 1 + rng.next() % 9];
    values.resize(rng.next() % 3);
    for (double& value : values) value = static_cast<double>(rng.next() % 300);
    numbers.put(last, values, breath);
  };
  for (int i = 0; i < 3000; ++i) add();
  for (unsigned round = 0; round < 28; ++round) {
    const auto min = static_cast<double>(rng.next() % 300);
    const NumberRange range{min, min + (1U << round % 7) - 1, round % 2 == 0, round % 4 < 2};
    const auto matches = [&](const auto& one) {
      return std::ranges::any_of(one.second, [&](double value) { return range.contains(value); });
    };
    RangeCursor cursor(numbers, range);
    for (DocId doc = kNoDoc; doc != kEndOfDocs;) {
      const auto expected = std::find_if(model.upper_bound(doc), model.end(), matches);
      doc = cursor.seek(doc + 1, work);
      REQUIRE(doc == (expected == model.end() ? kEndOfDocs : expected->first));
      add();
      const auto gone = model.lower_bound(rng.next() % last);
      numbers.remove(gone->first, breath);
      model.erase(gone);
    }
  }
  for (const auto& one : model) numbers.remove(one.first, breath);
  CHECK(numbers.memory() == 0);
}

TEST_CASE("numbers: a narrow range does not scan the field", "[search]") {
  NumberIndex numbers;
  Breath breath;
  for (DocId doc = 1; doc <= 10'000; ++doc) {
    const auto value = static_cast<double>(doc % 1000);
    numbers.put(doc, {&value, 1}, breath);
  }
  RangeCursor cursor(numbers, NumberRange{.min = 500, .max = 500});
  Work work(200);
  for (DocId doc = 1; doc < 10'000; doc += 1000) CHECK(cursor.seek(doc, work) == doc + 499);
  CHECK_FALSE(work.is_spent());
}

}  // namespace quoris::search
