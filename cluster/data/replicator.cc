#include "cluster/data/replicator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/shown_keys.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/whole_writes.h"
#include "persistence/mutation_codec.h"

namespace quoris::data {

namespace {

// Walks that a node gives to another at the same time: more would only share the link.
constexpr size_t kWalksMax = 4;
// Walks go on while less than this waits to be sent, which the other side has to take in one
// turn.
constexpr size_t kWalkWaitingMax = size_t{1} << 20;

// Bytes of frames that are handled in a turn, of each member, and sent. More: a member that comes
// back has caught up sooner, and clients wait longer meanwhile.
constexpr size_t kBytesOfTurn = size_t{1} << 20;

// What is done in the store for them, in units of Breath: a megabyte may hold very many elements.
constexpr uint64_t kWorkOfTurn = 40'000;

// Walks beside clients go in slices of a part of a turn's work, with a rest behind each: so long
// for each command that ran here between the last two ticks, up to a most. More rest: clients wait
// less for a node that takes what it lacks; less: copies are in line sooner.
constexpr size_t kPartBesideClients = 4;
constexpr uint64_t kRestOfCommandUs = 250;
constexpr uint64_t kRestMaxUs = 10'000;

// A primary that said nothing for so long doesn't answer reads.
constexpr uint64_t kReadSilentUs = 80'000;

// Of the memory in which changes are encoded, from one to the next.
constexpr size_t kEncodedKept = size_t{64} << 10;

Bytes encoded(const Item& item) { return std::make_shared<const std::string>(encode_fields(item)); }

Owed::PartitionOf by_slot(uint16_t partitions) {
  return [partitions](std::string_view key) {
    return topology::partition_of(topology::slot_of(key), partitions);
  };
}

}  // namespace

Replicator::Replicator(const Parts& parts, uint16_t partitions)
    : Surroundings(parts.topics),
      parts_(parts),
      copies_(parts.store, parts.outbox, partitions),
      coordinator_(*this),
      offers_({.around = *this,
               .way = *this,
               .store = parts.store,
               .outbox = parts.outbox,
               .partitions = partitions,
               .partition_of = parts.partition_of ? parts.partition_of : by_slot(partitions)}),
      relief_(*this, partitions_),
      kept_values_(*this),
      review_(*this, partitions_),
      access_sync_(*this, parts.store, partitions_, partitions),
      touched_(partitions),
      asking_(partitions),
      is_working_(partitions) {
  for (uint16_t i = 0; i < partitions; ++i) {
    partitions_.push_back(
        std::make_unique<Partition>(static_cast<Surroundings&>(*this), PartitionIndex{i},
                                    Partition::Times{.lease_us = parts.lease_us}));
  }
  parts_.outbox.add_listener(*this);
}

void Replicator::restore(const std::vector<Mark>& marks, bool is_shortened, bool is_forgotten) {
  for (uint16_t i = 0; i < count(); ++i) {
    Copy& copy = partitions_[i]->copy();
    if (is_forgotten) {
      copy.forget();
    } else {
      copy.restore(i < marks.size() ? marks[i] : Mark(), is_shortened);
    }
  }
}

void Replicator::log_marks() {
  copies_.begin();
  for (uint16_t i = 0; i < count(); ++i) {
    copies_.keep(PartitionIndex{i}, partitions_[i]->copy().mark(), parts_.now_ms());
  }
  offers_.removals().keep_all(parts_.outbox, parts_.store.versions().last());
  copies_.end();
}

// --- clients ------------------------------------------------------------------------------------

void Replicator::submit(Command command, Ended ended) {
  at(command.partition).note_request(command.connection);
  coordinator_.submit(std::move(command), std::move(ended));
}

void Replicator::settle_later(PartitionIndex partition, const LocalRun& ran, const Ticket& ticket,
                              std::string&& content) {
  at(partition).leadership().settle_later(ran, ticket, std::move(content));
}

void Replicator::settle_all() {
  std::vector<Settled> settled;
  settled.swap(settled_);
  for (Settled& one : settled) {
    parts_.executor.settle(one.ticket, one.partition, one.outcome, std::move(one.content));
  }
}

// --- the cluster --------------------------------------------------------------------------------

void Replicator::note_boot(NodeNumber node, BootNumber boot) {
  Peer& peer = peer_of(node);
  if (boot <= peer.boot) return;
  peer.boot = boot;
  peer.pipe.restart();
  peer.held.clear();
  peer.round = 0;
  peer.told_newest = 0;
  peer.is_heard = false;
  peer.is_after_first_release = false;
  access_sync_.on_restart(node);
  drop_deferred_of(node);
  relief_.on_restart(node);
  kept_values_.on_restart(node);
  for (const auto& partition : partitions_) partition->on_restart(node);
  coordinator_.on_restart(node, boot);
}

void Replicator::on_map(const topology::ClusterMap& map) {
  if (map.version <= map_.version) return;
  // What was kept for those that are members no more.
  for (const topology::Member& member : map_.members) {
    if (map.find(member.number) != nullptr) continue;
    peers_.erase(member.number);
    drop_deferred_of(member.number);
    relief_.on_restart(member.number);
    kept_values_.on_restart(member.number);
  }
  map_ = map;
  lease_until_us_.reset();
  if (QUORIS_PLANTED("data: a start waits for no lease")) open();
  // First, because note_boot() sends lost reads again, in the new epoch.
  if (!QUORIS_PLANTED("data: a repeated read overtakes a hint")) offers_.look_again();
  for (const topology::Member& member : map_.members) {
    if (member.number != parts_.self) note_boot(member.number, member.boot);
  }
  const auto known = static_cast<uint16_t>(std::min(partitions_.size(), map_.partitions.size()));
  bool is_followed = true;
  for (uint16_t i = 0; i < known; ++i) {
    const topology::Partition& entry = map_.partitions[i];
    const topology::Partition& before = partitions_[i]->entry();
    if (entry.epoch == before.epoch) continue;
    // Whoever led it last may have changed what it told nobody.
    const bool goes_on =
        entry.primary == before.primary && raw(entry.epoch) == raw(before.epoch) + 1;
    is_followed = is_followed && goes_on;
    partitions_[i]->enter(entry, parts_.boot);
    touch(PartitionIndex{i});
  }
  refuse_outdated_deferred();
  if (!is_followed) kept_values_.lose_track();
  // In front of requests that may need them.
  offers_.look_again();
  coordinator_.look_again();
  for (auto& [node, peer] : peers_) handle_held(node);
}

bool Replicator::is_primary(NodeNumber node) const {
  return std::ranges::any_of(map_.partitions, [node](const topology::Partition& partition) {
    return partition.primary.node == node;
  });
}

void Replicator::hand_over(PartitionIndex partition, NodeNumber to) {
  if (!at(partition).is_led_here()) return;
  access_sync_.hurry(partition);
  at(partition).leadership().hand_over(to);
}

std::vector<NodeNumber> Replicator::successors(PartitionIndex partition) const {
  std::vector<NodeNumber> nodes;
  if (!at(partition).is_led_here()) return nodes;
  const Leadership& leadership = at(partition).leadership();
  for (const auto& [node, peer] : peers_) {
    if (peer.is_up && leadership.has_in_line(node)) nodes.push_back(node);
  }
  return nodes;
}

void Replicator::open() {
  lease_until_us_.reset();
  if (is_open_) return;
  is_open_ = true;
  for (uint16_t i = 0; i < count(); ++i) {
    partitions_[i]->open();
    touch(PartitionIndex{i});
  }
  for (auto& [node, peer] : peers_) handle_held(node);
  offers_.look_again();
  coordinator_.look_again();
}

void Replicator::on_link(NodeNumber member, bool is_up) {
  Peer& peer = peer_of(member);
  const bool was_up = std::exchange(peer.is_up, is_up);
  if (!is_up) {
    if (was_up && is_primary(member)) kept_values_.lose_track();
    return;
  }
  peer.pipe.resend();
  // In front of requests that may need them.
  offers_.look_again();
  coordinator_.look_again();
}

bool Replicator::on_turn(NodeNumber from, Turn turn) {
  // The pipe to a removed member is gone, and its last frames may still arrive.
  if (from < map_.next_number && map_.find(from) == nullptr) return true;
  note_boot(from, turn.from);
  const bool is_for_this =
      turn.to == parts_.boot || QUORIS_PLANTED("data: frames to an earlier process are handled");
  if (turn.from != peer_of(from).boot || !is_for_this) return true;
  peer_of(from).is_heard = true;
  peer_of(from).is_after_first_release = turn.is_after_first_release;
  peer_of(from).well_us = parts_.now_us();
  // A link that came up brings again what waits here.
  std::deque<Turn>& held = peer_of(from).held;
  while (!held.empty() && held.back().first >= turn.first) held.pop_back();
  held.push_back(std::move(turn));
  handle_held(from);
  return !std::exchange(peer_of(from).is_senseless, false);
}

bool Replicator::is_silent(PartitionIndex partition, uint64_t for_us) const {
  const topology::Partition* known = entry(partition);
  if (known == nullptr) return true;
  if (known->primary.node == parts_.self) return false;
  const auto peer = peers_.find(known->primary.node);
  return peer == peers_.end() || parts_.now_us() > peer->second.well_us + for_us;
}

std::vector<Followers> Replicator::followers() const {
  std::map<NodeNumber, Followers> found;
  for (const auto& partition : partitions_) {
    if (!partition->is_led_here()) continue;
    const auto look = [&](NodeNumber node) {
      if (node == parts_.self) return;
      Followers& one = found[node];
      one.node = node;
      ++one.copies;
      one.lag += partition->leadership().lacking_at(node);
      if (is_linked(node) && partition->leadership().has_in_line(node)) ++one.in_line;
    };
    const topology::Partition& entry = partition->entry();
    std::ranges::for_each(entry.replicas, look);
    for (const NodeNumber node : entry.future) {
      if (!topology::contains(entry.replicas, node)) look(node);
    }
  }
  std::vector<Followers> all;
  for (auto& [node, one] : found) {
    one.is_linked = is_linked(node);
    one.is_full = relief_.is_full(node);
    const auto peer = peers_.find(node);
    if (peer != peers_.end() && peer->second.pipe.untaken_bytes() > 0) {
      one.lag_bytes = peer->second.pipe.untaken_bytes();
      one.lag_us = peer->second.pipe.age_us(parts_.now_us());
    }
    all.push_back(one);
  }
  return all;
}

Walks Replicator::walks() const {
  Walks walks;
  for (const auto& partition : partitions_) {
    walks.given += partition->copy().giver().walks();
    walks.taken += partition->copy().is_walking() ? 1 : 0;
  }
  for (const auto& [node, peer] : peers_) walks.waiting += peer.walks.size();
  return walks;
}

// What was sent on a newer map waits until it is here: then each message is of an epoch that this
// node knows.
void Replicator::handle_held(NodeNumber from) {
  Peer& peer = peer_of(from);
  while (is_open_ && !peer.held.empty() && peer.held.front().map <= map_.version) {
    const bool is_long = parts_.store.breath().total() > worked_ + kWorkOfTurn;
    if (peer.handled > kBytesOfTurn || (is_long && peer.handled > 0)) {
      has_work_ = true;
      return;
    }
    const Turn turn = std::move(peer.held.front());
    peer.held.pop_front();
    peer.handled += turn.parts.size();
    const auto take = [&](std::string_view item) { return on_item(from, item); };
    if (!peer.pipe.receive(turn, take)) peer.is_senseless = true;
  }
}

bool Replicator::on_item(NodeNumber from, std::string_view bytes) {
  std::optional<Item> item = decode_fields<Item>(bytes);
  if (!item) return false;
  if (auto* answer = std::get_if<Answer>(&*item)) {
    if (!is_valid(answer->outcome)) return false;
    answers_.push_back(std::move(*answer));
  } else if (auto* said = std::get_if<CopyAnswer>(&*item)) {
    copy_answers_.emplace_back(from, std::move(*said));
  } else if (const auto* question = std::get_if<Question>(&*item)) {
    send(from, Confirmation{.round = question->round, .map = map_.version});
  } else if (const auto* newest = std::get_if<Newest>(&*item)) {
    if (newest->version > raw(kVersionMax)) return false;
    if (QUORIS_PLANTED("data: a clock doesn't pass what it hears")) return true;
    parts_.store.versions().observe(store::Version{newest->version});
  } else if (const auto* floor = std::get_if<Floor>(&*item)) {
    offers_.on_floor(from, *floor);
  } else if (const auto* full = std::get_if<Full>(&*item)) {
    relief_.on_full(from, *full);
  } else if (const auto* eased = std::get_if<Eased>(&*item)) {
    relief_.on_eased(from, *eased);
  } else if (const auto* following = std::get_if<Following>(&*item)) {
    kept_values_.on_following(from, *following);
  } else if (const auto* changed = std::get_if<Changed>(&*item)) {
    parts_.executor.on_changed(*changed);
  } else if (const auto* clocks = std::get_if<AccessClocks>(&*item)) {
    return access_sync_.on_clocks(*clocks);
  } else if (const auto* reads = std::get_if<AbandonedReads>(&*item)) {
    drop_abandoned(from, *reads);
  } else if (const auto* confirmation = std::get_if<Confirmation>(&*item)) {
    // Number 0 was asked to hear anything at all.
    if (confirmation->round == 0) return true;
    peer_of(from).round = confirmation->round;
    peer_of(from).round_map = confirmation->map;
    asking_.take([this](PartitionIndex index) { touch(index); });
  } else if (std::holds_alternative<LostPlace>(*item)) {
    if (QUORIS_PLANTED("data: a lost place is not noticed")) return true;
    for (const auto& partition : partitions_) partition->on_lost_place(from);
  } else {
    const auto partition = std::visit(
        [](const auto& message) {
          if constexpr (requires { message.where; }) return message.where.partition;
          return PartitionIndex{0};
        },
        *item);
    if (raw(partition) >= partitions_.size()) return false;
    const auto* request = std::get_if<Request>(&*item);
    if (request != nullptr && !(is_valid(request->read) && is_valid(request->write))) return false;
    if (request != nullptr) {
      if (refuse_if_withdrawn(from, *request)) return true;
      ++commands_;
      admit(from, std::move(*item));
      return true;
    }
    at(partition).on_item(from, *item);
    touch(partition);
  }
  return true;
}

// --- Surroundings -------------------------------------------------------------------------------

void Replicator::send(NodeNumber to, const Item& item) {
  QUORIS_ASSERT(to != parts_.self);
  peer_of(to).pipe.add(encoded(item));
}

void Replicator::send_change(NodeNumber to, const Bytes& item) {
  QUORIS_ASSERT(to != parts_.self);
  peer_of(to).pipe.add_change(item);
}

bool Replicator::is_linked(NodeNumber to) const {
  const auto peer = peers_.find(to);
  return peer != peers_.end() && peer->second.is_up;
}

bool Replicator::has_room(NodeNumber to) const {
  const auto peer = peers_.find(to);
  return peer != peers_.end() && peer->second.pipe.waiting_bytes() < kWalkWaitingMax;
}

bool Replicator::is_receiving(NodeNumber from) const {
  const auto peer = peers_.find(from);
  return peer != peers_.end() && peer->second.is_up && peer->second.pipe.has_begun_item();
}

bool Replicator::fits(NodeNumber to, size_t bytes) const {
  const auto peer = peers_.find(to);
  return peer != peers_.end() &&
         peer->second.pipe.waiting_bytes() + bytes <= parts_.waiting_bytes_max / 2;
}

bool Replicator::has_heard(NodeNumber node) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.is_heard;
}

