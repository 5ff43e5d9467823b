// An exhaustive model of role changes between two sites
// (docs/internals/journal.md, "Changing roles").
//
// A site's role and journal are durable and change atomically, as its map and its partition 0 do.
// A crash loses what the acting node knows, but its proposals and requests may still arrive.
#include <algorithm>
#include <array>
#include <bit>
#include <catch2/catch.hpp>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>

namespace quoris::role_model_test {
namespace {

constexpr uint8_t kWrites = 2;
constexpr size_t kIds = 8;

enum class Bug : uint8_t {
  none,
  no_seal,
  no_wait_for_target,
  unguarded_demotion,
  asks_before_demotion,
  aborts_after_demotion,
  asks_with_adopted_id,
  any_continue_ends_handover,
  full_sync_in_handover,
  promotes_before_applying,
  keeps_id,
  takes_id_twice,
  ignores_previous_end,
  drops_tail,
};

enum class Role : uint8_t { source, pausing, sealed, demoted, standby, promoting };

using Entries = std::array<uint8_t, kWrites>;  // each write is one bit; 0: no entry

struct Psync {
  uint8_t id = 0;  // 0: no request
  uint8_t end = 0;
  bool asks_failover = false;
};

struct Site {
  Role role = Role::source;
  uint8_t attempt = 0;  // the random part of the map's setting
  uint8_t handover_id = 0;

  uint8_t id = 1;
  uint8_t previous_id = 0;
  uint8_t previous_end = 0;
  bool is_own = true;  // the site writes this journal itself
  Entries entries{};
  uint8_t end = 0;
  uint8_t data = 0;  // the applied writes

  // Lost in a crash.
  bool is_acting = false;
  bool is_linked = false;
  uint8_t continued_id = 0;  // a +CONTINUE on its way

  uint8_t proposed_demotion = 0;  // the attempt
  Psync request{};
  Psync orphan{};  // a request whose connection is lost

  [[nodiscard]] bool is_writable() const { return role <= Role::pausing; }

  [[nodiscard]] bool follows() const { return role == Role::demoted || role == Role::standby; }

  [[nodiscard]] bool hands_over() const { return role == Role::demoted && id == handover_id; }

  [[nodiscard]] uint8_t stored() const { return entries[0] | entries[1]; }
};

struct Budget {
  uint8_t failovers = 0;
  uint8_t faults = 0;
  uint8_t forced_promotions = 0;
  uint8_t empty_restarts = 0;
};

struct State {
  std::array<Site, 2> sites{Site{}, Site{.role = Role::standby, .is_own = false}};
  Budget left{};
  uint8_t writes = 0;
  uint8_t ids = 1;
  uint8_t saved = 0;  // the writes in files of diverged tails
  bool is_planned = true;
  bool has_copied = false;
  bool has_reused_offset = false;
  std::array<Entries, kIds> meanings{};
};

std::string_view violation(const State& state) {
  const Site& a = state.sites[0];
  const Site& b = state.sites[1];
  const int acknowledged = (1 << state.writes) - 1;
  if (state.has_reused_offset) return "an offset has two meanings";
  if ((a.stored() | b.stored() | state.saved) != acknowledged) return "a write is lost";
  if (!state.is_planned) return {};
  if (a.is_writable() && b.is_writable()) return "two sites are writable";
  for (const Site& site : state.sites) {
    if (site.is_writable() && site.data != acknowledged) return "a write is lost";
  }
  if (a.role == Role::standby && b.role == Role::standby) return "no site will be writable";
  return state.has_copied ? "a full sync" : "";
}

class Model {
 public:
  Model(Budget budget, Bug bug) : bug_(bug) { add({.left = budget}); }

  // Returns the first violation, or nothing.
  std::string explore() {
    for (; !open_.empty(); open_.pop_front()) {
      now_ = open_.front();
      if (const std::string_view found = violation(now_); !found.empty()) return std::string(found);
      has_returned_ |= now_.sites[0].is_writable() && now_.sites[0].id == 3;
      for (index_ = 0; index_ < 2; ++index_) {
        switch_over();
        follow();
        promote();
        disturb();
      }
    }
    return {};
  }

  // The first site has become the source again in some state.
  [[nodiscard]] bool has_returned() const { return has_returned_; }

 private:
  Site& site() { return now_.sites[index_]; }

  Site& peer() { return now_.sites[1 - index_]; }

