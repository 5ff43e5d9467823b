#include "routing/search/search_run.h"

#include <algorithm>
#include <map>
#include <utility>

#include "access/user.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/contract/keyless_read.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "routing/merging.h"
#include "routing/search/catalog_cache.h"
#include "routing/shared_data.h"
#include "routing/tracing/tracer.h"
#include "search/aggregate/errors.h"
#include "search/engine/errors.h"
#include "search/schema/catalog.h"
#include "server/connection/session.h"
#include "server/exec/exec.h"
#include "server/exec/search/search_calls.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// A query asks again after this time if it waits for one message, such as a commit.
constexpr uint64_t kSearchPollUs = 1'000;
// It asks for a running job this often, in case the primary or its notification is lost.
constexpr uint64_t kSearchJobPollUs = 200'000;
// A deep page is read in one round after its documents have changed this often between the two.
constexpr uint32_t kPageConflictsMax = 3;
// A query goes to the sequencer after this many conflicts. Starting over counts more than waiting.
constexpr uint32_t kSearchConflictsMax = 24;
constexpr uint32_t kConflictsPerRestart = 8;
constexpr uint32_t kSlicesOfLongQuery = 16;
// The share of `request-timeout` for which a query may delay transactions.
constexpr uint64_t kSequencerPausePercentMax = 80;

constexpr std::string_view kQueryOutrunByTransactions =
    "TRYAGAIN transactions across partitions keep changing the index, and can't "
    "wait longer than request-timeout for a query";

std::string search_error_reply(std::string_view message) {
  ByteChain bytes;
  resp::ReplyWriter(bytes, resp::Protocol::resp2).error(message);
  std::string reply;
  bytes.copy_to(reply);
  return reply;
}

bool is_unanswered_part(const Response& response) {
  return response.outcome != member::Outcome::done;
}

}  // namespace

SearchRun::SearchRun(const SearchNode& node, CatalogCache& catalogs, JobWaits& waits,
                     Session& session, std::vector<QueuedCommand> commands, Options options)
    : node_(node),
      catalogs_(catalogs),
      waits_(waits),
      session_(session),
      commands_(std::move(commands)),
      options_(options) {}

uint64_t SearchRun::now_ns() const { return node_.runtime.env().clock.monotonic_ns(); }

bool SearchRun::is_overdue() const {
  return (now_ns() - began_ns_) / kNsPerMs > static_cast<uint64_t>(timeout_ms_);
}

Step SearchRun::await_slice() { return step::Suspend{&node_.exec.search().loop().add()}; }

template <class Task>
Result<bool> SearchRun::run_slice(Task& task) {
  Indexing& indexing = node_.storage.indexing();
  const uint64_t before_ns = now_ns();
  search::Work work = indexing.begin_slice();
  Result<bool> is_done = task.run(work);
  indexing.end_slice(work);
  spent_ns_ += now_ns() - before_ns;
  return is_done;
}

Step SearchRun::start(const PlanContext& context) {
  began_ns_ = now_ns();
  if (options_.is_exec) reply_ = array_header(commands_.size());
  catalog_ = node_.storage.indexing().engine().catalog();
  if (options_.is_local) {
    barrier_ = *session_.pipeline.barriers->find(session_.next_command());
    if (node_.shared.tracer().is_between())
      node_.shared.tracer().note_local_read(barrier_.began_ns);
    parse();
    const PartitionIndex partition{0};
    local_job_ = std::make_unique<PartJob>(node_, std::span(&partition, 1),
                                           PartJob::Options{.is_local_read = true});
    if (queries_.front().error.empty()) local_job_->add(queries_.front().request, {});
    return run_local(context);
  }
  if (context.partition_count() == 1 ||
      (node_.shared.replication().requests().may_batch_reads() &&
       node_.shared.router().driver().may_start(session_, member::Work::local_data))) {
    return ask_primaries(context);
  }
  // Batched reads could overtake the connection's requests and hints. A transaction follows both.
  stage_ = Stage::ordering;
  Request probe = Request::of(context.levels, member::sequencer_of(context.partition_count()), true,
                              RemoteRequestWriter(RemoteRequestKind::empty, session_).take());
  probe.counted.reset();
  return send_one(std::move(probe));
}

