#include "cluster/data/giver.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/offers.h"

namespace quoris::data {

namespace {

// A walk of which nothing is heard for so long is given up.
constexpr uint64_t kWalkSilenceUs = 5'000'000;

// Stretches whose hashes were sent before the first of them is through. More: less waiting for the
// other side, which has to look at as many in one turn.
constexpr uint32_t kStretchesAhead = 4;

// What a change that is remembered costs beside its bytes.
constexpr size_t kRecentOverhead = 128;

// Bytes that are sent count like a look at one key; and a value counts like so many, for whoever
// takes it spends as much longer on it than a look takes here.
constexpr size_t kBytesOfLook = 128;
constexpr size_t kLooksOfValue = 30;

// Of changes that wait for the next part of a value. Past it the walk is given up: the other side
// takes too little, and asks again.
constexpr size_t kLeafPendingMax = size_t{64} << 20;

}  // namespace

void Giver::begin_epoch(Epoch epoch) {
  epoch_ = epoch;
  tails_.clear();
  walks_.clear();
  asked_.clear();
  installing_.clear();
}

// --- the last changes ----------------------------------------------------------------------------

void Giver::remember(Epoch epoch, Bytes batch) {
  QUORIS_INVARIANT(epoch == mark_.place.synced);
  note_change(*batch);
  const size_t bytes = batch->size() + kRecentOverhead;
  recent_.push_back({.epoch = epoch, .count = mark_.place.count, .batch = std::move(batch)});
  around_.backlog().add(index_, bytes);  // which may forget it at once
}

void Giver::note_change(std::string_view batch) {
  const auto has_begun = [](const auto& walk) { return walk.second.leaf != nullptr; };
  if (std::ranges::none_of(walks_, has_begun)) [[likely]]
    return;
  const auto mutations = around_.copies().read(index_, batch);
  if (!mutations) return;
  std::erase_if(walks_, [&](const auto& given) {
    if (!has_begun(given)) return false;
    given.second.leaf->on_change(*mutations);
    return given.second.leaf->pending() > kLeafPendingMax;
  });
}

void Giver::forget_oldest() {
  if (!recent_.empty()) recent_.pop_front();
}

bool Giver::has_tail(NodeNumber to, uint64_t count) const {
  if (count < (recent_.empty() ? mark_.place.count : recent_.front().count - 1)) return false;
  size_t bytes = 0;
  for (const Recent& change : recent_) {
    if (change.count > count) bytes += change.batch->size() + kRecentOverhead;
  }
  return bytes == 0 || around_.peers().fits(to, bytes);
}

// --- other copies --------------------------------------------------------------------------------

void Giver::give(NodeNumber to, uint64_t request, const Mark& mark, uint64_t keys) {
  QUORIS_INVARIANT(to != around_.self());
  QUORIS_INVARIANT(mark_.state != CopyState::partial);
  forget(to);
  const bool is_sound = mark.state != CopyState::partial ||
                        QUORIS_PLANTED("data: a copy that is no prefix gets a tail");
  const bool is_prefix = is_sound && mark_.passed(mark.place);
  const bool gets_tail = is_prefix && has_tail(to, mark.place.count) &&
                         !QUORIS_FAULT_POINT("data: a resync replaces the backlog");
  around_.tell(LogTopic::repair, "partition {}: node {} is at change {} of {} and gets {}",
               raw(index_), raw(to), mark.place.count, mark_.place.count,
               gets_tail ? "the changes since" : "what differs");
  if (gets_tail) {
    if (mark.place.count == mark_.place.count) return send_end(to, request);
    tails_[to] = {.request = request, .count = mark.place.count, .keys = keys};
    return around_.scheduler().note_work(index_);
  }
  if (around_.copies().is_empty(index_)) {
    around_.offers().tell_removals(to, where(), request);
    return send_end(to, request, true);
  }
  ask_for_walk(to, {.request = request, .keys = keys});
}

void Giver::ask_for_walk(NodeNumber to, const Asked& asked) {
  if (around_.scheduler().may_begin_walk(to)) return begin_walk(to, asked);
  asked_[to] = asked;
  around_.scheduler().queue_walk(index_, to);
}

void Giver::begin_asked_walk(NodeNumber to) {
  const auto asked = asked_.find(to);
  if (asked == asked_.end()) return;
  const Asked found = asked->second;
  asked_.erase(asked);
  begin_walk(to, found);
}

void Giver::begin_walk(NodeNumber to, const Asked& asked) {
  const uint64_t keys = std::max<uint64_t>(around_.copies().size(index_), asked.keys);
  walks_[to] = {.request = asked.request,
                .bits = leaf_bits_for(keys, around_.walk_sizes().keys_of_leaf),
                .differing = {},
                .at_us = around_.now_us()};
  around_.scheduler().note_walk(index_, to);
  around_.scheduler().note_work(index_);
}

void Giver::tick() {
  // A large value may be on its way for long.
  for (auto& [to, walk] : walks_) {
    if (!around_.peers().has_room(to)) walk.at_us = around_.now_us();
  }
  std::erase_if(walks_, [this](const auto& given) {
    return around_.now_us() > given.second.at_us + kWalkSilenceUs;
  });
}

void Giver::send_end(NodeNumber to, uint64_t request, bool is_empty) {
  Peers& peers = around_.peers();
  std::optional<ResultSnapshot> snapshot = results_.snapshot();
  if (snapshot && peers.is_after_first_release(to)) {
    peers.send(
        to, ResyncResults{.where = where(), .request = request, .snapshot = std::move(*snapshot)});
  }
  peers.send(to, InLine{.where = where(), .request = request, .mark = mark_, .is_empty = is_empty});
}

size_t Giver::work() {
  for (auto tail = tails_.begin(); tail != tails_.end(); ++tail) {
    const auto [to, given] = *tail;
    if (!around_.peers().has_room(to)) continue;
    const size_t done = continue_tail(to, tail->second);
    if (tail->second.count == mark_.place.count) {
      send_end(to, given.request);
      tails_.erase(tail);
    } else if (done == 0) {
      // What comes next is forgotten by now.
      tails_.erase(tail);
      ask_for_walk(to, {.request = given.request, .keys = given.keys});
    }
    return done + 1;
  }
  // Not where a new primary waits for what this copy has.
  const bool can_rest = mark_.place.synced == epoch_;
  if (can_rest && !around_.scheduler().may_walk()) return 0;
  for (auto walk = walks_.begin(); walk != walks_.end(); ++walk) {
    const size_t done = continue_walk(walk->first, walk->second);
    if (done == 0) continue;
    if (can_rest) around_.scheduler().note_walked(done);
    if (walk->second.through == uint32_t{1} << walk->second.bits) {
      around_.offers().tell_removals(walk->first, where(), walk->second.request);
      send_end(walk->first, walk->second.request);
      // A primary hears when it is through; a takeover that fetches says nothing.
      const bool is_much = walk->second.bytes > around_.walk_sizes().bytes_at_once;
      if (is_much && mark_.place.synced == epoch_) installing_.insert(walk->first);
      walks_.erase(walk);
    }
    return done;
  }
  return 0;
}

size_t Giver::continue_tail(NodeNumber to, Tail& tail) {
  if (recent_.empty() || recent_.front().count > tail.count + 1) return 0;
  size_t bytes = 0;
  auto change = recent_.begin() + static_cast<ptrdiff_t>(tail.count + 1 - recent_.front().count);
  for (; change != recent_.end() && bytes < around_.walk_sizes().bytes_at_once; ++change) {
    around_.peers().send(to, TailChange{.where = where(),
                                        .request = tail.request,
                                        .of = change->epoch,
                                        .count = change->count,
                                        .batch = *change->batch});
    bytes += change->batch->size() + kRecentOverhead;
    tail.count = change->count;
    ++around_.figures().tail_changes;
  }
  return bytes / kBytesOfLook;
}

// --- walks ---------------------------------------------------------------------------------------

void Giver::on_differing(NodeNumber from, const Differing& message) {
  const auto found = walks_.find(from);
  if (found == walks_.end() || found->second.request != message.request) return;
  Walk& walk = found->second;
  if (message.until <= walk.told || message.until > walk.hashed) return;
  const uint32_t told = std::exchange(walk.told, message.until);
  walk.differing.push_back(message);
  uint32_t next = told;
  std::erase_if(walk.differing.back().leaves, [&](const KeysOfLeaf& one) {
    const bool is_odd = one.leaf < next || one.leaf >= message.until;
    if (!is_odd) next = one.leaf + 1;
    return is_odd;
  });
  walk.at_us = around_.now_us();
  around_.scheduler().note_work(index_);
}

size_t Giver::continue_walk(NodeNumber to, Walk& walk) {
  if (!around_.peers().has_room(to)) return 0;
  if (!walk.differing.empty()) return send_values(to, walk);
  const uint32_t ahead = kStretchesAhead * around_.walk_sizes().leaves_at_once;
  const bool is_due = walk.hashed < uint32_t{1} << walk.bits && walk.hashed - walk.through < ahead;
  return is_due ? send_leaves(to, walk) : 0;
}

size_t Giver::send_leaves(NodeNumber to, Walk& walk) {
  const uint32_t from = walk.hashed;
  walk.hashed = std::min(from + around_.walk_sizes().leaves_at_once, uint32_t{1} << walk.bits);
  around_.peers().send(
      to, Leaves{.where = where(),
                 .request = walk.request,
                 .count = mark_.place.count,
                 .bits = static_cast<uint8_t>(walk.bits),
                 .from = from,
                 .hashes = around_.copies().leaf_hashes(index_, walk.bits, from, walk.hashed)});
  walk.at_us = around_.now_us();
  const size_t keys = around_.copies().size(index_);
  return (keys >> walk.bits) * (walk.hashed - from) + 1;
}

size_t Giver::send_values(NodeNumber to, Walk& walk) {
  const Differing& differing = walk.differing.front();
  size_t looks = 1;
  if (!differing.leaves.empty()) {
    Values values{.where = where(),
                  .request = walk.request,
                  .count = mark_.place.count,
                  .removed = {},
                  .batch = {}};
    const size_t before = walk.next;
    const Filled filled = fill_values(walk, values);
    around_.figures().walk_keys += filled.keys;
    looks += (walk.next - before) * around_.walk_sizes().keys_of_leaf +
             filled.keys * kLooksOfValue + filled.elements + values.batch.size() / kBytesOfLook;
    around_.peers().send(to, values);
    walk.bytes += values.batch.size();
    walk.at_us = around_.now_us();
    if (walk.next < differing.leaves.size()) return looks;
  }
  walk.through = differing.until;
  walk.differing.pop_front();
  walk.next = 0;
  return looks;
}

// As much of what is lacking there as goes into a message.
Giver::Filled Giver::fill_values(Walk& walk, Values& values) {
  const Differing& differing = walk.differing.front();
  const size_t bytes = around_.scheduler().slice_bytes();
  const size_t value_bytes = around_.walk_sizes().bytes_at_once;
  if (walk.leaf == nullptr) {
    const size_t before = walk.next;
    const size_t keys = around_.copies().compare(index_, walk.bits, differing, walk.next, bytes,
                                                 value_bytes, values);
    if (walk.next > before) return {.keys = keys};
    walk.leaf = std::make_unique<LeafInParts>(around_.copies(), index_, walk.bits,
                                              differing.leaves[walk.next]);
  }
  const bool is_through = walk.leaf->fill({.bytes = bytes, .value = value_bytes}, values);
  const Filled filled{.keys = is_through ? walk.leaf->keys() : 0,
                      .elements = walk.leaf->elements()};
  if (is_through) {
    walk.leaf.reset();
    ++walk.next;
  }
  const bool is_last = walk.next == differing.leaves.size();
  values.until = is_last ? differing.until : differing.leaves[walk.next].leaf;
  return filled;
}

}  // namespace quoris::data
