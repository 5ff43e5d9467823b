#include "routing/shared_table.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "routing/node_queries.h"
#include "server/runtime/runtime.h"

namespace quoris::server {
namespace {

constexpr uint64_t kTicksPerHeartbeat = 10;
// The delay between two requests for a page doubles this often.
constexpr unsigned kRequestDoublingsMax = 4;
// How long synchronize() waits for nodes that answer but still read pages.
constexpr uint64_t kSyncTicksMax = 10;
// What an entry takes in a message besides its key and value.
constexpr size_t kEntryOverhead = 8;

struct SyncAnswer {
  NodeNumber node{0};
  bool is_complete = false;  // the node has the whole table of the node that asks

  static constexpr FieldList<&SyncAnswer::node, &SyncAnswer::is_complete> kFields{};
};

}  // namespace

bool SharedTable::is_peer(NodeNumber number) const {
  const topology::Member* const member = runtime_.cluster()->map().find(number);
  return member != nullptr && number != runtime_.cluster()->number() &&
         member->state != topology::MemberState::down;
}

void SharedTable::tick() {
  const Env& env = runtime_.env();
  static_cast<void>(env.timers.schedule(tick_delay_us(env, kTickUs), [this] { tick(); }));
  const topology::ClusterMap& map = runtime_.cluster()->map();
  for (auto peer = peers_.begin(); peer != peers_.end();) {
    const auto& [number, view] = *peer;
    if (is_peer(number) && view.boot >= map.find(number)->boot) {
      ++peer;
      continue;
    }
    erase(number, {}, {});
    peer = peers_.erase(peer);
  }
  for (const topology::Member& member : map.members) {
    if (!is_peer(member.number)) continue;
    Peer& peer = peers_.try_emplace(member.number, Peer{.boot = member.boot}).first->second;
    if (!peer.is_complete && ticks_ >= peer.request_tick) request_page(member.number, peer);
  }
  if (++ticks_ % kTicksPerHeartbeat == 0 && updates_ > 0) broadcast({});
  if (tick_listener_) tick_listener_();
}

// --- this node's table --------------------------------------------------------------------------

void SharedTable::send(NodeNumber to, Message message) {
  if (runtime_.cluster()->map().find(to) == nullptr) return;
  message.from = runtime_.cluster()->number();
  message.boot = runtime_.cluster()->boot();
  message.updates = updates_;
  runtime_.replication()->notify(to,
                                 {.kind = kind_, .subject = {}, .text = encode_fields(message)});
}

void SharedTable::broadcast(const Message& message) {
  for (const topology::Member& member : runtime_.cluster()->map().members) {
    if (is_peer(member.number)) send(member.number, message);
  }
}

void SharedTable::note_change(Entry entry) {
  const size_t bytes = entry.key.size() + entry.value.size() + kEntryOverhead;
  if (bytes > kBytesMax || entry.key.size() > kKeyBytesMax) return;
  changed_bytes_ += bytes;
  if (changed_bytes_ <= kBytesMax) changes_[std::move(entry.key)] = std::move(entry.value);
}

void SharedTable::send_changes() {
  if (!has_changes()) return;
  ++updates_;
  Message update{.type = Type::update};
  for (auto& [key, value] : std::exchange(changes_, {})) {
    update.entries.push_back({.key = key, .value = std::move(value)});
  }
  // Too many changes count as a lost update, so that each peer reads the pages at its own pace.
  broadcast(std::exchange(changed_bytes_, 0) <= kBytesMax ? update : Message{});
}

SharedTable::Version SharedTable::version() const {
  return {.boot = runtime_.cluster()->boot(), .updates = updates_ + (has_changes() ? 1 : 0)};
}

void SharedTable::send_page(NodeNumber to, const std::string& begin) {
  Message page{.type = Type::page, .begin = begin};
  size_t total = 0;
  list(begin, [&](Entry entry) {
    const size_t bytes = entry.key.size() + entry.value.size() + kEntryOverhead;
    if (bytes > kBytesMax || entry.key.size() > kKeyBytesMax) return true;
    total += bytes;
    if (total > kBytesMax) {
      page.end = std::move(entry.key);
      return false;
    }
    page.entries.push_back(std::move(entry));
    return true;
  });
  send(to, std::move(page));
}

// --- the tables of other nodes ------------------------------------------------------------------

bool SharedTable::has_version(NodeNumber owner, const Version& wanted) const {
  const auto peer = peers_.find(owner);
  return peer != peers_.end() && peer->second.is_complete && peer->second.boot == wanted.boot &&
         peer->second.updates >= wanted.updates;
}

void SharedTable::request_page(NodeNumber from, Peer& peer) {
  peer.request_tick = ticks_ + (uint64_t{1} << std::min(peer.requests++, kRequestDoublingsMax));
  send(from, {.type = Type::request, .begin = peer.next_page});
}

void SharedTable::receive(const member::Notification& notification) {
  if (notification.kind == sync_kind_) return answer_sync(notification);
  const auto message = decode_fields<Message>(notification.text);
  if (!message) return;
  if (message->type == Type::request) send_page(message->from, message->begin);
  if (is_peer(message->from)) take(*message);
}

void SharedTable::take(const Message& message) {
  Peer& peer = peers_[message.from];
  if (message.boot < peer.boot) return;
  if (message.boot > peer.boot) {
    erase(message.from, {}, {});
    peer = {.boot = message.boot};
  }
  const uint64_t expected = peer.updates + (message.type == Type::update ? 1 : 0);
  if (message.updates < expected) return;
  if (message.updates > expected) peer = {.boot = peer.boot};
  peer.updates = message.updates;
  if (message.type == Type::page && !peer.is_complete && message.begin == peer.next_page) {
    erase(message.from, message.begin, message.end);
    peer.next_page = message.end;
    peer.is_complete = message.end.empty();
    peer.requests = 0;
  }
  for (const Entry& entry : message.entries) {
    if (!entry.key.empty()) apply(message.from, entry);
  }
  // A request shows that the peer has just started, and may have missed this node's requests.
  const bool may_have_missed =
      message.type == Type::request && message.begin.empty() && peer.requests > 1;
  if (may_have_missed) peer.requests = 0;
  if (!peer.is_complete && peer.requests == 0) request_page(message.from, peer);
}

// --- synchronize --------------------------------------------------------------------------------

void SharedTable::synchronize(std::function<void()> done) {
  if (!in_round_.empty()) return next_round_.push_back(std::move(done));
  in_round_.push_back(std::move(done));
  round_tick_ = ticks_;
  begin_round();
}

// The query and its answer each follow a heartbeat on their link, which reveals any gap.
void SharedTable::begin_round() {
  send_changes();
  broadcast({});
  const std::vector<NodeNumber> nodes = queries_.serving_nodes();
  queries_.ask(sync_kind_, encode_fields(runtime_.cluster()->number()), nodes,
               [this, asked = nodes.size()](const std::vector<std::string>& answers) {
                 end_round(answers, asked);
               });
}

void SharedTable::answer_sync(const member::Notification& query) {
  const auto from = decode_fields<NodeNumber>(query.subject);
  if (!from) return;
  SyncAnswer answer{.node = runtime_.cluster()->number(), .is_complete = true};
  if (*from != answer.node) {
    send_changes();
    send(*from, {});
    answer.is_complete = peers_.contains(*from) && peers_.at(*from).is_complete;
  }
  queries_.answer(query, encode_fields(answer));
}

void SharedTable::end_round(const std::vector<std::string>& answers, size_t asked) {
  const bool is_in_sync = std::ranges::all_of(answers, [this](const std::string& bytes) {
    const SyncAnswer answer = decode_fields<SyncAnswer>(bytes).value_or(SyncAnswer());
    const auto peer = peers_.find(answer.node);
    return answer.is_complete && (peer == peers_.end() || peer->second.is_complete);
  });
  if (!is_in_sync && answers.size() == asked && ticks_ < round_tick_ + kSyncTicksMax) {
    return begin_round();
  }
  for (const auto& done : std::exchange(in_round_, std::exchange(next_round_, {}))) done();
  round_tick_ = ticks_;
  if (!in_round_.empty()) begin_round();
}

}  // namespace quoris::server