Step SearchRun::next(const PlanContext& context, Responses responses) {
  if (session_.drops_output()) return step::Reply{};
  switch (stage_) {
    case Stage::local:
      return run_local(context);
    case Stage::held:
      return *is_committed_ ? merge() : ask_primaries(context);
    case Stage::ordering:
      return is_unanswered_part(responses.front()) ? fail(context, responses, responses[0].reply)
                                                   : ask_primaries(context);
    case Stage::statistics:
    case Stage::parts:
    case Stage::page:
      return responses.empty() ? send(context) : collect(context, responses);
    case Stage::selecting:
      return select_page(context);
    case Stage::sequencer:
      return reply_of_sequencer(responses.front());
    case Stage::merging:
      break;
  }
  return merge();
}

void SearchRun::parse() {
  queries_.clear();
  timeout_ms_ = 0;
  for (const QueuedCommand& queued : commands_) {
    Query& query = queries_.emplace_back();
    queued.arguments(query.words);
    auto schema = search::resolve_index(*catalog_, query.words);
    query.error = !schema
                      ? schema.error().message
                      : node_.exec.rights().prefix_refusal(session_, *queued.command, query.words,
                                                           (*schema)->prefixes, access::reads_key);
    if (query.error.empty()) {
      auto request = search::parse_request(query.words, *std::move(schema),
                                           query_settings_of(node_.runtime.values()));
      if (request) {
        query.request = *std::move(request);
      } else {
        query.error = request.error().message;
      }
    }
    timeout_ms_ = std::max(timeout_ms_, query.request.timeout_ms);
  }
}

// --- the local replica --------------------------------------------------------------------------

Step SearchRun::run_local(const PlanContext& context) {
  using member::ReadDecision;
  const PartitionIndex partition{0};
  if (!local_job_->is_valid_for({&partition, 1})) return ask_primaries(context);
  // The connection's order was checked before, and now it would make the query wait for itself.
  const ReadDecision decision = node_.shared.replication().requests().check_read(
      {.connection = ~raw(session_.id()), .may_hold = true}, &barrier_.barrier);
  if (decision != ReadDecision::ready && decision != ReadDecision::held) {
    return ask_primaries(context);
  }
  const uint64_t before_ns = now_ns();
  const SearchPartState state = local_job_->run();
  spent_ns_ += now_ns() - before_ns;
  if (state == SearchPartState::running) {
    if (is_overdue()) return fail(context, {}, search_error_reply(search::engine_errors::kTimeout));
    return await_slice();
  }
  if (state != SearchPartState::done) return ask_primaries(context);
  for (Result<search::Partial>& partial : local_job_->take()) {
    // The error may be this node's own, such as a lack of memory.
    if (!partial) return ask_primaries(context);
    queries_.front().partials.push_back(*std::move(partial));
  }
  local_job_.reset();
  ReplicaReader& reader = node_.shared.router().reader();
  if (decision == ReadDecision::ready) {
    reader.count_read(asked_at(context.levels, false), now_ns() - barrier_.began_ns);
    return merge();
  }
  auto& held = reader.hold(partition, asked_at(context.levels, false), barrier_.began_ns);
  stage_ = Stage::held;
  is_committed_ = &held.is_committed;
  return step::Suspend{&held.resume};
}

// --- the primaries ------------------------------------------------------------------------------

Step SearchRun::ask_primaries(const PlanContext& context) {
  local_job_.reset();
  ReplicaReader::after_route(session_, *commands_.front().command, Route::split);
  answered_ns_ = now_ns();
  start_over();
  return send(context);
}

void SearchRun::start_over() {
  parse();
  const auto is_ranked = [](const Query& query) { return query.request.needs_statistics; };
  part_.partition_count = node_.runtime.partitions();
  part_.job = {};
  const bool sums = part_.partition_count > 1 && std::ranges::any_of(queries_, is_ranked);
  begin_stage(sums ? Stage::statistics : Stage::parts);
}

