#include "types/json/path/matches.h"

#include <algorithm>
#include <array>
#include <compare>

#include "base/assert.h"

namespace quoris::types::json {

namespace {

using Segments = std::span<const Segment>;

constexpr size_t kScannedMax = 256;

// A lookup scans the items before it in one block. It is charged as if all were in that block.
uint64_t steps_of_scan(size_t items) {
  constexpr size_t kItemsPerStep = 8;
  return 1 + std::min(items, kScannedMax) / kItemsPerStep;
}

// An array or object of a few kilobytes may be packed, and is then scanned to count its items.
uint64_t steps_of_count(Value value) {
  constexpr size_t kPackedBytesMax = 5120;
  constexpr size_t kPackedBytesPerStep = 16;
  const size_t bytes = value.has_items() ? value.packed_size() : 0;
  return bytes <= kPackedBytesMax ? bytes / kPackedBytesPerStep : 0;
}

// A long double holds every 64-bit integer exactly.
long double exact(const Number& number) {
  return std::visit([](auto value) { return static_cast<long double>(value); }, number);
}

std::partial_ordering compare(Value a, Value b, Budget& budget) {
  if (a.is_number() && b.is_number()) return exact(a.number()) <=> exact(b.number());
  if (a.kind() != b.kind() || a.has_items()) return std::partial_ordering::unordered;
  if (a.kind() != Kind::string) return a.boolean() <=> b.boolean();
  budget.spend_bytes(std::min(a.size(), b.size()));
  return a.string() <=> b.string();
}

// Takes the matches of a search. Returns false to stop it.
class MatchSink {
 public:
  // `take(value, depth)` must outlive this object. Unlike std::function, this never allocates.
  template <class Take>
  explicit MatchSink(const Take* take)
      : take_(take), call_([](const void* erased, Value value, uint32_t depth) {
          return (*static_cast<const Take*>(erased))(value, depth);
        }) {}

  bool operator()(Value value, uint32_t depth) const { return call_(take_, value, depth); }

 private:
  const void* take_;
  bool (*call_)(const void*, Value, uint32_t);
};

// The methods that search return false if the search is to stop.
class Search {
 public:
  Search(Value root, Budget& budget, MatchSink sink, uint32_t* position)
      : root_(root), budget_(budget), sink_(sink), position_(position) {}

  bool walk(Value value, Segments rest) {
    if (rest.empty()) return add(value);
    if (!select(value, rest.front(), rest.subspan(1))) return false;
    if (!rest.front().is_recursive || !value.has_items()) return true;
    return for_each_item(value, [&](const Item& item) { return enter(item, rest); });
  }

  [[nodiscard]] bool has_filtered_scalar() const { return has_filtered_scalar_; }

  // From now on a filter on a scalar tests that scalar, instead of selecting nothing.
  void test_scalars() { tests_scalars_ = true; }

 private:
  bool add(Value value) {
    return budget_.spend(position_ != nullptr ? depth_ : 1) && sink_(value, depth_);
  }

  bool enter(const Item& item, Segments rest) {
    if (position_ != nullptr) position_[depth_] = item.index;
    ++depth_;
    const bool goes_on = walk(item.value, rest);
    --depth_;
    return goes_on;
  }

  template <class Visit>
  bool for_each_item(Value value, const Visit& visit) {
    Items items = value.items();
    for (Item item; items.next(item);) {
      if (!budget_.spend(1) || !visit(item)) return false;
    }
    return true;
  }

  bool select(Value value, const Segment& segment, Segments rest) {
    switch (segment.type) {
      case Segment::Type::name:
        return value.kind() != Kind::object || select_name(value, segment.name, rest);
      case Segment::Type::index:
        return value.kind() != Kind::array || select_index(value, segment.index, rest);
      case Segment::Type::slice:
        return value.kind() != Kind::array || select_slice(value, segment, rest);
      case Segment::Type::union_of:
        return std::ranges::all_of(segment.choices, [&](const Segment& choice) {
          return budget_.spend(1) && select(value, choice, rest);
        });
      case Segment::Type::wildcard:
        return !value.has_items() ||
               for_each_item(value, [&](const Item& item) { return enter(item, rest); });
      case Segment::Type::filter:
        break;
    }
    if (!value.has_items()) {
      has_filtered_scalar_ = true;
      return !tests_scalars_ || !holds(*segment.filter, value) || walk(value, rest);
    }
    return for_each_item(value, [&](const Item& item) {
      return !holds(*segment.filter, item.value) || enter(item, rest);
    });
  }

  bool select_name(Value object, std::string_view name, Segments rest) {
    const std::optional<Item> item = object.find(name);
    const uint64_t steps = steps_of_scan(item ? item->index : object.size());
    return budget_.spend(steps + name.size() / kBytesPerStep) && (!item || enter(*item, rest));
  }

  bool select_index(Value array, int64_t index, Segments rest) {
    const bool may_scan_all = index < 0 || index > static_cast<int64_t>(kScannedMax);
    // As in RedisJSON, an index before the start selects the first element.
    if (index < 0) index = std::max<int64_t>(0, index + static_cast<int64_t>(array.size()));
    const std::optional<Item> item = array.at(static_cast<size_t>(index));
    if (may_scan_all) budget_.spend(steps_of_count(array));
    return budget_.spend(steps_of_scan(item ? item->index : array.size())) &&
           (!item || enter(*item, rest));
  }

