#include "routing/read_runs.h"

#include <algorithm>
#include <utility>

#include "access/user.h"
#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/command_order.h"
#include "routing/driver.h"
#include "routing/merging.h"
#include "routing/remote_request.h"
#include "routing/scatter_plans.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

using member::Work;

namespace {

// One changed key fails a whole run, and each run takes its own round trips.
constexpr size_t kRunKeysMax = 256;
constexpr size_t kRunBytesMax = size_t{64} << 10;

// Fewer reads behind a write go to the sequencer, so that the pipeline need not stop for them.
constexpr size_t kReadsBehindWriteMin = 16;

bool is_split_by_key(const command::Command& command) {
  return command.spec->split == command::Split::by_key;
}

bool is_answered(const Response& response) { return response.outcome == member::Outcome::done; }

}  // namespace

bool may_join_read_run(const command::Command& command) {
  return command.has(command::readonly) && !command.may_change_data() &&
         !command.has(command::blocking | command::uses_links) &&
         command.spec->handler != nullptr &&
         command.spec->routing != command::Routing::node_local && command.first_key == 1 &&
         (has_one_key(command) || is_split_by_key(command)) && !needs_rules(command);
}

struct ReadRuns::Read {
  const command::Command* command = nullptr;
  Arguments arguments;
  Arguments keys;
};

struct ReadRuns::Sent {
  // The keys that have the same primary.
  struct Part {
    NodeNumber primary{0};
    std::vector<PartitionIndex> partitions = {};  // of each key
    std::vector<std::string_view> keys = {};      // valid until the first round is sent
    std::vector<uint32_t> indexes = {};           // of each key, among those of the run
    std::string check = {};                       // the validation, without its stamp
  };

  struct Command {
    std::optional<command::Merge> merge;  // set if it is split by key
    size_t keys = 1;
  };

  SessionId session{0};
  uint64_t first = 0;
  uint64_t began_ns = 0;
  std::vector<Part> parts;
  std::vector<Command> commands;
  std::vector<Response> replies;  // for each key
};

ReadRuns::ReadRuns(const Parts& parts)
    : parts_(parts), recorder_(parts.runtime, parts.exec.dispatcher().reporter()) {}

bool ReadRuns::serves(const Session& session) {
  return session.read_run != nullptr && session.read_run->serves(session.next_command());
}

// --- beginning ----------------------------------------------------------------------------------

std::vector<ReadRuns::Read> ReadRuns::find_reads(Session& session) const {
  std::vector<Read> reads;
  const resp::RequestReader& reader = session.reader();
  size_t keys = 0;
  size_t bytes = 0;
  for (const auto& buffered : reader.commands().subspan(session.progress.executed)) {
    const Arguments arguments = reader.arguments(buffered);
    const command::Command* const command = parts_.runtime.commands().find(arguments.front());
    if (command == nullptr || !may_join_read_run(*command) ||
        !command->arity_fits(arguments.size()) ||
        (session.bound_by != nullptr &&
         !session.bound_by->check(*command, arguments).is_allowed())) {
      break;
    }
    const Arguments own =
        is_split_by_key(*command) ? split_words(*command, arguments) : arguments.subspan(1, 1);
    keys += own.size();
    if (keys > kRunKeysMax) break;
    // The arguments behind the keys are repeated for each.
    bytes += total_length(own) + own.size() * total_length(arguments.subspan(1 + own.size()));
    if (bytes > kRunBytesMax) break;
    reads.push_back({.command = command, .arguments = arguments, .keys = own});
  }
  return reads;
}

// Held reads would run at the sequencer, and so would all that a busy client sends behind them.
bool ReadRuns::awaits_earlier_work(Session& session, size_t reads,
                                   std::optional<PartitionIndex> only) {
  if (session.open_writes > 0 && reads < kReadsBehindWriteMin) return false;
  const bool follows_in_lane =
      only && parts_.replication.requests().may_start(
                  raw(session.id()), {.partition = *only, .order = {.is_strict = true}});
  return !follows_in_lane && parts_.driver.pause_until(session, Work::local_data);
}

