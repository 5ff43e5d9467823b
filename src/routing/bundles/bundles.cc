#include "routing/bundles/bundles.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/contract/bundle.h"
#include "routing/bundles/bundle_runner.h"
#include "routing/command_order.h"
#include "routing/driver.h"
#include "routing/reply_groups.h"
#include "routing/shared_data.h"
#include "routing/tracing/tracer.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// The primary only estimates the size of the replies, so this limits the effect of an error.
constexpr size_t kBundleReadsMax = 16;

// An expansion costs a round trip. So the connection then avoids its cause for this many commands.
constexpr uint64_t kUnbundledCommands = 4096;

// At the primary, fewer writes save less than a request costs.
constexpr size_t kLocalBundleWritesMin = 8;

// A larger command gains little, and is charged to its connection by its own size.
bool has_one_key_and_is_small(const command::Command& command, Bundles::Arguments arguments) {
  return total_length(arguments) < ReplyQueue::kChargedMin &&
         (has_one_key(command) || arguments.size() == 2);
}

// Returns true if the buffered commands are all writes that fit one bundle, or begin with a full
// one. Any other command behind the bundle could not run in place.
bool has_run_of_writes(Session& session, const command::CommandTable& table) {
  const size_t count =
      std::min<size_t>(session.input_end() - session.next_command(), SegmentJournal::kCommandsMax);
  if (count < kLocalBundleWritesMin) return false;
  const resp::RequestReader& reader = session.reader();
  for (size_t i = 0; i < count; ++i) {
    const auto arguments = reader.arguments(reader.commands()[session.progress.executed + i]);
    const command::Command* const one = table.find(arguments.front());
    if (one == nullptr || !one->has(command::bundle_write) || may_unblock(*one) ||
        !has_one_key_and_is_small(*one, arguments)) {
      return false;
    }
  }
  return true;
}

}  // namespace

struct Bundles::Sent final : member::Segment, std::enable_shared_from_this<Sent> {
  explicit Sent(Bundles& bundles)
      : owner(bundles),
        journal(bundles.journal_),
        first_slot(bundles.first_slot_),
        began_ns(bundles.began_ns_) {}

  [[nodiscard]] uint32_t size() const override {
    return static_cast<uint32_t>(journal.entries().size());
  }

  [[nodiscard]] std::vector<member::SegmentEntry> expand() override {
    return owner.expand(shared_from_this());
  }

  [[nodiscard]] SlotId slot(size_t index) const {
    return {.session = first_slot.session, .number = first_slot.number + index};
  }

  Bundles& owner;
  SegmentJournal journal;
  SlotId first_slot;
  uint64_t began_ns;
  ReplyGroups::Handle group;  // of the first slot
  size_t cost = 0;            // in the window of open requests
  uint32_t ended_commands = 0;
};

Bundles::Bundles(const Parts& parts) : parts_(parts), replies_(parts.connections.replies()) {}

// --- which commands -----------------------------------------------------------------------------

bool Bundles::is_sharded() const { return parts_.runtime.partitions() > 1; }

bool Bundles::is_suitable(const Session& session, PartitionIndex partition) const {
  const auto is_quorum = [](Level one) { return one == Level::quorum || one == Level::strong; };
  member::Replication& replication = parts_.shared.replication();
  // The outbox is open for a command inside another one (CONSISTENCY QUORUM SET k v).
  return is_quorum(session.consistency.read) && is_quorum(session.consistency.write) &&
         may_have_segments(session) && !session.policy.has_fixed_routes &&
         session.next_command() >= session.bundles_from &&
         parts_.runtime.client_mode(session.port) != ClusterClientMode::slots &&
         !parts_.storage.outbox().is_open() && !parts_.shared.tracer().is_between() &&
         (!replication.requests().is_primary(partition) ||
          (parts_.storage.outbox().text() != nullptr && !is_sharded()));
}

bool Bundles::is_suitable(const command::Command& command) const {
  if (command.has(command::uses_links) && is_sharded()) return false;
  if (command.may_change_data()) return command.has(command::bundle_write);
  // Even an MGET of one key is a split read.
  if (command.spec->split != command::Split::none && is_sharded()) return false;
  return command.first_key == 1 && command.has(command::readonly) && may_be_segment_entry(command);
}

bool Bundles::has_suitable_successor(Session& session, Slot slot) const {
  if (session.input_end() <= session.next_command() + 1) return false;
  const resp::RequestReader& reader = session.reader();
  const Arguments arguments = reader.arguments(reader.commands()[session.progress.executed + 1]);
  if (is_sharded() &&
      (arguments.size() < 2 || parts_.runtime.key_layout().slot_of(arguments[1]) != slot))
    return false;
  const command::Command* const next = parts_.runtime.commands().find(arguments.front());
  return next != nullptr && is_suitable(*next) && has_one_key_and_is_small(*next, arguments);
}