void SearchRun::begin_stage(Stage stage) {
  stage_ = stage;
  has_newer_batch_ = false;
  part_.boot = node_.runtime.cluster()->boot();
  cancel_jobs();
  part_.token = waits_.open();
  part_.catalog = catalog_->version();
  part_.known_batch = node_.shared.replication().requests().newest_committed();
  part_.wants_statistics = stage == Stage::statistics;
  part_.queries.clear();
  asked_.clear();
  for (size_t i = 0; i < queries_.size(); ++i) {
    Query& query = queries_[i];
    if (!query.error.empty() || (part_.wants_statistics && !query.request.needs_statistics)) {
      continue;
    }
    if (!query.partials.empty()) {
      search::Statistics sum;
      for (const auto& partial : std::exchange(query.partials, {})) sum.add(partial.statistics);
      query.statistics = search::encode_statistics(sum);
    }
    asked_.push_back(i);
    part_.queries.push_back({.words = search::words_for_parts(query.request, query.words),
                             .statistics = query.statistics});
  }
  if (stage == Stage::page) {
    part_.job = SearchJobOptions{.page = page_->references()};
  } else if (stage == Stage::parts && queries_.size() == 1 && !asked_.empty()) {
    part_.job.only_references = part_.partition_count > 1 && page_conflicts_ < kPageConflictsMax &&
                                search::is_deep_page(queries_.front().request);
  }
  pending_.resize(asked_.empty() ? 1 : part_.partition_count);
  for (size_t i = 0; i < pending_.size(); ++i) pending_[i] = static_cast<PartitionIndex>(i);
}

Step SearchRun::send(const PlanContext& context) {
  // The split begins once no node has an open request.
  if (node_.runtime.split_gate() != SplitGate::open ||
      context.map.partitions.size() != node_.runtime.partitions()) {
    if (is_overdue()) return fail(context, {}, std::string(command::errors::kNoPrimary));
    return step::Pause{member::timing().retry_delay_us};
  }
  if (part_.partition_count != node_.runtime.partitions()) start_over();
  waits_.begin_round(part_.token);
  std::ranges::sort(pending_);
  const bool asks_sequencers_node = std::ranges::binary_search(pending_, PartitionIndex{0});
  std::map<NodeNumber, std::vector<PartitionIndex>> by_primary;
  for (const PartitionIndex partition : std::exchange(pending_, {})) {
    by_primary[context.map.partitions[raw(partition)].primary.node].push_back(partition);
  }
  part_.sequencer_pause_us = sequencer_pause_us();
  const bool is_anonymous = QUORIS_PLANTED("search: a query overtakes a deferred write");
  const std::string content =
      is_anonymous ? encode_search_part(part_) : encode_search_part(part_, session_.address());
  sent_.clear();
  step::Send round;
  const auto add = [&](const std::vector<PartitionIndex>& partitions, const std::string& bytes) {
    Request request = Request::of(context.levels, partitions.front(), true, bytes);
    request.counted.reset();
    // Only the round that finds the hits needs a map check.
    if (stage_ != Stage::parts && request.command.read == Level::quorum)
      request.command.read = Level::strong;
    if (part_.partition_count > 1) {
      request.command.batched = partitions;
      request.command.write = member::kKeylessRead;
    }
    round.requests.push_back(std::move(request));
  };
  for (auto& [primary, partitions] : by_primary) {
    add(partitions, content);
    sent_.push_back({.primary = primary, .partitions = std::move(partitions)});
  }
  // This request only renews the pause, and its answer is ignored.
  if (part_.sequencer_pause_us != 0 && !asks_sequencers_node) {
    add({PartitionIndex{0}}, encode_search_part({.sequencer_pause_us = part_.sequencer_pause_us}));
  }
  return round;
}