bool ReadRuns::begin(Session& session) {
  const uint64_t number = session.next_command();
  if (session.read_run != nullptr && number < session.read_run->end) return false;
  const std::vector<Read> reads = find_reads(session);
  if (reads.empty()) return false;
  const DbIndex first = parts_.runtime.database_of(reads.front().keys.front());
  const auto is_elsewhere = [&](std::string_view key) {
    return parts_.runtime.database_of(key) != first;
  };
  const bool is_spread = std::ranges::any_of(
      reads, [&](const Read& read) { return std::ranges::any_of(read.keys, is_elsewhere); });
  const auto only = is_spread ? std::nullopt : std::optional(PartitionIndex{raw(first)});
  // This is also false while a write of the connection is uncertain.
  const bool is_idle = parts_.driver.may_start(session, Work::local_read);
  if (!is_idle && awaits_earlier_work(session, reads.size(), only)) return true;
  if (session.read_run == nullptr) session.read_run = std::make_unique<ReadRun>();
  *session.read_run = {.first = number, .end = number + reads.size()};
  if (!is_idle || !is_spread || reads.size() < 2) return false;
  session.read_run->state = ReadRun::State::open;
  session.awaits_barrier = true;
  send(session, reads);
  return true;
}

// --- the two rounds -----------------------------------------------------------------------------

namespace {

Request part_request(Level level, const std::vector<PartitionIndex>& partitions,
                     std::string content) {
  Request request =
      Request::of({.read = level, .write = level}, partitions.front(), true, std::move(content));
  request.command.batched = partitions;
  request.counted.reset();
  request.is_ordered = false;
  return request;
}

}  // namespace

void ReadRuns::send(Session& session, std::span<const Read> reads) {
  QUORIS_REACHED("server: pipelined reads share a snapshot");
  const auto sent = std::make_shared<Sent>();
  sent->session = session.id();
  sent->first = session.next_command();
  sent->began_ns = parts_.exec.dispatcher().clock_ns();
  const topology::ClusterMap& map = parts_.runtime.cluster()->map();
  std::vector<const Read*> read_of_key;
  for (const Read& read : reads) {
    Sent::Command& command = sent->commands.emplace_back(Sent::Command{{}, read.keys.size()});
    if (is_split_by_key(*read.command)) command.merge = read.command->spec->merge;
    for (const std::string_view key : read.keys) {
      const PartitionIndex partition{raw(parts_.runtime.database_of(key))};
      const NodeNumber primary = map.partitions[raw(partition)].primary.node;
      auto part = std::ranges::find(sent->parts, primary, &Sent::Part::primary);
      if (part == sent->parts.end()) part = sent->parts.insert(part, {.primary = primary});
      part->partitions.push_back(partition);
      part->keys.push_back(key);
      part->indexes.push_back(static_cast<uint32_t>(read_of_key.size()));
      read_of_key.push_back(&read);
    }
  }
  sent->replies.resize(read_of_key.size());
  // The map check of the validation covers both rounds. One primary reads its keys at one moment.
  const Level level = sent->parts.size() > 1 ? Level::strong : session.consistency.read;
  std::vector<Request> requests;
  requests.reserve(sent->parts.size());
  for (Sent::Part& part : sent->parts) {
    RemoteRequestWriter content(RemoteRequestKind::read_run, session);
    content.words(part.keys);
    part.check = content.bytes();
    content.number(0);
    for (const uint32_t index : part.indexes) {
      const Read& read = *read_of_key[index];
      content.word(read.command->spec->name);
      content.words(read.arguments.subspan(1 + read.keys.size()));
    }
    requests.push_back(part_request(level, part.partitions, content.take()));
  }
  parts_.driver.send_all(session, std::move(requests),
                         [this, sent](Responses responses) { validate(sent, responses); });
}