void Replicator::offer_here(Offer offer) {
  requests_.emplace_back(std::move(offer));
  ++own_offers_;
}

// Asked in each turn in which walks wait.
bool Replicator::may_begin_walk(NodeNumber to) {
  std::set<PartitionIndex>& given = peer_of(to).given;
  std::erase_if(given, [&](PartitionIndex one) { return !at(one).copy().giver().walks_with(to); });
  return has_room(to) && given.size() < kWalksMax;
}

void Replicator::queue_walk(PartitionIndex partition, NodeNumber to) {
  std::deque<PartitionIndex>& walks = peer_of(to).walks;
  if (std::ranges::find(walks, partition) == walks.end()) walks.push_back(partition);
}

void Replicator::begin_walks() {
  for (auto& [node, peer] : peers_) {
    while (!peer.walks.empty() && may_begin_walk(node)) {
      const PartitionIndex next = peer.walks.front();
      peer.walks.pop_front();
      at(next).copy().giver().begin_asked_walk(node);
    }
  }
}

void Replicator::note_work(PartitionIndex partition) {
  has_work_ = true;
  if (is_working_[raw(partition)]) return;
  is_working_[raw(partition)] = true;
  working_.push_back(partition);
}

size_t Replicator::slice_bytes() const {
  const size_t bytes = parts_.walks.bytes_at_once;
  return walk_rest_us_ == 0 ? bytes : std::max<size_t>(bytes / kPartBesideClients, 1);
}

