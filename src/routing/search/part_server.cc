#include "routing/search/part_server.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "command/errors.h"
#include "routing/search/catalog_cache.h"
#include "search/schema/catalog.h"
#include "server/exec/exec.h"
#include "server/exec/link_gate.h"
#include "server/exec/search/search_calls.h"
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
  result.spent_ns += node_.runtime.env().clock.monotonic_ns() - began_ns;
  result.newest_committed = requests.newest_committed();
  return result;
}

SearchPartAnswer PartServer::answer(const SearchJobName& name, Partitions partitions,
                                    const SearchPartRequest& request) {
  auto known = jobs_.extract(name);
  if (request.partition_count != node_.runtime.partitions()) {
    return {.state = SearchPartState::declined};
  }
  if (const auto error = gate_error(partitions); !error.empty()) return failed_part(error);
  const bool is_new = !known || !known.mapped().part.is_valid_for(partitions);
  if (!is_new) {
    jobs_.insert(std::move(known));
  } else if (auto refusal = begin(name, partitions, request)) {
    return *std::move(refusal);
  }
  Job& job = jobs_.at(name);
  job.ends_at_conflict = request.sequencer_pause_us != 0;
  if (!job.has_ended()) run_slice(job);
  if (job.answer.state == SearchPartState::done) encode_results(job);
  if (!job.has_ended() && jobs_.size() > kParkedJobsMax)
    job.answer.state = SearchPartState::crowded;
  if (job.has_ended()) return std::move(jobs_.extract(name).mapped().answer);
  job.asked_ns = node_.runtime.env().clock.monotonic_ns();
  if (is_new && !QUORIS_PLANTED("search: each slice needs a request")) schedule(name);
  return std::exchange(job.answer, {.state = job.answer.state});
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

std::optional<SearchPartAnswer> PartServer::begin(const SearchJobName& name, Partitions partitions,
                                                  const SearchPartRequest& request) {
  const auto catalog = node_.storage.indexing().engine().catalog();
  if (catalog->version() != request.catalog) {
    if (partitions.front() == PartitionIndex{0}) {
      return SearchPartAnswer{.state = SearchPartState::other_catalog,
                              .detail = catalog->encode(),
                              .catalog = catalog->version()};
    }
    catalogs_.refresh();
    return SearchPartAnswer{.state = SearchPartState::stale_catalog};
  }
  // A batch that is prepared later was neither known nor acknowledged when the query began.
  bool is_prepared = request.queries.empty() && batches_.is_prepared(nullptr, partitions);
  Job job{.part = PartJob(node_, partitions, {})};
  const SearchJobOptions& options = request.job;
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
    job.part.add(*parsed, {.statistics = std::move(statistics),
                           .only_statistics = request.wants_statistics,
                           .only_references = options.only_references,
                           .page = std::string(options.page)});
  }
  // The documents of a page are checked by their versions instead.
  if (options.page.empty()) {
    if (is_prepared && !QUORIS_PLANTED("search: a part ignores prepared batches")) {
      return SearchPartAnswer{.state = SearchPartState::prepared};
    }
    if (request.partition_count > 1 && !request.wants_statistics)
      job.known_batch = request.known_batch;
  }
  jobs_.emplace(name, std::move(job));
  return std::nullopt;
}

void PartServer::schedule(const SearchJobName& name) {
  constexpr uint64_t kSlowSliceUs = 20'000;
  const auto add = [this, name] {
    node_.exec.search().loop().add() = [this, name] { resume(name); };
  };
  if (!QUORIS_FAULT_POINT("search: a job is slow")) return add();
  static_cast<void>(node_.runtime.env().timers.schedule(kSlowSliceUs, add));
}

void PartServer::resume(const SearchJobName& name) {
  const auto found = jobs_.find(name);
  if (found == jobs_.end() || found->second.has_ended()) return;
  Job& job = found->second;
  if (job.part.is_valid_for(job.part.partitions()) && gate_error(job.part.partitions()).empty()) {
    const uint64_t began_ns = node_.runtime.env().clock.monotonic_ns();
    run_slice(job);
    job.answer.spent_ns += node_.runtime.env().clock.monotonic_ns() - began_ns;
    if (!job.has_ended()) return schedule(name);
  } else {
    jobs_.erase(found);
  }
  member::Replication& replication = *node_.runtime.replication();
  replication.notify(name.sender, {.kind = member::Notification::Kind::search_job,
                                   .subject = kSearchJobEnded,
                                   .text = encode_fields(name)});
}

void PartServer::run_slice(Job& job) {
  const auto is_newer = [&](const PartJob::Query& query) {
    return batches_.newest(query.request.schema, job.part.partitions()) > *job.known_batch;
  };
  const bool has_conflict = job.known_batch && std::ranges::any_of(job.part.queries(), is_newer) &&
                            !QUORIS_PLANTED("search: a part ignores newer batches");
  // A job usually runs to its end all the same, so that the sender learns of its length or a build.
  SearchPartState& state = job.answer.state;
  state = has_conflict && job.ends_at_conflict ? SearchPartState::done : job.part.run();
  if (has_conflict && state == SearchPartState::done) state = SearchPartState::newer_batch;
  if (state == SearchPartState::running) job.answer.pauses = job.answer.pauses.value_or(0) + 1;
}

void PartServer::encode_results(Job& job) {
  const size_t parts = node_.runtime.partitions() / job.part.partitions().size();
  search::MemoryAccount& memory = node_.storage.indexing().engine().query_memory();
  for (Result<search::Partial>& partial : job.part.take()) {
    const Status fits = partial ? search::require_memory_to_send(*partial, parts, memory) : ok();
    if (!fits) partial = fits.error();
    job.answer.results.push_back(
        {.is_error = !partial,
         .bytes = partial ? search::encode_partial(*partial) : partial.error().message});
  }
}

void PartServer::drop_idle_jobs() {
  if (jobs_.empty()) return;
  const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
  if (now_ns < next_sweep_ns_) return;
  next_sweep_ns_ = now_ns + kParkedJobIdleNs / 4;
  std::erase_if(jobs_,
                [&](const auto& one) { return one.second.asked_ns + kParkedJobIdleNs < now_ns; });
}

}  // namespace quoris::server