  void add(State state) {
    for (const Site& one : state.sites) {
      for (size_t i = 0; i < one.end; ++i) {
        const uint8_t before = std::exchange(state.meanings.at(one.id)[i], one.entries[i]);
        state.has_reused_offset |= before != 0 && before != one.entries[i];
      }
    }
    const auto bytes = std::bit_cast<std::array<char, sizeof(State)>>(state);
    if (seen_.emplace(bytes.data(), bytes.size()).second) open_.push_back(state);
  }

  template <class Change>
  void step(bool is_enabled, const Change& change) {
    if (!is_enabled) return;
    change();
    add(std::exchange(now_, open_.front()));
  }

  static void disconnect(Site& one) {
    one.is_linked = false;
    one.continued_id = 0;
    if (one.request.asks_failover) one.orphan = one.request;
    one.request = {};
  }

  void take_id(uint8_t id) {
    site().previous_id = std::exchange(site().id, id);
    site().previous_end = site().end;
    peer().is_linked = false;
  }

  void switch_over() {
    Site& self = site();
    // A node with a stale map forwards writes in spite of the pause.
    const bool takes_writes =
        self.is_writable() || (self.role == Role::sealed && bug_ == Bug::no_seal);
    step(takes_writes && now_.writes < kWrites, [&] {
      self.entries[self.end] = static_cast<uint8_t>(1 << now_.writes++);
      self.data |= self.entries[self.end++];
    });
    step(self.role == Role::source && peer().is_linked && now_.left.failovers > 0, [&] {
      self.role = Role::pausing;
      self.attempt = now_.left.failovers--;
      self.is_acting = true;
    });
    step(self.role == Role::pausing && self.is_acting, [&] { self.role = Role::sealed; });
    const bool has_caught_up =
        (peer().id == self.id && peer().end == self.end) || bug_ == Bug::no_wait_for_target;
    step(self.role == Role::sealed && self.is_acting && has_caught_up, [&] {
      self.proposed_demotion = self.attempt;
      self.is_acting = false;
      if (bug_ == Bug::asks_before_demotion) self.orphan = {self.id, self.end, true};
    });
    step(self.proposed_demotion != 0, [&] {
      const bool is_current = std::exchange(self.proposed_demotion, 0) == self.attempt;
      if (!is_current && bug_ != Bug::unguarded_demotion) return;
      self.role = Role::demoted;
      self.attempt = 0;
      self.handover_id = self.id;
      self.is_own = false;
    });
    // ABORT, TIMEOUT, or another node after a crash of the acting one.
    step(self.attempt != 0 || (self.hands_over() && bug_ == Bug::aborts_after_demotion), [&] {
      self.role = Role::source;
      self.attempt = 0;
      self.is_acting = false;
      disconnect(self);
    });
    step(self.role == Role::demoted && !self.hands_over(), [&] {
      self.role = Role::standby;
      self.handover_id = 0;
    });
  }

  [[nodiscard]] bool promotes_peer(const Psync& request) {
    return request.asks_failover && peer().follows() && peer().id == request.id;
  }

  void answer() {
    Site& self = site();
    const Psync request = std::exchange(self.request, {});
    const uint8_t shared_end = bug_ == Bug::ignores_previous_end ? peer().end : peer().previous_end;
    if ((request.id == peer().id && request.end <= peer().end) ||
        (request.id == peer().previous_id && request.end <= shared_end)) {
      self.continued_id = peer().id;
      return;
    }
    now_.has_copied = true;
    if (self.hands_over() && bug_ != Bug::full_sync_in_handover) return;
    if (peer().previous_id == self.id && bug_ != Bug::drops_tail) {
      for (size_t i = peer().previous_end; i < self.end; ++i) now_.saved |= self.entries[i];
    }
    self = {.role = Role::standby,
            .id = peer().id,
            .is_own = false,
            .entries = peer().entries,
            .end = peer().end,
            .data = peer().stored()};
  }