// A long slice has a longer rest behind it, but not one for which others would have to wait.
void Replicator::note_walked(size_t looks) {
  if (walk_rest_us_ == 0) return;
  const size_t slice = std::max<size_t>(parts_.walks.looks_of_turn / kPartBesideClients, 1);
  walk_looks_ -= std::min(walk_looks_, looks);
  const uint64_t rest_us = walk_rest_us_ * std::min(looks, 4 * slice) / slice;
  walk_from_us_ = std::max(walk_from_us_, parts_.now_us()) + rest_us;
}

// In turn, as much as a turn has time for.
void Replicator::work() {
  if (walk_rest_us_ != 0) {
    const bool may_begin = parts_.now_us() >= walk_from_us_;
    walk_looks_ =
        may_begin ? std::max<size_t>(parts_.walks.looks_of_turn / kPartBesideClients, 1) : 0;
  }
  size_t done = 0;
  size_t idle = 0;
  while (idle < working_.size()) {
    if (done >= parts_.walks.looks_of_turn) {
      has_work_ = true;
      return;
    }
    const PartitionIndex index = working_.front();
    working_.pop_front();
    const size_t step = at(index).work();
    done += step;
    if (step > 0) touch(index);
    if (at(index).copy().has_work()) {
      working_.push_back(index);
      idle = step > 0 ? 0 : idle + 1;
    } else {
      is_working_[raw(index)] = false;
    }
  }
}