// A pause must last until the next round, but it also outlasts the query.
uint64_t SearchRun::sequencer_pause_us() const {
  const uint64_t at_ns = now_ns();
  if (at_ns >= pause_end_ns_) return 0;
  return std::min((at_ns - began_ns_) / 2, pause_end_ns_ - at_ns) / kNsPerUs + 1;
}

Step SearchRun::collect(const PlanContext& context, Responses responses) {
  if (std::ranges::none_of(responses, is_unanswered_part)) answered_ns_ = now_ns();
  // Each answer is decoded in two steps, and the second copy stays.
  size_t received = 0;
  for (const Response& response : responses) received += response.reply.size();
  search::MemoryCharge memory(&node_.storage.indexing().engine().query_memory());
  if (!memory.ask(received + received / responses.size())) {
    return fail(context, responses, search_error_reply(search::pipeline_errors::kNoMemory));
  }
  Verdict verdict;
  for (size_t i = 0; i < sent_.size(); ++i) {
    if (judge(context, sent_[i].primary, responses[i], verdict)) continue;
    pending_.insert(pending_.end(), sent_[i].partitions.begin(), sent_[i].partitions.end());
  }
  if (verdict.error.empty() && (!pending_.empty() || has_newer_batch_) && is_overdue()) {
    verdict.error = search_error_reply(search::engine_errors::kTimeout);
  }
  if (!verdict.error.empty()) return fail(context, responses, std::move(verdict.error));
  if (verdict.starts_over) {
    start_over();
  } else if ((has_newer_batch_ || verdict.is_prepared) &&
             (!verdict.is_working || pause_end_ns_ != 0)) {
    if (auto last = resolve_conflict(context, responses)) return *std::move(last);
  } else if (pending_.empty()) {
    return end_stage(context);
  }
  if (verdict.pause_us > 0) return step::Pause{verdict.pause_us};
  return await_jobs(context);
}

Step SearchRun::await_jobs(const PlanContext& context) {
  const uint64_t at_ns = now_ns();
  const uint64_t overdue_ns = began_ns_ + static_cast<uint64_t>(timeout_ms_ + 1) * kNsPerMs;
  uint64_t wait_us = std::min(kSearchJobPollUs, (std::max(overdue_ns, at_ns) - at_ns) / kNsPerUs);
  if (part_.sequencer_pause_us != 0) wait_us = std::min(wait_us, part_.sequencer_pause_us / 8);
  if (auto* const resume = waits_.await(part_.token, wait_us)) return step::Suspend{resume};
  return send(context);
}

Step SearchRun::end_stage(const PlanContext& context) {
  if (stage_ == Stage::statistics) {
    begin_stage(Stage::parts);
    return send(context);
  }
  Query& query = queries_.front();
  if (query.error.empty() && stage_ == Stage::parts && part_.job.only_references) {
    page_ = std::make_unique<search::DeepPage>(query.request, std::exchange(query.partials, {}),
                                               &node_.storage.indexing().engine().query_memory());
    stage_ = Stage::selecting;
    return select_page(context);
  }
  if (query.error.empty() && stage_ == Stage::page && !page_->complete(query.partials)) {
    ++page_conflicts_;
    return ask_primaries(context);
  }
  node_.shared.router().driver().count(asked_at(context.levels, false), member::Outcome::done,
                                       now_ns() - began_ns_);
  return merge();
}

Step SearchRun::select_page(const PlanContext& context) {
  if (is_overdue()) return fail(context, {}, search_error_reply(search::engine_errors::kTimeout));
  const Result<bool> is_selected = run_slice(*page_);
  if (!is_selected) {
    page_.reset();
    page_conflicts_ = kPageConflictsMax;
    return ask_primaries(context);
  }
  if (!*is_selected) return await_slice();
  begin_stage(Stage::page);
  return page_->references().empty() ? end_stage(context) : send(context);
}

