#include "cluster/topology/balance.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <queue>
#include <utility>

#include "base/assert.h"

namespace quoris::topology {

namespace {

constexpr size_t kNobody = std::numeric_limits<size_t>::max();

// What nodes could give to each other. It is looked up once for each two of them, and again only
// for items that have moved since: else a plan would take the square of the partitions.
class Ways {
 public:
  Ways(size_t nodes, const Exchange& exchange) : exchange_(exchange), known_(nodes) {}

  [[nodiscard]] bool can_give(size_t from, size_t to) {
    if (known_[from].empty()) known_[from].resize(known_.size());
    Known& known = known_[from][to];
    if (known.item && exchange_.cost(from, to, *known.item)) return true;
    // Those that were looked at before can't go, unless they have moved since.
    for (known.item.reset(); known.looked < exchange_.items; ++known.looked) {
      if (note(known, from, to, known.looked)) return true;
    }
    for (; known.moves < moved_.size(); ++known.moves) {
      if (note(known, from, to, moved_[known.moves])) return true;
    }
    return false;
  }

  // REQUIRES: can_give(from, to) was true when the current chain was found.
  [[nodiscard]] uint32_t cheapest(size_t from, size_t to) {
    Offers& offers = offers_[{from, to}];
    if (!std::exchange(offers.are_listed, true)) {
      for (uint32_t item = 0; item < exchange_.items; ++item) offer(offers, from, to, item);
      offers.moves = moved_.size();
    }
    for (; offers.moves < moved_.size(); ++offers.moves) {
      offer(offers, from, to, moved_[offers.moves]);
    }
    for (; !offers.heap.empty(); offers.heap.pop()) {
      const auto [cost, item] = offers.heap.top();
      if (exchange_.cost(from, to, item) == cost) return item;
    }
    // Another step of the chain has moved a replica of the only candidate. It moves all the same,
    // because half a chain would not improve the balance.
    const std::optional<uint32_t> candidate = known_[from][to].item;
    QUORIS_ASSERT(candidate.has_value());
    return *candidate;
  }

  void note_move(uint32_t item) { moved_.push_back(item); }

 private:
  // An item that could go, when it was last looked.
  struct Known {
    std::optional<uint32_t> item;
    uint32_t looked = 0;  // items that were looked at, from the first one on
    size_t moves = 0;     // the same, of `moved_`
  };

  using Offer = std::pair<uint64_t, uint32_t>;  // cost and item

  struct Offers {
    bool are_listed = false;
    size_t moves = 0;  // of `moved_`, that are considered
    // The cheapest on top. Those of items that have moved may be out of date.
    std::priority_queue<Offer, std::vector<Offer>, std::greater<>> heap;
  };

  [[nodiscard]] bool note(Known& known, size_t from, size_t to, uint32_t item) const {
    if (exchange_.cost(from, to, item)) known.item = item;
    return known.item.has_value();
  }

  void offer(Offers& offers, size_t from, size_t to, uint32_t item) const {
    if (const auto cost = exchange_.cost(from, to, item)) offers.heap.emplace(*cost, item);
  }

  const Exchange& exchange_;
  std::vector<std::vector<Known>> known_;  // by giver and taker; empty: that giver wasn't asked
  std::map<std::pair<size_t, size_t>, Offers> offers_;
  std::vector<uint32_t> moved_;  // items, in the order of their moves
};

class Balancer {
 public:
  Balancer(std::vector<Load>& loads, const Exchange& exchange)
      : loads_(loads), exchange_(exchange), ways_(loads.size(), exchange) {}

  bool run() {
    bool has_moved = true;
    while (has_moved) {
      has_moved = false;
      stuck_.assign(loads_.size(), false);
      for (size_t node = worst(); node != kNobody; node = worst()) {
        if (!exchange_.may_go_on()) return false;
        const bool has_helped = excess(node) > 0 ? push_from(node) : pull_to(node);
        stuck_[node] = !has_helped;
        has_moved = has_moved || has_helped;
      }
      if (std::ranges::find(stuck_, true) == stuck_.end()) return true;
    }
    return false;
  }

 private:
  [[nodiscard]] int64_t excess(size_t node) const {
    return int64_t{loads_[node].items} - int64_t{loads_[node].bounds.high};
  }

  [[nodiscard]] int64_t lack(size_t node) const {
    return int64_t{loads_[node].bounds.low} - int64_t{loads_[node].items};
  }

  // The node with most too many; if there is none, the one with most too few.
  [[nodiscard]] size_t worst() const {
    size_t fullest = kNobody;
    size_t emptiest = kNobody;
    for (size_t node = 0; node < loads_.size(); ++node) {
      if (stuck_[node]) continue;
      if (excess(node) > 0 && (fullest == kNobody || excess(node) > excess(fullest))) {
        fullest = node;
      }
      if (loads_[node].takes && lack(node) > 0 &&
          (emptiest == kNobody || lack(node) > lack(emptiest))) {
        emptiest = node;
      }
    }
    return fullest != kNobody ? fullest : emptiest;
  }

  bool push_from(size_t node) {
    return move_along(node, [this](size_t sink) {
      return loads_[sink].takes && loads_[sink].items < loads_[sink].bounds.high;
    });
  }

  // The most loaded that can spare one is asked first.
  bool pull_to(size_t node) {
    std::vector<size_t> givers;
    for (size_t giver = 0; giver < loads_.size(); ++giver) {
      if (giver != node && lack(giver) < 0) givers.push_back(giver);
    }
    std::ranges::stable_sort(
        givers, [this](size_t a, size_t b) { return is_less_loaded(loads_[b], loads_[a]); });
    return std::ranges::any_of(givers, [this, node](size_t giver) {
      return move_along(giver, [node](size_t sink) { return sink == node; });
    });
  }

  // Moves an item of `source` along the shortest chain to a sink; of several sinks equally far away
  // to the least loaded. False: none can be reached.
  template <class IsSink>
  bool move_along(size_t source, const IsSink& is_sink) {
    std::vector<size_t> reached_from(loads_.size(), kNobody);
    std::vector<size_t> frontier = {source};
    while (!frontier.empty()) {
      std::vector<size_t> reached;
      for (const size_t from : frontier) {
        for (size_t to = 0; to < loads_.size(); ++to) {
          if (to == source || reached_from[to] != kNobody || !ways_.can_give(from, to)) continue;
          reached_from[to] = from;
          reached.push_back(to);
        }
      }
      size_t best = kNobody;
      for (const size_t node : reached) {
        if (!is_sink(node)) continue;
        if (best == kNobody || is_less_loaded(loads_[node], loads_[best])) best = node;
      }
      if (best != kNobody) {
        move_back_to(source, best, reached_from);
        return true;
      }
      frontier = std::move(reached);
    }
    return false;
  }

  // From the sink backwards: what a node gives away was never what it is about to get.
  void move_back_to(size_t source, size_t sink, const std::vector<size_t>& reached_from) {
    for (size_t to = sink; to != source; to = reached_from[to]) {
      const size_t from = reached_from[to];
      const uint32_t item = ways_.cheapest(from, to);
      exchange_.move(from, to, item);
      ways_.note_move(item);
    }
    --loads_[source].items;
    ++loads_[sink].items;
  }

  std::vector<Load>& loads_;
  const Exchange& exchange_;
  Ways ways_;
  std::vector<bool> stuck_;
};

}  // namespace

bool is_less_loaded(const Load& a, const Load& b) { return a.items * b.share < b.items * a.share; }

bool balance(std::vector<Load>& loads, const Exchange& exchange) {
  return Balancer(loads, exchange).run();
}

}  // namespace quoris::topology