void Replicator::note_written(PartitionIndex partition, uint64_t generation, uint64_t count,
                              bool is_mark) {
  (is_mark ? marks_written_ : written_)
      .push_back({.partition = partition, .generation = generation, .count = count});
}

uint64_t Replicator::ask_round(PartitionIndex partition) {
  asking_.add(partition);
  if (!is_round_open_) ++round_;
  is_round_open_ = true;
  return round_;
}

bool Replicator::has_confirmed(NodeNumber node, uint64_t round) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.round >= round &&
         peer->second.round_map <= map_.version;
}

void Replicator::answer(NodeNumber to, Answer answer) {
  if (to == parts_.self) {
    answers_.push_back(std::move(answer));
  } else {
    // In front: a frame may end behind the answer, and its client may write again at once.
    tell_newest(peer_of(to));
    send(to, Item(std::move(answer)));
  }
}

void Replicator::answer_for_copy(NodeNumber to, CopyAnswer answer) {
  if (to == parts_.self) {
    copy_answers_.emplace_back(to, std::move(answer));
  } else {
    send(to, Item(std::move(answer)));
  }
}

void Replicator::settle(PartitionIndex partition, const Ticket& ticket, Outcome outcome,
                        std::string&& content) {
  settled_.push_back({.partition = partition,
                      .ticket = ticket,
                      .outcome = outcome,
                      .content = std::move(content)});
}

