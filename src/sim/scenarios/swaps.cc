// Scenario: two databases are swapped while clients write to both.
//
// A write appends its id to the same key in both databases, marked with the database's number. So
// each list records in which database it was at each write, and that must change exactly with the
// swaps between two writes. Each key is judged alone, because a sharded SWAPDB is not atomic.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class SwapsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "swaps"; }

  void start() override {
    repeat(writer_, kWritePauseMaxUs, [this] {
      if (writer_.is_idle()) write();
    });
    repeat(swapper_, kSwapPauseMaxUs, [this] {
      if (swapper_.is_idle()) swap();
    });
  }

  void audit() override {
    for (size_t list = 0; list < kLists; ++list) {
      const Words read{"LRANGE", key_of(list), "0", "-1"};
      read_at_end({{"SELECT", kFirst}, read, {"SELECT", kSecond}, read},
                  [this, list](const Replies& replies) {
                    std::string violation = check_elements(list, replies[1], replies[3]);
                    if (violation.empty()) violation = check_swaps(list, replies[1]);
                    complain_unless_lost(key_of(list), period_, violation);
                  });
    }
  }

 private:
  static constexpr size_t kLists = 3;
  // No other client uses these databases.
  static constexpr const char* kFirst = "7";
  static constexpr const char* kSecond = "8";
  static constexpr uint64_t kWritePauseMaxUs = 120'000;
  static constexpr uint64_t kSwapPauseMaxUs = 1'200'000;

  [[nodiscard]] static std::string key_of(size_t list) { return fmt::format("swapped:{}", list); }

  void write() {
    const size_t list = writer_.rng().below(kLists);
    // The padding makes the databases outgrow the size from which a swap is a single record.
    const std::string id = fmt::format("{:0>40}", ++ids_);
    send(writer_,
         {{"MULTI"},
          {"SELECT", kFirst},
          {"RPUSH", key_of(list), kFirst + id},
          {"SELECT", kSecond},
          {"RPUSH", key_of(list), kSecond + id},
          {"EXEC"}},
         [this, list, id](const Replies& replies) {
           period_.add(replies.back());
           if (replies.back().outcome != Outcome::refused) writes_[list][id] = replies.back();
           roam(writer_, replies);
         });
  }

  void swap() {
    send(swapper_, {{"SWAPDB", kFirst, kSecond}}, [this](const Replies& replies) {
      period_.add(replies.back());
      if (replies.back().outcome != Outcome::refused) swaps_.push_back(replies.back());
      roam(swapper_, replies);
    });
  }

  // Both lists must have each acknowledged write once, and no refused write.
  [[nodiscard]] std::string check_elements(size_t list, const Reply& first, const Reply& second) {
    const auto is_pair = [](const resp::Value& one, const resp::Value& other) {
      return one.text[0] != other.text[0] && one.text.substr(1) == other.text.substr(1);
    };
    if (!std::ranges::equal(first.value.items, second.value.items, is_pair)) {
      return "the two databases show different writes";
    }
    std::set<std::string> ids;
    for (const resp::Value& element : first.value.items) {
      const std::string id = element.text.substr(1);
      if (!writes_[list].contains(id)) return "it shows the refused write " + id;
      if (!ids.insert(id).second) return "it repeats the write " + id;
    }
    for (const auto& [id, write] : writes_[list]) {
      if (write.is_ok() && !ids.contains(id)) return "it lacks a write of " + describe(write);
    }
    return {};
  }

  // The final read of the first database counts as one more write there.
  [[nodiscard]] std::string check_swaps(size_t list, const Reply& read) {
    std::vector<std::pair<const Reply*, char>> sightings;
    for (const resp::Value& element : read.value.items) {
      const Reply& write = writes_[list].at(element.text.substr(1));
      const auto overlaps = [&write](const Reply& swap) {
        return swap.sent_us <= write.ended_us && write.sent_us <= swap.ended_us;
      };
      if (!write.is_ok() || std::ranges::any_of(swaps_, overlaps)) continue;
      sightings.emplace_back(&write, element.text[0]);
    }
    sightings.emplace_back(&read, kFirst[0]);
    size_t surprises = 0;
    for (size_t i = 1; i < sightings.size(); ++i) {
      const uint64_t from_us = sightings[i - 1].first->ended_us;
      const uint64_t to_us = sightings[i].first->sent_us;
      size_t acknowledged = 0;
      size_t uncertain = 0;  // each may run once, at any later time
      for (const Reply& swap : swaps_) {
        if (swap.sent_us > to_us) break;
        if (!swap.is_ok()) ++uncertain;
        if (swap.is_ok() && swap.sent_us > from_us) ++acknowledged;
      }
      const bool has_moved = sightings[i - 1].second != sightings[i].second;
      if (has_moved == (acknowledged % 2 == 1) || ++surprises <= uncertain) continue;
      return fmt::format("it is in {} database after {} swaps between {} and {} us",
                         has_moved ? "the other" : "the same", acknowledged, from_us, to_us);
    }
    return {};
  }

  ScriptedClient& writer_ = add_client();
  ScriptedClient& swapper_ = add_client();
  uint64_t ids_ = 0;
  ActivePeriod period_;
  // Both leave out the refused requests.
  std::array<std::map<std::string, Reply>, kLists> writes_;  // by id
  std::vector<Reply> swaps_;
};

}  // namespace

extern constexpr ScenarioRow kSwapsScenario = {
    .name = "swaps",
    .help = "SWAPDB beside writes to both databases: each swap happens once, and loses nothing",
    .permille = 120,
    .make = &make_scenario<SwapsScenario>};

}  // namespace quoris::sim
