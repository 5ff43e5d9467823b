#include "server/exec/search/index_waits.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "search/engine/state.h"
#include "search/results/request.h"
#include "server/exec/dispatcher.h"
#include "server/exec/search/search_calls.h"
#include "server/exec/search/search_commands.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

bool IndexWaits::must_wait(const Planned& planned) {
  Session& session = *planned.session;
  if (planned.command == nullptr) return false;
  const bool is_throttled = storage_.indexing().is_throttled(session.id());
  if (!session.in_multi()) return is_throttled && planned.command->may_change_data();
  if (!planned.command->has(command::runs_queue)) return false;
  if (is_throttled) return true;
  const Transaction& transaction = *session.transaction();
  if (transaction.broken || storage_.is_loading()) return false;
  Indexing& indexing = storage_.indexing();
  indexing.engine().refresh();
  if (!indexing.engine().is_building() || !runs_on_own_indexes(transaction)) return false;
  search::LiveIndex* const index = awaited_build(session.address(), transaction);
  if (index == nullptr) {
    // The sequencer runs the queries, so nobody asks here whether the wait has timed out.
    if (runtime_.replication() != nullptr && runtime_.partitions() > 1) {
      waits_.erase(std::string(session.address()));
    }
    return false;
  }
  search::IndexSet& indexes = indexing.engine().state().indexes;
  const search::IndexSet::Use use(indexes);
  search::Work slice = indexing.begin_slice();
  indexes.run_build(*index, slice);
  indexing.end_slice(slice);
  return true;
}

// After the split, a transaction holds locks when it reaches the primaries. So it waits here, where
// the same build runs at about the same time. A MULTI of queries alone can wait at the primaries.
bool IndexWaits::runs_on_own_indexes(const Transaction& transaction) const {
  const member::Replication* const replication = runtime_.replication();
  if (replication == nullptr) return true;
  if (runtime_.partitions() == 1) return replication->has_begun() && storage_.owns(DbIndex{0});
  return !std::ranges::all_of(
      transaction.queue, [](const QueuedCommand& one) { return is_index_query(*one.command); });
}

search::LiveIndex* IndexWaits::awaited_build(std::string_view client,
                                             const Transaction& transaction) {
  const search::EngineState& state = storage_.indexing().engine().state();
  search::LiveIndex* awaited = nullptr;
  std::vector<std::string_view> query;
  bool defines = false;
  transaction.for_each([&](const command::Command& command, auto arguments) {
    defines = defines || (uses_indexes(command) && command.may_change_data());
    if (awaited != nullptr || !is_index_query(command) || command.spec->name == "FT.INFO") return;
    const auto schema = state.catalog->find(arguments[1]);
    search::LiveIndex* const index = schema ? state.indexes.find(*schema) : nullptr;
    if (index == nullptr || index->build().is_done()) return;
    awaited = index;
    query.assign(arguments.begin(), arguments.end());
    query[0] = command.spec->name;
  });
  if (awaited == nullptr || defines || QUORIS_PLANTED("search: EXEC runs a build")) return nullptr;
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  auto wait = waits_.find(client);
  if (wait == waits_.end() || wait->second.ran_in_turn) {
    const auto request = search::parse_request(query, awaited->index().shared_schema(),
                                               query_settings_of(runtime_.values()));
    if (!request) return nullptr;
    const uint64_t until_ns = now_ns + static_cast<uint64_t>(request->timeout_ms) * kNsPerMs;
    wait = waits_.insert_or_assign(std::string(client), Wait{.until_ns = until_ns}).first;
  }
  wait->second.is_fresh = true;
  return now_ns < wait->second.until_ns ? awaited : nullptr;
}

bool IndexWaits::has_timed_out(std::string_view client) {
  const auto found = waits_.find(client);
  if (found == waits_.end()) return false;
  Wait& wait = found->second;
  if (!wait.ran_in_turn) wait.ran_in_turn = runtime_.stats().turns;
  if (wait.ran_in_turn == runtime_.stats().turns &&
      runtime_.env().clock.monotonic_ns() >= wait.until_ns)
    return true;
  waits_.erase(found);
  return false;
}

void IndexWaits::on_second() {
  std::erase_if(waits_, [](const auto& one) { return !one.second.is_fresh; });
  for (auto& [client, wait] : waits_) wait.is_fresh = false;
}

}  // namespace quoris::server