// Only the primary of the only partition serves blocked clients between requests. It returns a
// bundle that would overtake one.
bool Bundles::ends_bundle(const Session& session, const command::Command& command) const {
  if (!may_unblock(command) || is_sharded()) return false;
  member::Replication& replication = parts_.shared.replication();
  return session.next_command() < session.inner_pushes_from ||
         replication.requests().is_primary(PartitionIndex{0});
}

// A bundle that had to wait as a whole would delay its writes of a lower rank, and so all later
// bundles. With one partition, the lane keeps the order of all ranks.
bool Bundles::may_start(const Session& session, const command::Command& command) {
  if (!is_sharded() || QUORIS_PLANTED("bundles: a write joins without waiting for lower ranks")) {
    return true;
  }
  const WriteRank rank = rank_of(session, command);
  if (!admitted_[raw(rank)]) {
    admitted_[raw(rank)] = parts_.shared.replication().requests().may_start(
        raw(session.id()),
        {.partition = partition_,
         .order = {.rank = rank, .is_strict = session.strict_order, .slot = key_slot_}});
  }
  return admitted_[raw(rank)];
}

// --- growing ------------------------------------------------------------------------------------

bool Bundles::begin(Session& session, const command::Command& command, Arguments arguments,
                    PlannedKey key) {
  const PartitionIndex partition{raw(key.db)};
  if (!has_suitable_successor(session, key.slot) || ends_bundle(session, command) ||
      !is_suitable(command) || !has_one_key_and_is_small(command, arguments) ||
      !is_suitable(session, partition)) {
    return false;
  }
  member::Requests& requests = parts_.shared.replication().requests();
  if (requests.is_primary(partition) && !has_run_of_writes(session, parts_.runtime.commands()) &&
      !requests.is_behind_request(partition, raw(session.id()))) {
    return false;
  }
  commands_max_ =
      std::min(SegmentJournal::kCommandsMax, parts_.shared.backpressure().room_for(session));
  if (commands_max_ < 2) return false;
  replies_.close_growing_slot();
  partition_ = partition;
  key_slot_ = key.slot;
  admitted_.reset();
  if (!may_start(session, command)) return false;
  first_slot_ = replies_.open_growing_slot(session, *this);
  session_ = &session;
  began_ns_ = parts_.exec.dispatcher().clock_ns();
  journal_.restart(session, partition);
  add(command, arguments);
  return true;
}

bool Bundles::keeps_growing(const command::Command* command) {
  if (command != nullptr && is_suitable(*command)) return true;
  replies_.close_growing_slot();
  return false;
}

bool Bundles::append(const command::Command& command, Arguments arguments, PlannedKey key) {
  // The output has the error of a command in between that this node has refused.
  const bool is_next =
      session_->out().empty() || QUORIS_PLANTED("bundles: a reply overtakes a local error");
  const bool is_in_slot =
      key.slot == key_slot_ || QUORIS_PLANTED("bundles: a command of another slot joins");
  if (!is_next || !is_in_slot || !has_one_key_and_is_small(command, arguments) ||
      !may_start(*session_, command)) {
    replies_.close_growing_slot();
    return false;
  }
  replies_.open_next_slot(*session_);
  if (!command.may_change_data()) ++stats_.appended_reads;
  add(command, arguments);
  return true;
}

void Bundles::add(const command::Command& command, Arguments arguments) {
  journal_.add({.write = session_->consistency.write,
                .rank = rank_of(*session_, command),
                .is_read = !command.may_change_data()},
               *session_, arguments);
  last_command_ = session_->next_command();
  const size_t commands = journal_.entries().size();
  if (commands >= commands_max_ || commands - journal_.writes() >= kBundleReadsMax ||
      journal_.bytes() >= SegmentJournal::kBytesMax || ends_bundle(*session_, command)) {
    replies_.close_growing_slot();
  }
}

