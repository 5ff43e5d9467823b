#include "cluster/data/replica/replica_state.h"

#include <catch2/catch.hpp>

#include "base/field_codec.h"
#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/replica/replica_store.h"

namespace quoris::data {
namespace {

ReplicaState state_at(uint64_t epoch, uint64_t count) {
  ReplicaState state;
  state.position = {.synced = Epoch{epoch}, .count = count};
  state.repair();
  return state;
}

TEST_CASE("place: a later epoch wins over a higher count", "[data]") {
  CHECK(state_at(3, 5).position > state_at(2, 500).position);
  CHECK(state_at(3, 6).position > state_at(3, 5).position);
}

TEST_CASE("place: a copy has passed where its epochs went, and nothing beside them", "[data]") {
  ReplicaState state = state_at(2, 10);
  state.enter(Epoch{5});
  state.position.count = 20;
  CHECK(state.passed({.synced = Epoch{2}, .count = 10}));
  CHECK(state.passed({.synced = Epoch{5}, .count = 20}));
  // A deposed primary of epoch 2 that counted on alone.
  CHECK_FALSE(state.passed({.synced = Epoch{2}, .count = 11}));
  CHECK_FALSE(state.passed({.synced = Epoch{3}, .count = 4}));
}

TEST_CASE("place: only the last epochs are remembered", "[data]") {
  ReplicaState state = state_at(1, 1);
  for (uint64_t epoch = 2; epoch < 40; ++epoch) state.enter(Epoch{epoch});
  state.forget_before(Epoch{10});
  CHECK(state.past.front().epoch == Epoch{10});
  state.forget_before(Epoch{40});
  CHECK(state.past.size() == ReplicaState::kRecentEpochs);
  CHECK_FALSE(state.passed({.synced = Epoch{1}, .count = 1}));
  CHECK(is_valid(state));
}

store::Mutation put(DbIndex db, std::string_view key, std::string_view value) {
  return {.kind = store::MutationKind::put_string, .db = db, .key = key, .value = value};
}

TEST_CASE("recount: a copy's count is its last mark's, and one for each batch since", "[data]") {
  ReplicaStateScanner state_scanner(2);
  const std::string state = encode_fields(state_at(4, 7));
  const store::Mutation has_state[] = {put(DbIndex{0}, "a", "1"), put(state_db_of(2), "0", state)};
  state_scanner.on_batch(has_state);
  CHECK(state_scanner.replica_states()[0] == state_at(4, 7));
  const store::Mutation both[] = {put(DbIndex{0}, "a", "2"), put(DbIndex{1}, "b", "1"),
                                  put(DbIndex{0}, "c", "1")};
  state_scanner.on_batch(both);
  state_scanner.on_batch(std::span(both, 1));
  CHECK(state_scanner.replica_states()[0].position.count == 9);
  CHECK(state_scanner.replica_states()[1].position.count == 1);
}

}  // namespace
}  // namespace quoris::data
