#include "sites/replicaof/local_applier.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/units.h"
#include "command/errors.h"
#include "server/exec/command_memory.h"
#include "server/exec/exec.h"
#include "server/exec/flush_log.h"
#include "server/exec/link_gate.h"
#include "server/storage/indexing.h"
#include "server/storage/local_journal.h"
#include "server/storage/pacing.h"
#include "server/storage/storage.h"

namespace quoris::server {

LocalApplier::LocalApplier(const LinkParts& parts, StoredStream& stream, CommandFeed& feed,
                           Applier::Events events, const bool& is_halted)
    : parts_(parts),
      stream_(stream),
      feed_(feed),
      events_(std::move(events)),
      is_halted_(is_halted),
      applied_(stream.taken()),
      pause_(parts.runtime, [] {}),
      progress_(parts.runtime, events_.on_progress) {}

bool LocalApplier::has_work() const {
  return (!reader_.commands().empty() || stream_.taken() < stream_.stored()) && !is_halted_ &&
         !pause_.is_set() && stream_.is_idle();
}

void LocalApplier::pause(std::string problem) {
  constexpr uint64_t kApplyRetryUs = 50'000;
  problem_ = std::move(problem);
  pause_.set(kApplyRetryUs);
}

void LocalApplier::run(Session* session) {
  const WriteGate& gate = parts_.runtime.gate();
  if (session == nullptr || gate.holds(GateAction::apply_source)) return pause({});
  const Durability& durability = parts_.storage.durability();
  if (gate.refuses(GateAction::apply_source)) return pause(durability.refusal());
  problem_.clear();
  if (writes_await_disk(parts_.storage)) return pause_.set(kUsPerMs);
  Exec& exec = parts_.exec;
  exec.dispatcher().begin_batch();
  const uint64_t until_ns = exec.dispatcher().clock_ns() + kNsPerMs;
  const DbIndex selected = session->db;
  session->last_active_ms = parts_.runtime.now_ms();
  session->set_in_exec(true);  // so that no command blocks
  constexpr std::string_view kWriterName = "source";
  Indexing& indexing = parts_.storage.indexing();
  const Indexing::RemoteWriter writer(indexing, kWriterName);
  while (has_work() && exec.dispatcher().clock_ns() < until_ns &&
         !indexing.is_throttled(kWriterName)) {
    if (reader_.commands().empty()) {
      piece_ = stream_.take();
      reader_.feed(piece_, kNoRequestLimits);
    }
    if (!reader_.error().empty()) {
      events_.on_lost(std::string(reader_.error()));
      break;
    }
    if (exec.tracking().is_on()) exec.tracking().begin(*session);
    run_group(*session);
    if (exec.tracking().is_on()) exec.tracking().end(*session);
    if (exec.waiting().has_ready()) exec.waiting().serve();
  }
  if (reader_.commands().empty()) std::string().swap(piece_);
  session->set_in_exec(false);
  session->db = selected;
  parts_.runtime.refresh_time();
  progress_.set(0);
}

void LocalApplier::run_group(Session& session) {
  const std::span<const resp::RequestReader::Command> commands = reader_.commands();
  if (feed_.database() < parts_.runtime.client_databases()) {
    session.db = stream_database(feed_.database());
  }
  group_.clear();
  for (const auto& command : commands.first(std::min(commands.size(), CommandBatches::kBatch))) {
    group_.push_back({.session = &session, .arguments = reader_.arguments(command)});
  }
  parts_.exec.command_batches().plan(group_);
  store::Outbox& outbox = parts_.storage.outbox();
  const std::string_view last = group_.back().arguments.back();
  const store::Outbox::Loan loan(outbox,
                                 {group_.front().arguments[0].data(), last.data() + last.size()});
  outbox.begin();
  size_t taken = 0;
  uint64_t offset = applied_;
  uint64_t database = 0;
  for (const Planned& planned : group_) {
    // A restore stops before the whole change that holds a flush.
    if (taken > 0 && planned.command != nullptr && is_flush(*planned.command)) break;
    if (!take(planned)) break;
    const size_t end = commands[taken++].end;
    if (feed_.is_within_transaction()) continue;
    offset = stream_.taken() - (commands.back().end - end);
    database = feed_.database();
  }
  const uint64_t bytes = offset - applied_;
  commit(offset, database);
  if (bytes > kLargePieceBytes) parts_.storage.budget().release_free_pages_for(outbox.open_bytes());
  outbox.end();
  replies_.clear();
  reader_.drop(taken);
}

void LocalApplier::commit(uint64_t offset, uint64_t database) {
  if (offset == applied_) return;
  const uint64_t from = std::exchange(applied_, offset);
  const uint64_t piece_from = stream_.taken() - piece_.size();
  LocalJournal& journal = parts_.storage.journal();
  if (!journal.status().is_on()) return;
  if (from >= piece_from) {
    JournalRequest append{
        .action = JournalRequest::Action::append,
        .id = stream_.id(),
        .offset = from,
        .bytes = take_from_piece(from - piece_from, offset - from),
        .floor = offset - offset % store::StoredJournal::kChunkBytes,  // spares most header writes
        .database = stream_database(database)};
    if (append.bytes.size() > kLargePieceBytes) skip_if_too_large(append);
    if (journal.serve(append).is_done()) return;
  }
  static_cast<void>(journal.serve({.action = JournalRequest::Action::stop}));
  events_.on_lost("the journal does not end where the stream continues");
}

// A large part takes the buffer along, so that it is freed before the batch is encoded.
std::string LocalApplier::take_from_piece(size_t at, size_t count) {
  if (count <= kLargePieceBytes) return piece_.substr(at, count);
  std::string bytes = std::exchange(piece_, piece_.substr(at + count));
  bytes.resize(at + count);
  bytes.erase(0, at);
  return bytes;
}

// The journal's bytes only serve this node's own followers. Without memory for them, the journal
// begins again behind the write.
void LocalApplier::skip_if_too_large(JournalRequest& append) const {
  Storage& storage = parts_.storage;
  const store::JournalStatus& now = storage.journal().status();
  const uint64_t encoded = storage.outbox().open_bytes() + append.bytes.size();
  if (encoded <= storage.budget().available()) return;
  if (!now.header.is_following || now.header.id != append.id || now.end != append.offset) return;
  parts_.runtime.log().write(LogLevel::warning,
                             "a large write of the source was applied, but could not be journalled "
                             "for lack of memory. If this standby has followers, they need a full "
                             "sync. Raise memory-limit to avoid that");
  append.action = JournalRequest::Action::reset;
  append.offset += append.bytes.size();
  append.floor.reset();
  append.bytes = storage.journal().missing_data();
}

bool LocalApplier::take(const Planned& planned) {
  const command::Command* const command = planned.command;
  if (!parcel_ && command != nullptr && command->spec->handler != nullptr &&
      command->has(command::write) && command->arity_fits(planned.arguments.size()) &&
      feed_.is_plain(planned.arguments)) [[likely]] {
    planned.session->db = static_cast<DbIndex>(feed_.database());
    return admits(command->spec->flags) && call(planned);
  }
  if (!parcel_) parcel_ = feed_.take(planned.arguments);
  if (is_halted_ || (parcel_ && !run_parcel(*planned.session, *parcel_))) return false;
  parcel_.reset();
  return true;
}

bool LocalApplier::run_parcel(Session& session, const Parcel& parcel) {
  resp::RequestReader reader;
  parcel.parse(reader);
  std::vector<Planned> commands;
  commands.reserve(parcel.commands);
  uint32_t flags = 0;
  for (const resp::RequestReader::Command& each : reader.commands()) {
    const std::span<const std::string_view> words = reader.arguments(each);
    const command::Command* const command = parts_.runtime.commands().find_original_request(words);
    if (command->spec->group == command::CommandGroup::transactions) continue;
    commands.push_back({.session = &session, .arguments = words, .command = command});
    flags |= command->spec->flags;
  }
  if (!admits(flags)) return false;
  session.db = parcel.db;
  for (const Planned& planned : commands) {
    if (call(planned)) continue;
    if (&planned == &commands.front()) return false;
    // No offset describes a part of a transaction.
    static_cast<void>(parts_.storage.journal().serve({.action = JournalRequest::Action::stop}));
    if (!is_halted_) events_.on_lost(problem_);
    return false;
  }
  return true;
}

bool LocalApplier::admits(uint32_t flags) {
  if ((flags & command::denyoom) == 0 || parts_.storage.memory_limit().make_room()) return true;
  pause(std::string(command::errors::kOutOfMemory));
  return false;
}

bool LocalApplier::call(const Planned& planned) {
  Dispatcher& dispatcher = parts_.exec.dispatcher();
  Session& session = *planned.session;
  const command::Command& command = *planned.command;
  if (is_flush(command)) [[unlikely]]
    log_flush(parts_.runtime, dispatcher.reporter(), session, command);
  const size_t start = replies_.size();
  resp::ReplyWriter reply(replies_, resp::Protocol::resp2);
  session.last_command = &command;
  dispatcher.call(session, command, planned.arguments, planned.key, reply);
  if (reply.errors() == 0) [[likely]]
    return true;
  std::string error;
  replies_.copy_to(error);
  const bool is_whole = start < error.size() && error[start] == '-';
  error = is_whole ? error.substr(start + 1, error.find('\r', start) - start - 1)
                   : std::string(reply.last_error_code());
  if (is_whole && is_worth_another_try(error)) {
    pause(std::move(error));
    return false;
  }
  const std::span<const std::string_view> words = planned.arguments;
  events_.on_refused(error, fmt::format("{} {}", words[0], words.size() > 1 ? words[1] : ""));
  return !is_halted_;
}

}  // namespace quoris::server
