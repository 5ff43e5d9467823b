#include "server/routing/remote_waits.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/router.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// Less: a lost word is made good for sooner; more: many who wait for long ask less.
constexpr uint64_t kAskAgainUs = 1'000'000;

// The delay of XREADGROUP CLAIM, as in Redis with the default `hz`. Less: more requests.
constexpr uint64_t kRetryClaimsUs = 100'000;

// The error for a client whose user may no longer do what it waits for. Empty: he may.
std::string refusal_of_waiter(Runtime& runtime, Exec& exec, const Session& session,
                              const std::vector<std::string>& words) {
  if (session.bound_by == nullptr) return {};
  const std::vector<std::string_view> request(words.begin(), words.end());
  const command::Command* const command = runtime.commands().find_original_request(request);
  const std::string refusal =
      exec.rights().refusal(session, Rights::Way::direct, *command, request);
  return refusal.empty() ? refusal : fmt::format("-{}\r\n", refusal);
}

}  // namespace

// --- where the client is ------------------------------------------------------------------------

void RemoteWaits::ask(Session& session, PartitionIndex partition, const command::Command& command,
                      std::span<const std::string_view> arguments) {
  RemoteRequestWriter request(RemoteRequestKind::blocking, session);
  request.number(raw(runtime_.cluster()->number()));
  request.number(0);
  request.words(arguments);
  Wait wait{.ticket = ++last_ticket_,
            .partition = partition,
            .words = {arguments.begin(), arguments.end()},
            .keys = {},
            .again = {},
            .filled = {},
            .is_read = !command.may_change_data(),
            .is_muted = session.muted(),
            .reply = {}};
  const SlotId slot = connections_.replies().open_slot(session);
  connections_.replies().hold(session);
  const bool is_read = wait.is_read;
  beginning_.emplace(last_ticket_, std::move(wait));
  router_.ask(session, partition, is_read, request.take(),
              [this, slot, ticket = last_ticket_](member::Outcome outcome, std::string&& reply) {
                Wait begun = std::move(beginning_.extract(ticket).mapped());
                BlockingAnswer answer;
                FieldReader reader(reply);
                if (outcome != member::Outcome::done || !reader.get(answer)) {
                  answer = BlockingAnswer();
                  answer.reply = std::move(reply);
                } else if (!reader.at_end() && !reader.get(begun.again)) {
                  begun.again = {};
                }
                begin(slot, std::move(begun), answer);
              });
}

void RemoteWaits::begin(SlotId slot, Wait wait, const BlockingAnswer& answer) {
  connections_.replies().fill(slot, std::string_view(answer.reply));
  Session* const session = connections_.clients().find(slot.session);
  if (!answer.waits || session == nullptr || session->is_leaving() || session->is_blocked()) return;
  const SessionId id = slot.session;
  const uint64_t ticket = wait.ticket;
  const bool is_muted = wait.is_muted;
  size_t bytes = sizeof(Wait);
  for (const std::string& word : wait.words) bytes += sizeof(std::string) + word.capacity();
  bytes += wait.again.memory();
  wait.type = answer.type;
  for (const uint32_t key : answer.keys) {
    if (key < wait.words.size()) wait.keys.push_back(key);
  }
  std::erase_if(wait.filled, [&](const std::string& word) { return !wait.awaits(word); });
  const WaitQueue queue = wait.queue();
  std::deque<std::string> for_line;
  if (!wait.is_reader()) for_line.swap(wait.filled);
  waits_.insert_or_assign(id, std::move(wait));
  connections_.clients().block(
      *session, 0,
      [this, id](resp::ReplyWriter& reply, UnblockReason reason) { end(id, reply, reason); },
      bytes);
  session->blocked().muted = is_muted;
  look_again_later();
  if (!queue.claim.empty()) retry_claims_later();
  if (answer.timeout_ms > 0) {
    end_after(static_cast<uint64_t>(answer.timeout_ms) * kUsPerMs, id, ticket);
  }
  ask_again(id);
  for (const std::string& key : for_line) wake_queue(key, queue);
}

void RemoteWaits::end_after(uint64_t timeout_us, SessionId id, uint64_t ticket) {
  static_cast<void>(runtime_.env().timers.schedule(timeout_us, [this, id, ticket] {
    const auto found = waits_.find(id);
    if (found == waits_.end() || found->second.ticket != ticket) return;
    runtime_.refresh_time();
    if (end_when_answered(id, UnblockReason::timeout)) return;
    connections_.clients().unblock(*connections_.clients().find(id), UnblockReason::timeout);
  }));
}

bool RemoteWaits::end_when_answered(SessionId id, UnblockReason reason) {
  const auto found = waits_.find(id);
  if (found == waits_.end() || !found->second.may_take()) return false;
  if (!found->second.over) found->second.over = reason;
  return true;
}