  bool select_slice(Value array, const Segment& slice, Segments rest) {
    const auto size = static_cast<int64_t>(array.size());
    const auto bound = [size](int64_t index) {
      return std::clamp<int64_t>(index < 0 ? index + size : index, 0, size);
    };
    const int64_t first = bound(slice.index);
    const int64_t count = bound(slice.end) - first;
    budget_.spend(steps_of_count(array));
    if (!budget_.spend(steps_of_scan(static_cast<size_t>(size)))) return false;
    Items items = array.items(static_cast<size_t>(first));
    Item item;
    for (int64_t i = 0; i < count && items.next(item); ++i) {
      if (!budget_.spend(1) || (i % slice.step == 0 && !enter(item, rest))) return false;
    }
    return true;
  }

  // Returns true if one of the term's values passes the test.
  template <class Test>
  bool has_value(const Term& term, Value current, const Test& test) {
    if (term.type == Term::Type::literal) return test(Value(term.literal.data()));
    bool is_found = false;
    const auto take = [&](Value value, uint32_t) {
      is_found = test(value);
      return !is_found;
    };
    Search(root_, budget_, MatchSink(&take), nullptr)
        .walk(term.type == Term::Type::root ? root_ : current, term.segments);
    return is_found;
  }

  bool holds(const Filter& filter, Value current) {
    using enum Filter::Type;
    if (!budget_.spend(1)) return false;
    const auto operand_holds = [&](const Filter& operand) { return holds(operand, current); };
    if (filter.type == any) return std::ranges::any_of(filter.operands, operand_holds);
    if (filter.type == all) return std::ranges::all_of(filter.operands, operand_holds);
    // A comparison holds if it holds for any pair of values, but != means that no pair is equal.
    const bool has_pair = has_value(filter.left, current, [&](Value left) {
      return filter.type == exists || has_value(filter.right, current, [&](Value right) {
               return relates(filter, left, right);
             });
    });
    return has_pair != (filter.type == not_equal);
  }

  bool relates(const Filter& filter, Value left, Value right) {
    using enum Filter::Type;
    if (filter.type == matches) {
      if (left.kind() != Kind::string || right.kind() != Kind::string) return false;
      if (filter.regex) return filter.regex->search(left.string(), budget_);
      return Regex(right.string(), budget_).search(left.string(), budget_);
    }
    const std::partial_ordering order = compare(left, right, budget_);
    if (filter.type == less) return std::is_lt(order);
    if (filter.type == less_or_equal) return std::is_lteq(order);
    if (filter.type == greater) return std::is_gt(order);
    if (filter.type == greater_or_equal) return std::is_gteq(order);
    return left.has_items() ? are_equal(left, right, budget_) : std::is_eq(order);
  }

  Value root_;
  Budget& budget_;
  MatchSink sink_;
  uint32_t* position_;  // of the present value; null unless positions are wanted
  uint32_t depth_ = 0;
  bool has_filtered_scalar_ = false;
  bool tests_scalars_ = false;
};

}  // namespace

Checked<Matches> find_matches(Value root, Segments segments, Wanted wanted, Budget& budget) {
  Matches matches;
  uint32_t position[kDepthMax];
  const bool wants_all = wanted != Wanted::first_value;
  // The search stops at the first match beyond the limit.
  const size_t stop = wants_all ? budget.matches_max() + 1 : 1;
  // An update keeps about as much again for each match.
  const size_t match_bytes = (wanted == Wanted::positions ? 2 : 1) * sizeof(Match);
  MemoryClaim claim(budget.memory());
  const auto take = [&](Value value, uint32_t depth) {
    const size_t indexes = wanted == Wanted::positions ? depth : 0;
    if (!claim.add(match_bytes + indexes * sizeof(uint32_t))) return false;
    matches.all.push_back(
        {.value = value, .offset = static_cast<uint32_t>(matches.indexes.size()), .depth = depth});
    if (indexes > 0) matches.indexes.insert(matches.indexes.end(), position, position + indexes);
    return budget.spend(steps_of_count(value)) && matches.all.size() < stop;
  };
  Search search(root, budget, MatchSink(&take), wanted == Wanted::positions ? position : nullptr);
  search.walk(root, segments);
  // RedisJSON propagates only writes that have selected a value, so this is an older one's.
  if (budget.is_replayed() && matches.all.empty() && search.has_filtered_scalar()) {
    search.test_scalars();
    search.walk(root, segments);
  }
  if (claim.is_refused()) return std::string(kNoMemoryForCommand);
  if (budget.is_exceeded()) return std::string(errors::kTooManySteps);
  if (matches.all.size() > budget.matches_max()) return std::string(errors::kTooManyMatches);
  return matches;
}

bool all_matches(Value root, Segments segments, Budget& budget,
                 const std::function<bool(Value)>& test) {
  QUORIS_ASSERT(!budget.is_replayed());
  size_t count = 0;
  const auto take = [&](Value value, uint32_t /*depth*/) {
    return budget.spend(steps_of_count(value)) && ++count <= budget.matches_max() && test(value);
  };
  return Search(root, budget, MatchSink(&take), nullptr).walk(root, segments) &&
         !budget.is_exceeded();
}

}  // namespace quoris::types::json