void Replicator::report_move(PartitionIndex partition, Epoch epoch) {
  parts_.report_move(partition, epoch);
}

void Replicator::report_loss(PartitionIndex partition) {
  ++figures_.losses;
  parts_.log(
      fmt::format("Partition {}: no copy is sure to have all that was answered; the best "
                  "one that is left was taken",
                  raw(partition)));
}

void Replicator::report_difference(PartitionIndex partition) {
  parts_.log(
      fmt::format("Partition {}: this node's copy differs from the primary's; it is brought into "
                  "line",
                  raw(partition)));
}

// --- Coordinator::Way ---------------------------------------------------------------------------

const topology::Partition* Replicator::entry(PartitionIndex partition) const {
  return is_open_ && raw(partition) < map_.partitions.size() ? &map_.partitions[raw(partition)]
                                                             : nullptr;
}

bool Replicator::is_current(const topology::Primary& primary) const {
  if (primary.node == parts_.self) return primary.boot == parts_.boot;
  const auto peer = peers_.find(primary.node);
  // Without a link it is not sent: then it surely hasn't run if the node turns out to be dead.
  return peer != peers_.end() && peer->second.is_up && peer->second.boot == primary.boot &&
         !peer->second.pipe.is_full();
}

void Replicator::ask_copies(CopyQuestion question) {
  // One that is busy answers by itself, and a large value takes its time.
  const topology::Partition& asked = map_.partitions[raw(question.where.partition)];
  const bool is_early = QUORIS_LIMIT(kEarlyAgreementPoint, false, true) || is_slow_move(asked);
  if (!is_early && !is_silent(question.where.partition, kReadSilentUs)) return;
  for (const topology::Member& member : map_.members) {
    const NodeNumber node = member.number;
    if (!topology::contains(asked.replicas, node) && !topology::contains(asked.future, node)) {
      continue;
    }
    if (node == parts_.self) {
      requests_.emplace_back(question);
    } else if (is_linked(node) && has_heard(node)) {
      send(node, Item(question));
    }
  }
}