void RemoteWaits::fail_all() {
  std::vector<SessionId> failed;
  for (const auto& [id, wait] : waits_) {
    if (wait.is_read || !end_when_answered(id, UnblockReason::isolated)) failed.push_back(id);
  }
  for (const SessionId id : failed) {
    connections_.clients().unblock(*connections_.clients().find(id), UnblockReason::isolated);
  }
}

void RemoteWaits::look_again_later() {
  if (waits_.empty() || std::exchange(looks_again_, true)) return;
  static_cast<void>(runtime_.env().timers.schedule(kAskAgainUs, [this] {
    looks_again_ = false;
    if (!QUORIS_PLANTED("server: a blocked client relies on notifications")) look_again();
    look_again_later();
  }));
}

void RemoteWaits::retry_claims_later() {
  if (std::exchange(retries_claims_, true)) return;
  static_cast<void>(runtime_.env().timers.schedule(kRetryClaimsUs, [this] {
    retries_claims_ = false;
    const auto claims = [](const auto& each) { return !each.second.again.claim().empty(); };
    if (std::ranges::none_of(waits_, claims)) return;
    look_again(true);
    retry_claims_later();
  }));
}

void RemoteWaits::look_again(bool claims_only) {
  std::map<std::pair<std::string_view, WaitQueue>, Waits::iterator> first;
  std::map<uint64_t, SessionId> asking;  // by ticket
  for (auto at = waits_.begin(); at != waits_.end(); ++at) {
    Wait& wait = at->second;
    if (connections_.clients().find(at->first)->is_leaving()) continue;
    const bool claims = !wait.again.claim().empty();
    if (claims ? runtime_.is_paused() : claims_only) continue;
    for (const size_t key : wait.keys) {
      if (wait.is_reader()) {
        wait.note_filled(wait.words[key]);
        asking.emplace(wait.ticket, at->first);
        continue;
      }
      Waits::iterator& longest =
          first.try_emplace({wait.words[key], wait.queue()}, at).first->second;
      if (wait.ticket < longest->second.ticket) longest = at;
    }
  }
  for (const auto& [of, longest] : first) {
    longest->second.note_unseen(of.first);
    asking.emplace(longest->second.ticket, longest->first);
  }
  for (const auto& [ticket, id] : asking) ask_again(id);
}

bool RemoteWaits::Wait::awaits(std::string_view key) const {
  return std::ranges::any_of(keys, [&](size_t index) { return words[index] == key; });
}

void RemoteWaits::Wait::note_filled(std::string_view key) {
  if (std::ranges::find(filled, key) == filled.end()) filled.emplace_back(key);
}

void RemoteWaits::Wait::note_unseen(std::string_view key) {
  // Whether a stream has something for it, only its command can tell.
  if (is_for_stream()) return note_filled(key);
  if (std::ranges::find(unseen, key) == unseen.end()) unseen.emplace_back(key);
}

// A first one that is asking already keeps its place, and asks again when it has its answer.
void RemoteWaits::wake_queue(std::string_view key, const WaitQueue& queue, uint64_t behind) {
  auto first = waits_.end();
  for (auto at = waits_.begin(); at != waits_.end(); ++at) {
    const Wait& wait = at->second;
    if (wait.ticket <= behind || wait.type != queue.type) continue;
    if (first != waits_.end() && wait.ticket > first->second.ticket) continue;
    if (wait.again.group() != queue.group || wait.again.claim() != queue.claim) continue;
    if (!wait.awaits(key)) continue;
    if (wait.may_take() || !connections_.clients().find(at->first)->is_leaving()) first = at;
  }
  if (first == waits_.end()) return;
  first->second.note_filled(key);
  ask_again(first->first);
}

// Wakes the lines of all types, since the primary doesn't say what the key holds.
void RemoteWaits::wake(std::string_view key) {
  for (auto& [ticket, wait] : beginning_) {
    if (std::ranges::find(wait.words, key) != wait.words.end()) wait.note_filled(key);
  }
  std::map<uint64_t, SessionId> readers;  // by ticket
  std::set<WaitQueue> lines;
  for (auto& [id, wait] : waits_) {
    if (!wait.awaits(key)) continue;
    if (wait.is_reader()) {
      wait.note_filled(key);
      readers.emplace(wait.ticket, id);
    } else {
      lines.insert(wait.queue());
    }
  }
  for (const auto& [ticket, id] : readers) ask_again(id);
  for (const WaitQueue& queue : lines) wake_queue(key, queue);
}

std::vector<std::string_view> RemoteWaits::words_for(const Wait& wait, const std::string& key) {
  if (wait.again.is_set()) return wait.again.arguments(key);
  std::vector<std::string_view> words(wait.words.begin(), wait.words.end());
  for (const size_t index : wait.keys) words[index] = key;
  return words;
}