std::optional<Step> SearchRun::resolve_conflict(const PlanContext& context, Responses responses) {
  // A part that has yet to begin may be the long one, so it gets its turn first.
  const bool restarts = has_newer_batch_ && (pending_.empty() || pause_end_ns_ != 0);
  conflicts_ += restarts ? kConflictsPerRestart : 1;
  const bool is_long = slices_ >= kSlicesOfLongQuery;
  if (pause_end_ns_ != 0) {
    if (restarts && now_ns() >= pause_end_ns_) {
      return fail(context, responses, search_error_reply(kQueryOutrunByTransactions));
    }
  } else if (conflicts_ >= (is_long ? kConflictsPerRestart : kSearchConflictsMax)) {
    const auto has_cursor = [](const Query& query) { return query.request.cursor.has_value(); };
    if (!is_long && std::ranges::none_of(queries_, has_cursor)) return ask_sequencer(context);
    // There a long query would stop all writers, and a cursor would be on the wrong node.
    const uint64_t timeout_ns =
        static_cast<uint64_t>(node_.runtime.values().request_timeout_ms) * kNsPerMs;
    pause_end_ns_ = now_ns() + timeout_ns * kSequencerPausePercentMax / 100;
  }
  if (restarts) {
    for (Query& query : queries_) query.partials.clear();
    begin_stage(Stage::parts);
  }
  return std::nullopt;
}

bool SearchRun::judge(const PlanContext& context, NodeNumber primary, const Response& response,
                      Verdict& verdict) {
  const auto pause = [&](uint64_t us) { verdict.pause_us = std::max(verdict.pause_us, us); };
  if (is_unanswered_part(response)) {
    // The coordinator has retried an ordinary request already, but never retries a batched read.
    const auto timeouts = member::Timeouts::from_ms(node_.runtime.values().request_timeout_ms);
    if (node_.runtime.partitions() == 1 || response.outcome != member::Outcome::refused ||
        is_overdue() || (now_ns() - answered_ns_) / kNsPerUs > timeouts.transaction_us()) {
      verdict.error = response.reply;
    }
    pause_end_ns_ = 0;  // transactions need not wait for a failover
    pause(member::timing().retry_delay_us);
    return false;
  }
  const auto answer = decode_search_answer(response.reply);
  if (!answer ||
      (answer->state == SearchPartState::done && answer->results.size() != asked_.size())) {
    verdict.error = search_error_reply(command::errors::kNotKnownThere);
    return false;
  }
  spent_ns_ += answer->spent_ns;
  slices_ += answer->pauses.value_or(answer->state == SearchPartState::running ? 1 : 0);
  node_.shared.replication().requests().note_committed(answer->newest_committed);
  switch (answer->state) {
    case SearchPartState::done:
      add_results(*answer);
      return true;
    case SearchPartState::building:
      if (is_overdue()) verdict.error = search_error_reply(search::engine_errors::kBuilding);
      [[fallthrough]];
    case SearchPartState::running:
      verdict.is_working = true;
      waits_.note_running(part_.token, primary);
      break;
    case SearchPartState::crowded:
      pause(member::timing().retry_delay_us);
      break;
    case SearchPartState::prepared:
      verdict.is_prepared = true;
      pause(kSearchPollUs);
      break;
    case SearchPartState::newer_batch:
      has_newer_batch_ = true;
      return true;
    case SearchPartState::other_catalog:
      if (auto catalog = catalog_in(*answer)) catalog_ = std::move(catalog);
      context.levels.read >= Level::quorum ? catalogs_.offer(catalog_) : catalogs_.refresh();
      verdict.starts_over = true;
      break;
    case SearchPartState::stale_catalog:
    case SearchPartState::declined:
      pause(std::max(kSearchPollUs, (now_ns() - began_ns_) / kNsPerUs / 16));
      verdict.starts_over = true;
      break;
    case SearchPartState::failed:
      verdict.error = search_error_reply(answer->detail);
      break;
  }
  return false;
}

void SearchRun::add_results(const SearchPartAnswer& answer) {
  for (size_t i = 0; i < asked_.size(); ++i) {
    Query& query = queries_[asked_[i]];
    if (answer.results[i].is_error) {
      query.error = answer.results[i].bytes;
    } else if (auto partial = search::decode_partial(answer.results[i].bytes)) {
      query.partials.push_back(*std::move(partial));
    } else {
      query.error = command::errors::kNotKnownThere;
    }
  }
}

