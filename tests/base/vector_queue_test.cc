#include "base/vector_queue.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <deque>
#include <memory>

#include "tests/store/test_rng.h"

namespace quoris {

TEST_CASE("vector queue: random operations give what a deque gives", "[base]") {
  const uint64_t seed = GENERATE(range<uint64_t>(1, 9));
  INFO("seed " << seed);
  store::testing::TestRng rng(seed);
  // The model shares each element, so the use count shows whether the queue has released it.
  using Element = std::shared_ptr<uint64_t>;
  VectorQueue<Element> queue;
  std::deque<Element> model;
  for (uint64_t step = 0; step < 2'000; ++step) {
    const uint64_t choice = rng.next() % 200;
    const bool grows = step / 250 % 2 == 0;
    if (choice == 0) {
      queue.clear();
      model.clear();
    } else if (choice < 5) {
      const auto matches = [choice](const Element& one) { return *one % choice == 0; };
      queue.erase_if(matches);
      std::erase_if(model, matches);
    } else if (choice < 20) {
      const auto index = static_cast<ptrdiff_t>(rng.next() % (model.size() + 1));
      const auto inserted = model.insert(model.begin() + index, std::make_shared<uint64_t>(step));
      queue.insert(queue.begin() + index, Element(*inserted));
    } else if (choice < (grows ? 140 : 70) || model.empty()) {
      queue.push_back(Element(model.emplace_back(std::make_shared<uint64_t>(step))));
    } else {
      REQUIRE(queue.front() == model.front());
      REQUIRE(queue.back() == model.back());
      REQUIRE(queue[model.size() / 2] == model[model.size() / 2]);
      queue.pop_front();
      REQUIRE(model.front().use_count() == 1);
      model.pop_front();
    }
    REQUIRE(queue.size() == model.size());
    REQUIRE(queue.empty() == model.empty());
    REQUIRE(std::equal(queue.begin(), queue.end(), model.begin(), model.end()));
  }
}

TEST_CASE("vector queue: a queue that never drains reuses its slots", "[base]") {
  VectorQueue<int> queue;
  queue.push_back(0);
  const int* last = nullptr;
  int forward_moves = 0;
  for (int i = 1; i <= 1'000; ++i) {
    queue.push_back(int{i});
    queue.pop_front();
    forward_moves = last != nullptr && queue.begin() == last + 1 ? forward_moves + 1 : 0;
    last = queue.begin();
    REQUIRE(forward_moves < 16);
  }
}

}  // namespace quoris