// Asks for the key that was filled first, which stands in place of all. One question at a time.
void RemoteWaits::ask_again(SessionId id) {
  Session* const session = connections_.clients().find(id);
  const auto found = waits_.find(id);
  if (session == nullptr || found == waits_.end()) return;
  Wait& wait = found->second;
  if (wait.asks || (wait.filled.empty() && wait.unseen.empty())) return;
  if (session->is_leaving()) return;  // an element would be lost with it
  if (!wait.is_read && runtime_.refuses_writes_of(*session)) return;
  wait.asks = true;
  wait.only_looks = wait.filled.empty();
  std::deque<std::string>& keys = wait.only_looks ? wait.unseen : wait.filled;
  wait.asked = std::move(keys.front());
  keys.pop_front();
  std::string refusal = refusal_of_waiter(runtime_, exec_, *session, wait.words);
  if (!refusal.empty()) {  // later: whoever waits behind him asks then, and may be refused as well
    static_cast<void>(runtime_.env().timers.schedule(
        0, [this, id, ticket = wait.ticket, refusal = std::move(refusal)]() mutable {
          on_answer(id, ticket, member::Outcome::uncertain, std::move(refusal));
        }));
    return;
  }
  RemoteRequestWriter request(RemoteRequestKind::blocking, *session);
  request.number(raw(runtime_.cluster()->number()));
  request.number(wait.type + uint64_t{1});
  request.word(wait.asked);
  auto ended = [this, id, ticket = wait.ticket](member::Outcome outcome, std::string&& reply) {
    on_answer(id, ticket, outcome, std::move(reply));
  };
  if (wait.only_looks) {
    request.words({});
    router_.look(*session, wait.partition, request.take(), ended);
  } else {
    request.words(words_for(wait, wait.asked));
    router_.ask(*session, wait.partition, wait.is_read, request.take(), ended);
  }
}

void RemoteWaits::on_answer(SessionId id, uint64_t ticket, member::Outcome outcome,
                            std::string&& reply) {
  const auto found = waits_.find(id);
  if (found == waits_.end() || found->second.ticket != ticket) return;
  Wait& wait = found->second;
  wait.asks = false;
  if (outcome == member::Outcome::uncertain) return serve(id, std::move(reply));
  BlockingAnswer answer;
  answer.waits = true;
  FieldReader reader(reply);
  if (outcome == member::Outcome::done && !reader.get(answer)) return;
  if (!answer.waits) {
    if (!wait.only_looks) return serve(id, std::move(answer.reply));
    wait.note_filled(wait.asked);
  }
  if (outcome == member::Outcome::unavailable && !wait.is_reader()) {
    // Its level lacks a copy, which those behind it may not need.
    wake_queue(wait.asked, wait.queue(), ticket);
  }
  if (wait.over)
    return connections_.clients().unblock(*connections_.clients().find(id), *wait.over);
  ask_again(id);
}

void RemoteWaits::serve(SessionId id, std::string&& reply) {
  Wait& wait = waits_.at(id);
  wait.reply = std::move(reply);
  wait.filled.clear();
  const WaitQueue queue = wait.queue();
  std::vector<std::string> keys;
  if (!wait.is_reader()) {
    for (const size_t index : wait.keys) keys.push_back(wait.words[index]);
  }
  connections_.clients().unblock(*connections_.clients().find(id), UnblockReason::ready);
  // There may be more than it took.
  for (const std::string& key : keys) wake_queue(key, queue);
}

void RemoteWaits::forget(SessionId id) {
  const auto left = waits_.extract(id);
  if (left.empty()) return;
  const Wait& wait = left.mapped();
  if (wait.is_reader()) return;
  // Where it was to ask, the next of the line does in the node's next turn.
  Notifier& notifier = shared_.notifier();
  if (wait.may_take()) notifier.notify_key_ready(runtime_.cluster()->number(), wait.asked);
  for (const std::string& key : wait.filled)
    notifier.notify_key_ready(runtime_.cluster()->number(), key);
}

void RemoteWaits::end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason) {
  const auto found = waits_.find(id);
  if (reason == UnblockReason::ready && found != waits_.end()) {
    reply.raw(found->second.reply);
  } else if (reason == UnblockReason::client_unblock) {
    reply.error(command::errors::kUnblocked);
  } else if (reason == UnblockReason::isolated) {
    reply.error(router_.cut_off_error(*connections_.clients().find(id)));
  } else {
    reply.null_array();
  }
  forget(id);
}

// --- where the keys are -------------------------------------------------------------------------

void RemoteWaits::note_interest(NodeNumber node, DbIndex db,
                                std::span<const std::string_view> keys) {
  for (const std::string_view key : keys) {
    if (interests_.size() >= kInterestsMax) return;
    interests_[{db, std::string(key)}].insert(node);
    exec_.set_remote_waiters(this);
  }
}

void RemoteWaits::key_filled(DbIndex db, std::string_view key) {
  const auto found = interests_.find({db, std::string(key)});
  if (found == interests_.end()) return;
  const std::set<NodeNumber> nodes = std::move(found->second);
  interests_.erase(found);
  if (interests_.empty()) exec_.set_remote_waiters(nullptr);
  for (const NodeNumber node : nodes) shared_.notifier().notify_key_ready(node, key);
}

}  // namespace quoris::server