// --- a turn -------------------------------------------------------------------------------------

void Replicator::on_batch(std::span<const store::Mutation> batch) {
  offers_.on_batch(batch);
  if (copies_.is_writing()) return;
  const DbIndex first = batch.front().db;
  if (std::ranges::all_of(batch, [first](const auto& one) { return one.db == first; })) {
    return on_own_change(first, batch);
  }
  // A batch over several partitions is a change in each.
  std::map<DbIndex, std::vector<store::Mutation>> by_partition;
  for (const store::Mutation& mutation : batch) by_partition[mutation.db].push_back(mutation);
  for (const auto& [db, mutations] : by_partition) on_own_change(db, mutations);
}

void Replicator::on_own_change(DbIndex db, std::span<const store::Mutation> batch) {
  if (raw(db) >= count()) return;  // no partition's
  kept_values_.note(batch);
  const size_t size_max = persistence::MutationEncoder::size_max(batch);
  if (encoded_.size() < size_max) encoded_.resize(size_max);
  persistence::MutationEncoder encoder;
  const char* const end = encoder.encode(batch, encoded_.data());
  const std::string_view bytes(encoded_.data(), static_cast<size_t>(end - encoded_.data()));
  const PartitionIndex partition{raw(db)};
  at(partition).on_own_change(std::make_shared<const std::string>(bytes));
  if (tells(LogTopic::replication)) {
    tell(LogTopic::replication, "partition {}: change {} was made, {} bytes in epoch {}: {}",
         raw(db), at(partition).copy().mark().place.count, bytes.size(),
         raw(at(partition).entry().epoch), shown_keys(batch));
  }
  if (encoded_.size() > kEncodedKept) encoded_ = std::string();
  touch(partition);
}

void Replicator::tick() {
  follow_busy_peers();
  lease_until_us_.reset();
  walk_rest_us_ = std::min(std::exchange(commands_, 0) * kRestOfCommandUs, kRestMaxUs);
  awaiting_ = 0;
  for (uint16_t i = 0; i < count(); ++i) {
    if (partitions_[i]->is_at_rest()) continue;
    awaiting_ += partitions_[i]->copy().awaiting();
    partitions_[i]->tick();
    touch(PartitionIndex{i});
  }
  for (auto& [node, peer] : peers_) {
    if (peer.is_up && peer.pipe.is_idle()) peer.well_us = parts_.now_us();
  }
  offers_.tick();
  coordinator_.tick();
  access_sync_.tick();
  compare_next();
  if (!is_comparing_paused_) review_.go_on(parts_.compare_every_us);
}

