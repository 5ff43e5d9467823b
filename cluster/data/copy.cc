#include "cluster/data/copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/offers.h"
#include "cluster/data/shown_keys.h"

namespace quoris::data {

namespace {

// Until it is asked again: at first, and twice as long each time, up to 1.3 s. What comes may be
// large.
constexpr uint64_t kAskAgainUs = 20'000;
constexpr unsigned kTriesMax = 7;

// A walk of which nothing is heard for so long is given up.
constexpr uint64_t kWalkPatienceUs = 5'000'000;

// Of changes that wait for the end of an installation. Past it they are asked for again.
constexpr size_t kLaterBytesMax = size_t{16} << 20;

// Of those that are taken behind it in a slice.
constexpr size_t kChangesAtOnce = 1'000;

// A copy that was held up by its disk asks for what it lacks when the log has so much room again.
// Less: where a disk is too slow for good, the copy comes into line and falls out of it again and
// again. More: it comes later.
constexpr uint64_t kRoomToReturn = uint64_t{64} << 20;

// A primary that most copies contradict gives the partition away in this time. Shorter: it may come
// too late, and their values are lost. Longer: one that has rotted here stays for longer.
constexpr uint64_t kDoubtUs = 2'000'000;

// Looks at a key that a batch of an installation costs.
constexpr size_t kLooksOfBatch = 8'000;

bool is_flush(const store::Mutation& mutation) {
  return mutation.kind == store::MutationKind::flush;
}

}  // namespace

void Copy::restore(const Mark& mark, bool is_shortened) {
  mark_ = mark;
  if (QUORIS_PLANTED("data: a lost end is not noticed")) is_shortened = false;
  installation_ = Installation::find(around_.copies(), index_);
  if (installation_ != nullptr) return go_on_installing(is_shortened);
  if (!is_shortened || !mark_.is_whole()) return;
  mark_.lose(CopyState::shortened, {.synced = mark_.place.synced, .count = kAnyPlace.count});
  if (QUORIS_PLANTED("data: a lost end is not written down")) return;
  keep_mark();
}

// By slices, as before the start.
void Copy::go_on_installing(bool is_shortened) {
  QUORIS_REACHED("data: a start continues the installation of a resync");
  is_late_ = true;
  Mark target = installation_->target();
  // It may have acknowledged more than the log has by now.
  if (mark_.claim > target.place) {
    target.lose(CopyState::shortened, mark_.claim);
    target.claim = std::max(target.claim, mark_.claim);
  }
  if (is_shortened && target.is_whole()) {
    target.lose(CopyState::shortened, {.synced = target.place.synced, .count = kAnyPlace.count});
  }
  installation_->promise(target, around_.now_ms());
  around_.scheduler().note_work(index_);
}

void Copy::forget() {
  mark_ = Mark();
  mark_.claim = kAnyPlace;
  installation_ = Installation::find(around_.copies(), index_);
  if (installation_ != nullptr) give_up_installation();
  keep_mark();
}

void Copy::keep_mark(bool drops_parts) {
  Copies& copies = around_.copies();
  copies.begin();
  if (drops_parts) copies.drop_parts(index_);
  copies.keep(index_, mark_, around_.now_ms());
  copies.end();
  is_mark_safe_ = false;
  around_.log_progress().note_written(index_, generation_, mark_.place.count, true);
}

// --- epochs -------------------------------------------------------------------------------------

void Copy::leave_stream(Epoch epoch) {
  leave_walk();
  doubt_.reset();
  epoch_ = epoch;
  is_in_line_ = false;
  giver_.begin_epoch(epoch);
  ++request_;
  tries_ = 0;
}

void Copy::give_up_installation() {
  installation_->abandon();
  installation_.reset();
  is_late_ = false;
}

// Something else comes in its place, or behind what is promised.
void Copy::leave_walk() {
  if (walk_ != nullptr) QUORIS_REACHED("data: a resync is abandoned");
  walk_.reset();
  removals_.reset();
  next_results_.reset();
  later_.clear();
  later_bytes_ = 0;
  if (installation_ == nullptr) return;
  is_late_ = installation_->is_promised();
  if (!is_late_) give_up_installation();
}

void Copy::stand(NodeNumber primary) {
  leave_walk();
  is_in_line_ = false;
  ++request_;
  if (is_installing()) return;            // tick() says it behind that
  if (primary == around_.self()) return;  // a takeover that fetched this copy: it chooses again
  around_.tell(LogTopic::repair, "partition {}: node {} is told that the copy here is at change {}",
               raw(index_), raw(primary), mark_.place.count);
  asked_us_ = around_.now_us();
  tries_ = std::min(tries_ + 1, kTriesMax);
  around_.peers().send(primary, Standing{.where = where(),
                                         .request = request_,
                                         .mark = mark_,
                                         .keys = around_.copies().size(index_)});
}

void Copy::tick(NodeNumber primary) {
  settle_doubt(primary);
  // Without a link it is said already: that waits for the link.
  if (is_in_line_ || installation_ != nullptr || !around_.peers().is_linked(primary)) return;
  if (around_.peers().is_receiving(primary) || around_.log_progress().room() < kRoomToReturn)
    return;
  const uint64_t patience_us =
      walk_ != nullptr ? kWalkPatienceUs : kAskAgainUs << (std::max(tries_, 1U) - 1);
  if (around_.now_us() > asked_us_ + patience_us) stand(primary);
}

void Copy::drop() {
  if (installation_ != nullptr) give_up_installation();
  Mark none;
  // After a start old entries are read again. What the copy may have acknowledged later stays
  // known.
  if (mark_.claim.synced > epoch_) none.claim = mark_.claim;
  if (mark_ == none && around_.copies().is_empty(index_)) return;
  mark_ = none;
  results_.lose();
  flaw_ = Flaw::none;
  giver_.forget_changes();
  ++generation_;
  Copies& copies = around_.copies();
  copies.begin();
  copies.clear(index_);
  copies.keep(index_, mark_, around_.now_ms());
  copies.end();
}

void Copy::begin_epoch(Epoch epoch) {
  // Of a fetch that was given up: it would put another copy in the place of the one that is led.
  leave_walk();
  QUORIS_ASSERT(installation_ == nullptr);
  const bool was_partial = mark_.state == CopyState::partial;
  if (was_partial) results_.lose();
  results_.begin_epoch(epoch);
  mark_.enter(epoch);
  mark_.mend();
  ++generation_;
  logged_ = 0;
  is_in_line_ = true;
  keep_mark(was_partial);
}

uint64_t Copy::begin_fetch() {
  leave_walk();
  asked_us_ = around_.now_us();
  return ++request_;
}

// --- changes ------------------------------------------------------------------------------------

uint64_t Copy::add_own(Bytes batch) {
  QUORIS_INVARIANT(is_in_line_);
  QUORIS_INVARIANT(mark_.is_whole());
  QUORIS_INVARIANT(mark_.place.synced == epoch_);
  ++mark_.place.count;
  giver_.remember(epoch_, std::move(batch));
  around_.log_progress().note_written(index_, generation_, mark_.place.count, false);
  return mark_.place.count;
}

// The next change, of this epoch or an earlier one.
bool Copy::take(Epoch of, uint64_t count, const std::string& batch) {
  QUORIS_INVARIANT(count == mark_.place.count + 1);
  Copies& copies = around_.copies();
  copies.begin();
  // Nothing would stand in the log for an empty one.
  const auto mutations = copies.read(index_, batch);
  const bool is_good = !batch.empty() && mutations && copies.apply(*mutations);
  const bool is_new_epoch = of != mark_.place.synced;
  if (is_good) {
    mark_.enter(of);
    mark_.place.count = count;
  } else {
    mark_.lose(CopyState::partial, mark_.place);
  }
  // What is read back later counts changes from the last mark on, and takes its epoch from there.
  if (is_new_epoch || !is_good) copies.keep(index_, mark_, around_.now_ms());
  copies.end();
  if (around_.tells(LogTopic::replication)) {
    around_.tell(LogTopic::replication,
                 "partition {}: change {} has come, {} bytes of epoch {}: {}", raw(index_), count,
                 batch.size(), raw(of), is_good ? shown_keys(*mutations) : "it can't be applied");
  }
  if (!is_good) return false;
  giver_.remember(of, std::make_shared<const std::string>(batch));
  around_.log_progress().note_written(index_, generation_, count, is_new_epoch);
  return true;
}

// The disk stands still, and no more may wait for it. The copy keeps its place, and leaves the
// stream until there is room (tick()): the primary goes on with the others.
bool Copy::is_held_up() {
  if (installation_ != nullptr || around_.log_progress().room() > 0) return false;
  leave_walk();
  is_in_line_ = false;
  ++request_;
  return true;
}

void Copy::on_change(Change&& change, NodeNumber primary) {
  if (is_late_ || is_held_up()) return;
  if (walk_ != nullptr) return change_in_walk(change, primary);
  if (installation_ != nullptr || !later_.empty()) return put_off(std::move(change));
  if (QUORIS_FAULT_POINT("data: a replica drops out of sync")) return stand(primary);
  take_next(std::move(change), primary);
}

void Copy::take_next(Change&& change, NodeNumber primary) {
  const bool takes = is_in_line_ || (mark_.state != CopyState::partial &&
                                     QUORIS_PLANTED("data: a copy out of line takes changes"));
  if (!takes || change.count <= mark_.place.count) return;
  const bool has_gap = change.count != mark_.place.count + 1;
  if ((has_gap && !QUORIS_PLANTED("data: a gap is passed over")) ||
      !take(change.where.epoch, change.count, change.batch)) {
    return stand(primary);
  }
  if (change.results) results_.add(std::move(*change.results), around_.result_limits());
}

void Copy::lose_place(NodeNumber primary) {
  if (installation_ == nullptr) return stand(primary);
  // It comes to its end by slices. Behind that there is a gap.
  later_.clear();
  later_bytes_ = 0;
  later_.push_back({.where = where(), .count = kAnyPlace.count, .batch = {}});
}

size_t Copy::awaiting() const {
  const size_t aside = walk_ == nullptr || walk_->aside == nullptr ? 0 : walk_->aside->size();
  return aside + later_bytes_ + (installation_ == nullptr ? 0 : installation_->size());
}

void Copy::put_off(Change&& change) {
  later_bytes_ += change.batch.size();
  QUORIS_REACHED("data: a change waits for the installation of a resync");
  if (later_bytes_ > QUORIS_LIMIT("data: resyncs go in tiny slices", kLaterBytesMax, 100)) {
    // Behind the gap it says where it stands.
    later_.clear();
    later_bytes_ = change.batch.size();
  }
  later_.push_back(std::move(change));
}

void Copy::change_in_walk(const Change& change, NodeNumber primary) {
  QUORIS_REACHED("data: a change arrives during a resync");
  if (change.count <= walk_->count) return;
  if (change.count != walk_->count + 1) return stand(primary);
  const auto covered = around_.copies().read(index_, change.batch, &walk_->covered);
  if (!covered) return fail(primary);
  // Little is there behind it: that comes sooner by itself.
  if (std::ranges::any_of(*covered, is_flush)) return stand(primary);
  walk_->count = change.count;
  if (!bring(*covered)) fail(primary);
}

// --- into line ----------------------------------------------------------------------------------

bool Copy::awaits(Epoch epoch, uint64_t request) const {
  return epoch == epoch_ && request == request_ && !is_in_line_;
}

void Copy::on_tail(const TailChange& change) {
  if (!awaits(change.where.epoch, change.request) || is_held_up()) return;
  QUORIS_PEER_INVARIANT(mark_.state != CopyState::partial);
  asked_us_ = around_.now_us();
  if (change.count != mark_.place.count + 1) return;
  // The backlog holds no results. They come at the end, all at once.
  if (!QUORIS_PLANTED("data: a resync keeps the old result table")) results_.lose();
  if (!take(change.of, change.count, change.batch)) ++request_;  // tick() asks anew
}

void Copy::begin_walk(const Leaves& leaves) {
  walk_ = std::make_unique<Walk>(leaves.count, leaves.bits);
  // A leaf has between that many keys and twice as many.
  const size_t keys_of_leaf = size_t{around_.walk_sizes().keys_of_leaf} * 3 / 2;
  around_.copies().expect(index_, keys_of_leaf << leaves.bits);
  const bool is_kept =
      mark_.state != CopyState::partial && !QUORIS_PLANTED("data: a walk changes the old copy");
  if (is_kept) walk_->aside = std::make_unique<Aside>(around_.walk_sizes().bytes_at_once);
}

void Copy::on_leaves(const Leaves& leaves, NodeNumber giver, NodeNumber primary) {
  const bool is_odd = leaves.bits > kLeafBitsMax || leaves.hashes.empty() ||
                      leaves.hashes.size() > (size_t{1} << leaves.bits) - leaves.from;
  if (!awaits(leaves.where.epoch, leaves.request) || is_odd || installation_ != nullptr) return;
  asked_us_ = around_.now_us();
  if (leaves.from == 0) begin_walk(leaves);
  if (walk_ == nullptr || leaves.from != walk_->compared || leaves.count != walk_->count ||
      leaves.bits != walk_->covered.bits()) {
    return stand(primary);
  }
  Copies& copies = around_.copies();
  walk_->compared += static_cast<uint32_t>(leaves.hashes.size());
  Differing answer{
      .where = where(), .request = leaves.request, .until = walk_->compared, .leaves = {}};
  const std::vector<uint64_t> own =
      copies.leaf_hashes(index_, leaves.bits, leaves.from, walk_->compared);
  for (uint32_t leaf = leaves.from; leaf < walk_->compared; ++leaf) {
    const size_t at = leaf - leaves.from;
    if (own[at] == leaves.hashes[at]) {
      walk_->covered.add(leaf);
    } else {
      answer.leaves.push_back(copies.keys_of(index_, leaves.bits, leaf));
    }
  }
  around_.peers().send(giver, answer);
}

void Copy::on_values(const Values& values, NodeNumber primary) {
  if (!awaits(values.where.epoch, values.request) || walk_ == nullptr || is_held_up()) return;
  asked_us_ = around_.now_us();
  if (values.count != walk_->count || values.until > walk_->compared ||
      values.until < walk_->until) {
    return stand(primary);
  }
  Copies& copies = around_.copies();
  const uint32_t from = std::exchange(walk_->until, values.until);
  // The leaf at `until` may have begun to come.
  const auto behind =
      static_cast<uint32_t>(std::min<size_t>(size_t{values.until} + 1, walk_->covered.leaves()));
  const std::string removal =
      copies.removal_of(index_, walk_->covered, from, behind, values.removed);
  for (uint32_t leaf = from; leaf < values.until; ++leaf) walk_->covered.add(leaf);
  const auto removed = copies.read(index_, removal);
  if (!removed || !bring(*removed)) return fail(primary);
  const auto put = copies.read(index_, values.batch);
  if (!put || !bring(*put)) return fail(primary);
  around_.figures().walk_keys_taken += put->size();
  if (flaw_ != Flaw::none) around_.figures().keys_repaired += removed->size() + put->size();
}

void Copy::on_removals(const WalkRemovals& message) {
  if (awaits(message.where.epoch, message.request)) removals_ = message.removals;
}

void Copy::on_results(ResyncResults&& message) {
  if (!awaits(message.where.epoch, message.request) || installation_ != nullptr) return;
  next_results_ = std::move(message.snapshot);
}

void Copy::on_digest(const Digest& message, NodeNumber primary) {
  // Behind a change that is still to come nothing can be said.
  if (!is_at(message.count)) return;
  ++around_.figures().copies_compared;
  if (around_.copies().digest(index_) == message.digest) return;
  ++around_.figures().copies_differed;
  mend(primary, Flaw::versions);
}

void Copy::on_contents(const Contents& message, NodeNumber primary) {
  const bool is_odd = message.bits > kLeafBitsMax ||
                      message.from + message.hashes.size() > size_t{1} << message.bits;
  if (is_odd || !is_at(message.count)) return;
  Contents own = message;
  std::vector<uint32_t> differing;
  for (uint32_t i = 0; i < message.hashes.size(); ++i) {
    const Copies::LeafContent leaf =
        around_.copies().content_of(index_, message.bits, message.from + i, message.part);
    around_.figures().values_compared += leaf.keys;
    own.hashes[i] = leaf.hash;
    if (leaf.hash != message.hashes[i]) differing.push_back(message.from + i);
  }
  // What is found meanwhile is found again.
  if (differing.empty() || doubt_) return;
  doubt_ =
      Doubt{.bits = message.bits, .leaves = std::move(differing), .since_us = around_.now_us()};
  around_.peers().send(primary, own);
}

void Copy::doubt(const Contents& others) {
  doubt_ = Doubt{.bits = others.bits, .leaves = {}, .since_us = 0};
  for (size_t i = 0; i < others.hashes.size(); ++i) {
    doubt_->leaves.push_back(others.from + static_cast<uint32_t>(i));
  }
}

void Copy::settle_doubt(NodeNumber primary) {
  if (!doubt_ || !is_in_line_ || !later_.empty()) return;
  if (around_.now_us() < doubt_->since_us + kDoubtUs) return;
  const Doubt doubt = *std::exchange(doubt_, std::nullopt);
  around_.figures().leaves_differed += doubt.leaves.size();
  drop_leaves(doubt.leaves, doubt.bits);
  mend(primary, Flaw::values);
}

void Copy::drop_leaves(const std::vector<uint32_t>& leaves, unsigned bits) {
  Copies& copies = around_.copies();
  const Covered none(bits);
  mark_.lose(CopyState::partial, mark_.place);
  copies.begin();
  for (const uint32_t leaf : leaves) {
    const std::string removal =
        copies.removal_of(index_, none, leaf, leaf + 1, copies.keys_of(index_, bits, leaf).keys);
    const bool is_good = removal.empty() || copies.apply(index_, removal);
    QUORIS_ASSERT(is_good);
  }
  copies.keep(index_, mark_, around_.now_ms());
  copies.end();
}

// Kept beside the copy, or put into it at once.
bool Copy::bring(std::span<const store::Mutation> batch) {
  if (batch.empty()) return true;
  if (walk_->aside != nullptr) {
    walk_->aside->add(batch);
    return true;
  }
  Copies& copies = around_.copies();
  copies.begin();
  const bool is_good = copies.apply(batch);
  copies.keep(index_, mark_, around_.now_ms());
  copies.end();
  return is_good;
}

// The copy is no prefix of anything any more.
void Copy::fail(NodeNumber primary) {
  mark_.lose(CopyState::partial, mark_.place);
  keep_mark();
  stand(primary);
}

// By a walk.
void Copy::mend(NodeNumber primary, Flaw flaw) {
  around_.log(
      fmt::format("Partition {}: this node's copy differs from the primary's; it is brought into "
                  "line",
                  raw(index_)));
  flaw_ = flaw;
  fail(primary);
}

void Copy::note_mended() {
  const Flaw flaw = std::exchange(flaw_, Flaw::none);
  if (flaw == Flaw::none) return;
  ++around_.figures().repairs;
  if (flaw == Flaw::values) ++around_.figures().read_repairs;
}

bool Copy::on_in_line(const InLine& message, NodeNumber primary) {
  if (!awaits(message.where.epoch, message.request) || installation_ != nullptr) return false;
  const uint64_t count = walk_ != nullptr ? walk_->count : mark_.place.count;
  const bool is_complete = walk_ == nullptr || walk_->covered.is_all();
  if (!message.is_empty && (count != message.mark.place.count || !is_complete)) {
    ++request_;
    asked_us_ = 0;
    return false;
  }
  if (!install(message)) {
    if (installation_ == nullptr) stand(primary);
    return false;
  }
  arrive();
  is_in_line_ = mark_.place.synced == epoch_;
  note_mended();
  return true;
}

// False: it failed, or takes more than one slice.
bool Copy::install(const InLine& message) {
  Copies& copies = around_.copies();
  if (!QUORIS_PLANTED("data: a resync keeps the old result table")) results_.lose();
  Mark target = message.mark;
  target.mend();
  // A fetched copy may lack what this node has acknowledged, and its takeover may never finish.
  // Only begin_epoch() gives that up.
  const bool is_fetched = target.place.synced != epoch_;
  if (is_fetched && mark_.claim > target.place) target.lose(CopyState::shortened, mark_.claim);
  std::vector<std::string> batches;
  if (walk_ != nullptr && walk_->aside != nullptr && !message.is_empty) {
    batches = walk_->aside->take();
  }
  if (walk_ != nullptr || message.is_empty) giver_.forget_changes();
  walk_.reset();
  const std::optional<Remembered> removals = std::exchange(removals_, std::nullopt);
  // As a primary that others had replaced, and that didn't know it yet.
  const bool ran_alone = mark_.state != CopyState::partial && !target.passed(mark_.place);
  if (ran_alone) {
    QUORIS_REACHED("data: a replica discards changes that no quorum had");
    around_.offers().note_given_up(index_, message.is_empty ? nullptr : &batches,
                                   removals.value_or(Remembered()));
  }
  if (batches.size() > 1) {
    // Both are needed: until it is promised the old copy counts.
    copies.begin();
    if (removals) around_.offers().add_removals(index_, *removals);
    copies.end();
    if (ran_alone) removals_ = removals;
    installation_ = std::make_unique<Installation>(copies, index_, target, std::move(batches));
    around_.scheduler().note_work(index_);
    return false;
  }
  copies.begin();
  if (message.is_empty) copies.clear(index_);
  const bool is_good = batches.empty() || copies.apply(index_, batches.front());
  if (is_good) {
    mark_ = target;
  } else {
    mark_.lose(CopyState::partial, mark_.place);
  }
  copies.keep(index_, mark_, around_.now_ms());
  if (removals) around_.offers().keep_removals(index_, *removals);
  copies.end();
  return is_good;
}

// The copy has another place than by its last changes.
void Copy::arrive() {
  std::optional<ResultSnapshot> results = std::exchange(next_results_, std::nullopt);
  if (results && !QUORIS_PLANTED("data: a resync keeps the old result table")) {
    results_.load(std::move(*results));
  }
  ++generation_;
  logged_ = 0;
  is_mark_safe_ = false;
  around_.log_progress().note_written(index_, generation_, mark_.place.count, true);
  tries_ = 0;
}

Copy::Worked Copy::work(NodeNumber primary) {
  if (installation_ != nullptr) {
    if (around_.log_progress().room() == 0) return {};
    const Installation::State state = installation_->step(mark_, around_.now_ms());
    if (removals_ && installation_->is_promised()) {
      // The old copy is gone. A tombstone of one of its unreplicated deletes would stop a hint.
      around_.copies().begin();
      around_.offers().keep_removals(index_, *removals_);
      around_.copies().end();
      removals_.reset();
    }
    if (state == Installation::State::going_on) return {.looks = kLooksOfBatch};
    installation_.reset();
    if (state == Installation::State::through) arrive();
    // tick() says where the copy stands, or a takeover goes on.
    if (std::exchange(is_late_, false)) return {.looks = kLooksOfBatch};
    if (state == Installation::State::failed) {
      stand(primary);
      return {.looks = kLooksOfBatch};
    }
    is_in_line_ = mark_.place.synced == epoch_;
    note_mended();
    return {.looks = kLooksOfBatch, .has_come_into_line = true};
  }
  if (later_.empty()) return {.looks = giver_.work()};
  size_t taken = 0;
  for (; taken < kChangesAtOnce && !is_held_up() && !later_.empty(); ++taken) {
    Change change = std::move(later_.front());
    later_.pop_front();
    later_bytes_ -= change.batch.size();
    take_next(std::move(change), primary);
  }
  return {.looks = taken};
}

// --- the log ------------------------------------------------------------------------------------

void Copy::on_logged(uint64_t generation, uint64_t count, bool is_mark) {
  if (generation != generation_) return;
  logged_ = std::max(logged_, count);
  if (is_mark) is_mark_safe_ = true;
}

std::optional<uint64_t> Copy::acknowledged() const {
  const bool is_safe =
      is_mark_safe_ || QUORIS_PLANTED("data: an epoch is acknowledged before it is kept");
  if (!is_in_line_ || mark_.place.synced != epoch_ || !is_safe) return std::nullopt;
  QUORIS_INVARIANT(mark_.is_whole());
  QUORIS_INVARIANT(logged_ <= mark_.place.count);
  return logged_;
}

}  // namespace quoris::data
