#include "server/routing/search/part_server.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "command/errors.h"
#include "search/schema/catalog.h"
#include "server/exec/link_gate.h"
#include "server/routing/search/catalog_cache.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr size_t kParkedJobsMax = 1024;
constexpr uint64_t kParkedJobIdleNs = 3'000 * kNsPerMs;

SearchPartAnswer failed_part(std::string_view error) {
  return {.state = SearchPartState::failed, .detail = std::string(error)};
}

}  // namespace

SearchPartAnswer PartServer::serve(NodeNumber origin, Partitions partitions,
                                   const SearchPartRequest& request) {
  member::Requests& requests = node_.runtime.replication()->requests();
  if (request.sequencer_pause_us != 0 && partitions.front() == PartitionIndex{0}) {
    requests.pause_sequencer(std::min(request.sequencer_pause_us, kSearchSequencerPauseUsMax));
  }
  const uint64_t began_ns = node_.runtime.env().clock.monotonic_ns();
  SearchPartAnswer result = answer({origin, request.boot, request.token}, partitions, request);
  result.spent_ns = node_.runtime.env().clock.monotonic_ns() - began_ns;
  result.newest_committed = requests.newest_committed();
  return result;
}

SearchPartAnswer PartServer::answer(const JobName& name, Partitions partitions,
                                    const SearchPartRequest& request) {
  auto parked = parked_.extract(name);
  if (request.partition_count != node_.runtime.partitions()) {
    return {.state = SearchPartState::declined};
  }
  if (const auto error = gate_error(partitions); !error.empty()) return failed_part(error);
  if (parked && parked.mapped().job.is_valid_for(partitions)) {
    return run(name, std::move(parked.mapped().job), request);
  }
  return begin(name, partitions, request);
}

std::string_view PartServer::gate_error(Partitions partitions) const {
  const WriteGate& gate = node_.runtime.gate();
  for (const GateAction action : {GateAction::run_command, GateAction::run_on_data}) {
    if (gate.refuses(action)) return gate.error(action);
  }
  ForwardedCaller caller("", "");
  for (const PartitionIndex partition : partitions) {
    caller.db = DbIndex{raw(partition)};
    if (hides_partition_from(node_.runtime, node_.storage, caller)) {
      return command::errors::kCopyingSource;
    }
  }
  return {};
}

SearchPartAnswer PartServer::begin(const JobName& name, Partitions partitions,
                                   const SearchPartRequest& request) {
  const auto catalog = node_.storage.indexing().engine().catalog();
  if (catalog->version() != request.catalog) {
    if (partitions.front() == PartitionIndex{0}) {
      return {.state = SearchPartState::other_catalog,
              .detail = catalog->encode(),
              .catalog = catalog->version()};
    }
    catalogs_.refresh();
    return {.state = SearchPartState::stale_catalog};
  }
  // A batch that is prepared later was neither known nor acknowledged when the query began.
  bool is_prepared = request.queries.empty() && batches_.is_prepared(nullptr, partitions);
  PartJob job(node_, partitions, {.wants_statistics = request.wants_statistics});
  for (const SearchPartQuery& query : request.queries) {
    auto schema = query.words.size() < 2 ? nullptr : catalog->find(query.words[1]);
    if (schema == nullptr) return failed_part(command::errors::kNotKnownThere);
    is_prepared = is_prepared || batches_.is_prepared(schema.get(), partitions);
    const auto parsed = search::parse_request(query.words, std::move(schema));
    if (!parsed) return failed_part(parsed.error().message);
    std::optional<search::Statistics> statistics;
    if (!query.statistics.empty()) {
      auto decoded = search::decode_statistics(query.statistics);
      if (!decoded) return failed_part(command::errors::kNotKnownThere);
      statistics = *std::move(decoded);
    }
    job.add(*parsed, std::move(statistics));
  }
  if (is_prepared && !QUORIS_PLANTED("search: a part ignores prepared batches")) {
    return {.state = SearchPartState::prepared};
  }
  return run(name, std::move(job), request);
}

SearchPartAnswer PartServer::run(const JobName& name, PartJob job,
                                 const SearchPartRequest& request) {
  const auto is_newer = [&](const PartJob::Query& query) {
    return batches_.newest(query.request.schema, job.partitions()) > request.known_batch;
  };
  const bool has_conflict = request.partition_count > 1 && !request.wants_statistics &&
                            std::ranges::any_of(job.queries(), is_newer) &&
                            !QUORIS_PLANTED("search: a part ignores newer batches");
  if (has_conflict && request.sequencer_pause_us != 0)
    return {.state = SearchPartState::newer_batch};
  // Otherwise the job runs to its end, so that the sender learns of a long query or a build.
  SearchPartAnswer result{.state = job.run()};
  if (has_conflict && result.state == SearchPartState::done) {
    return {.state = SearchPartState::newer_batch};
  }
  if (result.state == SearchPartState::running || result.state == SearchPartState::building) {
    if (parked_.size() >= kParkedJobsMax) return {.state = SearchPartState::crowded};
    parked_.emplace(name, Parked{std::move(job), node_.runtime.env().clock.monotonic_ns()});
  } else if (result.state == SearchPartState::done) {
    const size_t parts = request.partition_count / job.partitions().size();
    search::MemoryAccount& memory = node_.storage.indexing().engine().query_memory();
    for (Result<search::Partial>& partial : job.take()) {
      const Status fits = partial ? search::require_memory_to_send(*partial, parts, memory) : ok();
      if (!fits) partial = fits.error();
      result.results.push_back(
          {.is_error = !partial,
           .bytes = partial ? search::encode_partial(*partial) : partial.error().message});
    }
  }
  return result;
}

void PartServer::drop_idle_jobs() {
  if (parked_.empty()) return;
  const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
  if (now_ns < next_sweep_ns_) return;
  next_sweep_ns_ = now_ns + kParkedJobIdleNs / 4;
  std::erase_if(parked_,
                [&](const auto& one) { return one.second.used_ns + kParkedJobIdleNs < now_ns; });
}

}  // namespace quoris::server