// The sequencer runs the handlers, so it also checks the rights and counts the commands.
Step SearchRun::ask_sequencer(const PlanContext& context) {
  stage_ = Stage::sequencer;
  RemoteRequestWriter content(
      options_.is_exec ? RemoteRequestKind::transaction : RemoteRequestKind::command, session_,
      session_.bound_by);
  if (options_.is_exec) content.number(0);  // no watched keys
  for (const Query& query : queries_) content.words(query.words);
  return send_one(Request::of(context.levels, member::sequencer_of(context.partition_count()), true,
                              content.take()));
}

Step SearchRun::reply_of_sequencer(const Response& response) const {
  TransactionAnswer answer;
  if (!options_.is_exec || is_unanswered_part(response) ||
      !FieldReader(response.reply).get(answer)) {
    return step::Reply{response.reply};
  }
  step::Reply reply{answer.ran ? reply_ : std::string()};
  for (const std::string& one : answer.replies) reply.bytes += one;
  return reply;
}

// --- the reply ----------------------------------------------------------------------------------

Step SearchRun::merge() {
  stage_ = Stage::merging;
  Indexing& indexing = node_.storage.indexing();
  for (; merged_ < queries_.size(); ++merged_) {
    Query& query = queries_[merged_];
    ByteChain bytes;
    resp::ReplyWriter writer(bytes, session_.protocol);
    if (query.error.empty()) {
      if (answer_ == nullptr) {
        answer_ = std::make_unique<search::Answer>(indexing.engine(), query.request,
                                                   std::move(query.partials), session_.protocol);
      }
      const Result<bool> is_merged = run_slice(*answer_);
      if (!is_merged) {
        query.error = is_merged.error().message;
      } else if (*is_merged) {
        const auto now_ms = static_cast<int64_t>(now_ns() / kNsPerMs);
        answer_->write(query.request.cursor ? cursor_caller_of(node_.storage, session_, now_ms)
                                            : search::CursorCaller(),
                       query.request.cursor ? node_.runtime.env().rng.next() : 0, writer);
      } else if (is_overdue()) {
        query.error = search::engine_errors::kTimeout;
      } else {
        return await_slice();
      }
      answer_.reset();
    }
    if (!query.error.empty()) writer.error(query.error);
    if (writer.errors() > 0) node_.runtime.count_error(writer.last_error_code());
    // Replies::fill() reports kNoMemory if it is the whole reply.
    if (writer.errors() > 0 && writer.last_error_code() == "OOM" &&
        (options_.is_exec ||
         (!query.error.empty() && query.error != search::pipeline_errors::kNoMemory))) {
      node_.storage.memory_incidents().report(MemoryAction::refused, session_,
                                              commands_[merged_].command->full_name,
                                              kSearchRefusalReason);
    }
    note_ran(merged_, writer.errors() > 0, bytes.size());
    bytes.copy_to(reply_);
  }
  return step::Reply{std::move(reply_), std::move(ran_)};
}

Step SearchRun::fail(const PlanContext& context, Responses responses, std::string error) {
  Driver& driver = node_.shared.router().driver();
  driver.count(asked_at(context.levels, false), member::Outcome::refused, 0);
  // The driver counts the error if a request has failed.
  if (std::ranges::none_of(responses, is_unanswered_part)) driver.count_error(error);
  for (size_t i = 0; i < commands_.size(); ++i) note_ran(i, true, error.size());
  return step::Reply{std::move(error), std::move(ran_)};
}

void SearchRun::note_ran(size_t index, bool has_failed, size_t reply_bytes) {
  ran_.push_back({.command = std::move(commands_[index]),
                  .has_failed = has_failed,
                  .nanoseconds = spent_ns_ / commands_.size(),
                  .reply_bytes = reply_bytes});
}

}  // namespace quoris::server