  void follow() {
    Site& self = site();
    step(self.follows() && !self.is_linked && self.request.id == 0 && self.continued_id == 0, [&] {
      const bool asks =
          bug_ == Bug::asks_with_adopted_id ? self.role == Role::demoted : self.hands_over();
      self.request = {self.id, self.end, asks};
    });
    step(promotes_peer(self.request) || promotes_peer(self.orphan), [&] {
      peer().role = Role::promoting;
      peer().handover_id = 0;
      disconnect(peer());
    });
    // A node of the peer whose map is stale answers without a promotion.
    step(self.request.id != 0 && peer().role != Role::promoting, [&] { answer(); });
    step(self.continued_id != 0, [&] {
      const uint8_t id = std::exchange(self.continued_id, 0);
      if (id != self.id) take_id(id);
      if (bug_ == Bug::any_continue_ends_handover) self.role = Role::standby;
      self.is_linked = !self.hands_over() && id == peer().id;
    });
    step(self.is_linked && self.end < peer().end, [&] {
      self.entries[self.end] = peer().entries[self.end];
      ++self.end;
    });
    step(self.role >= Role::demoted && self.data != self.stored(),
         [&] { self.data = self.stored(); });
  }

  void promote() {
    Site& self = site();
    if (self.role != Role::promoting) return;
    const bool has_applied = self.data == self.stored() || bug_ == Bug::promotes_before_applying;
    const bool needs_id = bug_ == Bug::takes_id_twice ? !self.is_acting : !self.is_own;
    step(has_applied && needs_id, [&] {
      if (bug_ != Bug::keeps_id) take_id(++now_.ids);
      self.is_own = self.is_acting = true;
    });
    step(!needs_id, [&] {
      self.role = Role::source;
      self.is_acting = false;
    });
  }

  void disturb() {
    Site& self = site();
    // A crash of the acting node, which includes a lost connection or answer.
    step(now_.left.faults > 0, [&] {
      --now_.left.faults;
      self.is_acting = false;
      disconnect(self);
    });
    step(now_.left.forced_promotions > 0 && self.role == Role::standby, [&] {
      --now_.left.forced_promotions;
      now_.is_planned = false;
      self.role = Role::promoting;
      disconnect(self);
    });
    // Fail-back.
    step(self.role == Role::source && peer().role == Role::source && peer().previous_id == self.id,
         [&] {
           self.role = Role::standby;
           self.is_own = false;
         });
    // A Redis without persistence returns as an empty master.
    step(now_.left.empty_restarts > 0 && self.follows() && peer().hands_over(), [&] {
      --now_.left.empty_restarts;
      now_.is_planned = false;
      self = {.id = ++now_.ids};
    });
  }

  Bug bug_;
  std::deque<State> open_;
  std::unordered_set<std::string> seen_;
  State now_;
  size_t index_ = 0;
  bool has_returned_ = false;
};

constexpr Budget kPlanned{.failovers = 3, .faults = 2};
constexpr Budget kForced{.failovers = 1, .faults = 2, .forced_promotions = 1};
constexpr Budget kEmptyTarget{.failovers = 1, .faults = 1, .empty_restarts = 1};

}  // namespace

TEST_CASE("role model: every schedule keeps the invariants", "[server]") {
  for (const Budget& budget : {kPlanned, kForced}) {
    Model model(budget, Bug::none);
    CHECK(model.explore() == std::string());
    CHECK(model.has_returned());
  }
  CHECK(Model(kEmptyTarget, Bug::none).explore() == std::string());
}

TEST_CASE("role model: every rule is needed", "[server]") {
  const auto found = [](Budget budget, Bug bug) { return Model(budget, bug).explore(); };
  CHECK(found(kPlanned, Bug::no_seal) == "a full sync");
  CHECK(found(kPlanned, Bug::no_wait_for_target) == "a full sync");
  CHECK(found(kPlanned, Bug::unguarded_demotion) == "a full sync");
  CHECK(found(kPlanned, Bug::asks_before_demotion) == "two sites are writable");
  CHECK(found(kPlanned, Bug::aborts_after_demotion) == "two sites are writable");
  CHECK(found(kPlanned, Bug::asks_with_adopted_id) == "two sites are writable");
  CHECK(found(kPlanned, Bug::any_continue_ends_handover) == "no site will be writable");
  CHECK(found(kPlanned, Bug::promotes_before_applying) == "a write is lost");
  CHECK(found(kPlanned, Bug::takes_id_twice) == "a full sync");
  CHECK(found(kEmptyTarget, Bug::full_sync_in_handover) == "a write is lost");
  CHECK(found(kForced, Bug::keeps_id) == "an offset has two meanings");
  CHECK(found(kForced, Bug::ignores_previous_end) == "an offset has two meanings");
  CHECK(found(kForced, Bug::drops_tail) == "a write is lost");
}

}  // namespace quoris::role_model_test