void Bundles::on_close() {
  Session& session = *std::exchange(session_, nullptr);
  const auto bundle = std::make_shared<Sent>(*this);
  Backpressure& backpressure = parts_.shared.backpressure();
  bundle->group = parts_.driver.reply_groups().join(
      session, first_slot_, backpressure.open_requests(), began_ns_, nullptr, last_command_);
  bundle->cost = backpressure.open_segment(session, bundle->size(), 0, journal_.bytes());
  parts_.driver.begin_writes(session, journal_.writes());
  member::Requests& requests = parts_.shared.replication().requests();
  member::Command command = bundle->size() == 1 ? journal_.command_at(0) : journal_.bundle();
  if (is_sharded()) command.order.slot = key_slot_;
  if (bundle->size() == 1) return requests.submit(std::move(command), callback_of(bundle, 0));

  QUORIS_REACHED("server: a pipeline is forwarded as a bundle");
  ++stats_.bundles;
  stats_.commands += bundle->size();
  command.bundle = bundle.get();
  command.now_us = began_ns_ / kNsPerUs;
  requests.submit(std::move(command),
                  [this, bundle](member::Outcome outcome, std::string&& answer) {
                    on_ended(*bundle, outcome, std::move(answer));
                  });
}

// --- outcomes -----------------------------------------------------------------------------------

void Bundles::on_ended(Sent& bundle, member::Outcome outcome, std::string&& answer) {
  const SegmentJournal& journal = bundle.journal;
  const uint32_t commands = bundle.size();
  if (outcome != member::Outcome::done || !member::is_bundle_answer(answer)) [[unlikely]] {
    QUORIS_REACHED("server: a bundle fails");
    // Any other answer comes from a primary that could not read the bundle, and has run nothing.
    if (outcome == member::Outcome::done) outcome = member::Outcome::refused;
    for (size_t i = 0; i < commands; ++i) {
      const size_t own = QUORIS_PLANTED("bundles: all commands fail like the first") ? 0 : i;
      const bool is_refused =
          outcome == member::Outcome::uncertain && journal.entries()[own].is_read;
      end_command(bundle, i, is_refused ? member::Outcome::refused : outcome, {});
    }
    return;
  }
  parts_.shared.backpressure().close_request(bundle.cost, commands);
  parts_.driver.end_all(bundle.first_slot.session, journal, bundle.began_ns);
  // The first slot takes all replies, so they need not be told apart.
  for (size_t i = 1; i < commands; ++i) replies_.fill(bundle.slot(i), std::string_view());
  answer.erase(0, member::kBundleMark.size());
  parts_.driver.reply_groups().fill(bundle.group, bundle.first_slot, std::move(answer));
}

std::vector<member::SegmentEntry> Bundles::expand(const SentPtr& bundle) {
  ++stats_.expanded;
  if (Session* const session = parts_.connections.clients().find(bundle->first_slot.session)) {
    const auto is_push = [](const auto& entry) { return entry.rank == WriteRank::push; };
    const auto inner = bundle->journal.entries().first(bundle->size() - 1);
    const bool may_be_blocked = !is_sharded() && std::ranges::any_of(inner, is_push);
    (may_be_blocked ? session->inner_pushes_from : session->bundles_from) =
        session->next_command() + QUORIS_LIMIT(kBundleExpansionPoint, kUnbundledCommands, 0);
  }
  std::vector<member::SegmentEntry> entries;
  entries.reserve(bundle->size());
  for (size_t i = 0; i < bundle->size(); ++i) {
    entries.push_back({.command = bundle->journal.command_at(i), .ended = callback_of(bundle, i)});
  }
  return entries;
}

member::Ended Bundles::callback_of(const SentPtr& bundle, size_t index) {
  return [this, bundle, index](member::Outcome outcome, std::string&& reply) {
    end_command(*bundle, index, outcome, std::move(reply));
  };
}

void Bundles::end_command(Sent& bundle, size_t index, member::Outcome outcome,
                          std::string&& reply) {
  if (++bundle.ended_commands == bundle.size()) {
    parts_.shared.backpressure().close_request(bundle.cost, bundle.size());
  }
  const bool is_write = !bundle.journal.entries()[index].is_read;
  Response response{.outcome = outcome, .reply = std::move(reply)};
  parts_.driver.end_one(bundle.first_slot.session, asked_at(bundle.journal.levels(), is_write),
                        bundle.began_ns, response);
  SlotId slot = bundle.slot(index);
  if (response.reply.starts_with('-')) [[unlikely]] {
    const member::Command failed = bundle.journal.command_at(index);
    std::vector<std::string_view> words;
    RemoteRequestReader(failed.content).words(words);
    if (!words.empty()) slot.command = parts_.runtime.commands().find_original_request(words);
  }
  if (index > 0) return replies_.fill(slot, std::string_view(response.reply));
  parts_.driver.reply_groups().fill(bundle.group, bundle.first_slot, std::move(response.reply));
}

}  // namespace quoris::server