// Partitions take turns, so that each is compared once in the interval.
void Replicator::compare_next() {
  const uint64_t now_us = parts_.now_us();
  if (parts_.compare_every_us == 0 || is_comparing_paused_ || compared_us_ == 0) {
    compared_us_ = now_us;
    return;
  }
  const uint64_t step_us = std::max<uint64_t>(parts_.compare_every_us / count(), 1);
  const uint64_t due = std::min<uint64_t>((now_us - compared_us_) / step_us, count());
  if (due == 0) return;
  compared_us_ = now_us;
  for (uint64_t i = 0; i < due; ++i) {
    compare_copies(PartitionIndex{next_compared_});
    next_compared_ = static_cast<uint16_t>((next_compared_ + 1U) % count());
  }
}

// What the log has by now.
void Replicator::take_log() {
  const uint64_t end = parts_.journal.appended();
  for (Written& written : written_) {
    written.position = end;
    logging_.push_back(written);
  }
  for (Written& written : marks_written_) {
    written.position = end;
    syncing_.push_back(written);
  }
  const bool wants_sync = offers_.take_log(end, parts_.journal.synced());
  if (wants_sync || !marks_written_.empty()) parts_.journal.request_sync();
  written_.clear();
  marks_written_.clear();
  const auto take = [this](std::deque<Written>& waiting, uint64_t position, bool is_mark) {
    while (!waiting.empty() && waiting.front().position <= position) {
      const Written& written = waiting.front();
      at(written.partition).on_logged(written.generation, written.count, is_mark);
      touch(written.partition);
      waiting.pop_front();
    }
  };
  take(logging_, parts_.journal.acknowledged(), false);
  take(syncing_, parts_.journal.synced(), true);
}

void Replicator::run() {
  lease_until_us_.reset();
  has_work_ = false;
  for (auto& [node, peer] : peers_) handle_held(node);
  while (!requests_.empty()) {
    std::variant<Request, Offer, CopyQuestion> own = std::move(requests_.front());
    requests_.pop_front();
    if (auto* request = std::get_if<Request>(&own)) {
      admit(parts_.self, Item(std::move(*request)));
      continue;
    }
    if (std::holds_alternative<Offer>(own)) --own_offers_;
    std::visit(
        [this](const auto& one) {
          at(one.where.partition).on_item(parts_.self, one);
          touch(one.where.partition);
        },
        own);
  }
  serve_deferred();
  work();
}

void Replicator::on_turn_end() {
  lease_until_us_.reset();
  take_log();
  touched_.take([this](PartitionIndex index) { at(index).end_turn(); });
  begin_walks();
  std::deque<Answer> answers;
  answers.swap(answers_);
  for (Answer& answer : answers) {
    if (answer.id >= Offers::kStampsFrom) {
      offers_.on_answer(answer);
    } else {
      coordinator_.on_answer(std::move(answer));
    }
  }
  for (auto& [from, answer] : std::exchange(copy_answers_, {})) {
    coordinator_.on_copy_answer(from, std::move(answer));
  }
  settle_all();
  kept_values_.end_turn();
  if (std::exchange(is_round_open_, false)) {
    for (const topology::Member& member : map_.members) {
      if (is_linked(member.number)) send(member.number, Question{.round = round_});
    }
  }
  flush();
}

void Replicator::tell_newest(Peer& peer) {
  if (!peer.is_heard) return;
  const uint64_t newest = raw(parts_.store.versions().last());
  if (std::exchange(peer.told_newest, newest) == newest) return;
  peer.pipe.add(encoded(Newest{.version = newest}));
}

void Replicator::flush() {
  worked_ = parts_.store.breath().total();
  if (!is_open_) return;
  const uint64_t now_us = parts_.now_us();
  for (auto& [node, peer] : peers_) {
    peer.handled = 0;
    peer.pipe.note_time(now_us);
    Turn turn{.from = parts_.boot, .to = peer.boot, .map = map_.version, .parts = {}};
    for (size_t bytes = 0; peer.is_up && peer.pipe.next(turn); bytes += turn.parts.size()) {
      if (!parts_.network.send(node, turn)) {
        peer.pipe.take_back(turn);
        break;
      }
      if (bytes < kBytesOfTurn || !peer.pipe.has_more()) continue;
      has_work_ = true;
      break;
    }
  }
}

}  // namespace quoris::data