void ReadRuns::validate(const SentPtr& sent, Responses responses) {
  Session* const session = waiter_of(*sent);
  if (session == nullptr) return;
  std::vector<Request> checks;
  checks.reserve(responses.size());
  for (size_t i = 0; i < responses.size(); ++i) {
    Sent::Part& part = sent->parts[i];
    if (!is_answered(responses[i])) return end(*sent, false);
    std::optional<ReadRunAnswer> answer = decode_fields<ReadRunAnswer>(responses[i].reply);
    if (!answer || answer->replies.size() != part.indexes.size()) return end(*sent, false);
    for (size_t key = 0; key < part.indexes.size(); ++key) {
      sent->replies[part.indexes[key]].reply = std::move(answer->replies[key]);
    }
    append_fields(part.check, answer->source);
    append_fields(part.check, answer->moment);
    checks.push_back(
        part_request(session->consistency.read, part.partitions, std::move(part.check)));
  }
  if (checks.size() == 1) return end(*sent, true);
  // The node may have stored a hint since the first round.
  if (!parts_.replication.requests().may_batch_reads()) return end(*sent, false);
  parts_.driver.send_all(*session, std::move(checks), [this, sent](Responses verdicts) {
    const auto is_unchanged = [](const Response& verdict) {
      return is_answered(verdict) && (verdict.reply == kUnchangedReply ||
                                      QUORIS_PLANTED("reads: a run ignores its validation"));
    };
    end(*sent, std::ranges::all_of(verdicts, is_unchanged));
  });
}

Session* ReadRuns::waiter_of(const Sent& sent) const {
  Session* const session = parts_.connections.clients().find(sent.session);
  return session != nullptr && serves(*session) && session->read_run->first == sent.first ? session
                                                                                          : nullptr;
}

void ReadRuns::end(Sent& sent, bool is_valid) {
  Session* const session = waiter_of(sent);
  if (session == nullptr) return;
  session->awaits_barrier = false;
  parts_.connections.clients().wake(*session);
  ReadRun& run = *session->read_run;
  run.state = is_valid ? ReadRun::State::answered : ReadRun::State::declined;
  if (!is_valid) {
    QUORIS_REACHED("server: a run of reads fails");
    return;
  }
  run.took_ns = parts_.driver.elapsed_ns(sent.began_ns);
  run.replies.reserve(sent.commands.size());
  std::span<Response> rest = sent.replies;
  for (const Sent::Command& command : sent.commands) {
    run.replies.push_back(command.merge
                              ? merge_replies(*command.merge, rest.first(command.keys), false, {})
                              : std::move(rest.front().reply));
    rest = rest.subspan(command.keys);
  }
}

// --- replying -----------------------------------------------------------------------------------

Routed ReadRuns::take(Session& session, const command::Command& command, Arguments arguments,
                      resp::ReplyWriter& reply) {
  ReadRun& run = *session.read_run;
  // A long script ends the wait of all sessions.
  if (run.state == ReadRun::State::open) {
    session.awaits_barrier = true;
    return Routed::later;
  }
  const std::string bytes = std::move(run.replies[session.next_command() - run.first]);
  if (is_split_by_key(command)) {
    const Recording recording{Recording::Kind::split, &command, arguments};
    recorder_.end(session, recorder_.begin(session, recording), run.took_ns, bytes);
  } else {
    CommandReporter& reporter = parts_.exec.dispatcher().reporter();
    reporter.report_call({.command = command.index});
    reporter.report_to_monitors(session, arguments);
  }
  parts_.driver.count(asked_at(session.consistency, false), member::Outcome::done, run.took_ns);
  ++reads_;
  reply.raw(bytes);
  if (session.out().size() >= Replies::kCheckBytes)
    parts_.connections.replies().check_limit(session);
  if (session.next_command() + 1 == run.end) session.read_run.reset();
  return Routed::away;
}

}  // namespace quoris::server
