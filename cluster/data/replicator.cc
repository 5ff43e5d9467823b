#include "cluster/data/replicator.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/shown_keys.h"
#include "persistence/mutation_codec.h"

namespace quoris::data {

namespace {

// The buffer for encoding changes is freed when it has grown past this.
constexpr size_t kEncodedKept = size_t{64} << 10;

constexpr uint64_t kTicksOfSecond = 40;

Owed::PartitionOf by_slot(uint16_t partitions) {
  return [partitions](std::string_view key) {
    return topology::partition_of(topology::slot_of(key), partitions);
  };
}

}  // namespace

Replicator::Replicator(const Parts& parts, uint16_t partitions)
    : around_(parts, partitions, partitions_, &offers_),
      offers_({.around = around_,
               .store = parts.store,
               .outbox = parts.outbox,
               .partitions = partitions,
               .partition_of = parts.partition_of ? parts.partition_of : by_slot(partitions)}),
      access_sync_(around_, parts.store, partitions_, partitions),
      on_item_([this](NodeNumber from, std::string_view bytes) { return on_item(from, bytes); }),
      compare_every_us_(parts.compare_every_us) {
  for (uint16_t i = 0; i < partitions; ++i) {
    partitions_.push_back(std::make_unique<Partition>(
        around_, PartitionIndex{i}, Partition::Times{.lease_us = parts.lease_us}));
  }
  parts.outbox.add_listener(*this);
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
  Copies& copies = around_.copies();
  copies.begin();
  for (uint16_t i = 0; i < count(); ++i) {
    copies.keep(PartitionIndex{i}, partitions_[i]->copy().mark(), around_.now_ms());
  }
  offers_.removals().keep_all(around_.parts().outbox, around_.parts().store.versions().last());
  copies.end();
}

// --- clients ------------------------------------------------------------------------------------

std::optional<LocalRun> Replicator::begin_run(PartitionIndex partition, uint64_t connection,
                                              Level read, Level write, bool is_read) {
  if (!admission_.can_run_in_place(partition, is_read ? Level::one : write)) return std::nullopt;
  const Coordinator::Order order =
      coordinator_.order_of(partition, connection, at(partition).entry().epoch);
  if (order == Coordinator::Order::blocked) return std::nullopt;
  if (around_.is_blocked(partition, is_read ? read : write)) return std::nullopt;
  around_.scheduler().note_command();
  access_sync_.note_used(partition);
  return LocalRun{.before = at(partition).copy().mark().place.count,
                  .read = read,
                  .write = write,
                  .is_read = is_read,
                  .is_first = order == Coordinator::Order::first};
}

void Replicator::settle_later(Command command, const LocalRun& run, Ended ended) {
  Partition& partition = at(command.partition);
  const uint64_t after = partition.copy().mark().place.count;
  const InPlaceRun in_place{.epoch = partition.entry().epoch,
                            .first = run.before + 1,
                            .last = std::max(after, run.before + 1)};
  partition.leadership().runner().await(
      run, coordinator_.adopt(std::move(command), in_place, after > run.before, std::move(ended)));
}

// --- the cluster --------------------------------------------------------------------------------

void Replicator::forget_process(NodeNumber node) {
  around_.rounds().on_restart(node);
  admission_.drop_requests_of(node);
  relief_.on_restart(node);
  kept_values_.on_restart(node);
}

void Replicator::note_boot(NodeNumber node, BootNumber boot) {
  if (!around_.peers().note_boot(node, boot)) return;
  forget_process(node);
  access_sync_.on_restart(node);
  for (const auto& partition : partitions_) partition->on_restart(node);
  coordinator_.on_restart(node, boot);
}

void Replicator::on_map(const topology::ClusterMap& map) {
  if (map.version <= around_.map().version) return;
  for (const topology::Member& member : around_.map().members) {
    if (map.find(member.number) != nullptr) continue;
    around_.peers().remove(member.number);
    around_.scheduler().forget(member.number);
    forget_process(member.number);
  }
  around_.set_map(map);
  around_.refresh_lease();
  if (QUORIS_PLANTED("data: a start waits for no lease")) open();
  // This comes first, because note_boot() sends lost requests again, in the new epoch.
  if (!QUORIS_PLANTED("data: a repeated read overtakes a hint")) offers_.look_again();
  for (const topology::Member& member : map.members) {
    if (member.number != around_.self()) note_boot(member.number, member.boot);
  }
  enter_epochs();
  look_again();
  receive_all();
}

void Replicator::enter_epochs() {
  const std::vector<topology::Partition>& entries = around_.map().partitions;
  const auto known = static_cast<uint16_t>(std::min(partitions_.size(), entries.size()));
  bool has_same_primaries = true;
  for (uint16_t i = 0; i < known; ++i) {
    const topology::Partition& entry = entries[i];
    const topology::Partition& before = partitions_[i]->entry();
    if (entry.epoch == before.epoch) continue;
    has_same_primaries = has_same_primaries && entry.primary == before.primary &&
                         raw(entry.epoch) == raw(before.epoch) + 1;
    partitions_[i]->enter(entry, around_.parts().boot);
    around_.touched().add(PartitionIndex{i});
  }
  admission_.refuse_outdated();
  // An old primary may have changed keys without sending invalidations.
  if (!has_same_primaries) kept_values_.lose_track();
}

void Replicator::look_again() {
  // Hints go first, because requests may depend on them.
  offers_.look_again();
  coordinator_.look_again();
}

void Replicator::open() {
  around_.refresh_lease();
  if (around_.is_open()) return;
  around_.open();
  for (uint16_t i = 0; i < count(); ++i) {
    partitions_[i]->open();
    around_.touched().add(PartitionIndex{i});
  }
  receive_all();
  look_again();
}

void Replicator::on_link(NodeNumber member, bool is_up) {
  Peers::Peer& peer = around_.peers().at(member);
  const bool was_up = std::exchange(peer.is_up, is_up);
  if (is_up) {
    peer.pipe.resend();
    return look_again();
  }
  const auto is_led_there = [member](const topology::Partition& entry) {
    return entry.primary.node == member;
  };
  if (was_up && std::ranges::any_of(around_.map().partitions, is_led_there)) {
    kept_values_.lose_track();
  }
}

void Replicator::hand_over(PartitionIndex partition, NodeNumber to) {
  if (!at(partition).is_led_here()) return;
  access_sync_.hurry(partition);
  at(partition).leadership().hand_over(to);
}

std::vector<NodeNumber> Replicator::successors(PartitionIndex partition) const {
  if (!at(partition).is_led_here()) return {};
  return at(partition).leadership().progress().followed_by();
}

void Replicator::on_withdrawn(NodeNumber from, const Withdrawal& withdrawal) {
  if (withdrawal.coordinator != around_.parts().boot) return;
  coordinator_.on_withdrawn({.node = from, .boot = withdrawal.primary}, withdrawal);
}

// --- messages -----------------------------------------------------------------------------------

bool Replicator::on_turn(NodeNumber from, Turn turn) {
  const topology::ClusterMap& map = around_.map();
  // The pipe to a removed member is gone, and its last frames may still arrive.
  if (from < map.next_number && map.find(from) == nullptr) return true;
  note_boot(from, turn.from);
  const bool is_for_this = turn.to == around_.parts().boot ||
                           QUORIS_PLANTED("data: frames to an earlier process are handled");
  Peers& peers = around_.peers();
  if (turn.from != peers.at(from).boot || !is_for_this) return true;
  peers.hold(from, std::move(turn));
  if (around_.is_open()) peers.receive(from, map.version, on_item_);
  return !std::exchange(peers.at(from).is_malformed, false);
}

void Replicator::receive_all() {
  if (around_.is_open()) around_.peers().receive_all(around_.map().version, on_item_);
}

template <class Message>
bool Replicator::on(NodeNumber from, Message& message, Item& item) {
  if constexpr (std::is_base_of_v<Request, Message>) {
    return on_request(from, std::move(message));
  } else if constexpr (std::is_same_v<Message, Answer>) {
    if (!is_valid(message.outcome)) return false;
    around_.mailbox().answers.push_back(std::move(message));
  } else if constexpr (std::is_same_v<Message, CopyAnswer>) {
    around_.mailbox().copy_answers.emplace_back(from, std::move(message));
  } else if constexpr (std::is_same_v<Message, Cancellation>) {
    if (raw(message.partition) >= count() || !std::ranges::is_sorted(message.ids)) return false;
    admission_.cancel(from, message);
  } else if constexpr (std::is_same_v<Message, Question>) {
    around_.peers().send(from, Confirmation{.round = message.round, .map = around_.map().version});
  } else if constexpr (std::is_same_v<Message, Confirmation>) {
    around_.rounds().on_confirmation(from, message, around_.touched());
  } else if constexpr (std::is_same_v<Message, Newest>) {
    if (message.version > raw(kVersionMax)) return false;
    if (QUORIS_PLANTED("data: a clock doesn't pass what it hears")) return true;
    around_.parts().store.versions().observe(store::Version{message.version});
  } else if constexpr (std::is_same_v<Message, Floor>) {
    offers_.on_floor(from, message);
  } else if constexpr (std::is_same_v<Message, Full>) {
    relief_.on_full(from, message);
  } else if constexpr (std::is_same_v<Message, Eased>) {
    relief_.on_eased(from, message);
  } else if constexpr (std::is_same_v<Message, Following>) {
    kept_values_.on_following(from, message);
  } else if constexpr (std::is_same_v<Message, Changed>) {
    around_.executor().on_changed(message);
  } else if constexpr (std::is_same_v<Message, AccessClocks>) {
    return access_sync_.on_clocks(message);
  } else if constexpr (std::is_same_v<Message, LostPlace>) {
    if (QUORIS_PLANTED("data: a lost place is not noticed")) return true;
    for (const auto& partition : partitions_) partition->on_lost_place(from);
  } else {
    const PartitionIndex partition = message.where.partition;
    if (raw(partition) >= count()) return false;
    at(partition).on_item(from, item);
    around_.touched().add(partition);
  }
  return true;
}

bool Replicator::on_item(NodeNumber from, std::string_view bytes) {
  std::optional<Item> decoded = decode_fields<Item>(bytes);
  if (!decoded) return false;
  Item& item = *decoded;
  return std::visit([&](auto& message) { return this->on(from, message, item); }, item);
}

bool Replicator::on_request(NodeNumber from, Request&& request) {
  if (raw(request.where.partition) >= count()) return false;
  if (!is_valid(request.read) || !is_valid(request.write)) return false;
  if (around_.peers().at(from).pipe.is_refusing() &&
      !QUORIS_PLANTED("data: a withdrawn request runs")) {
    QUORIS_REACHED("data: a withdrawn request is refused");
    around_.refuse(from, request);
    return true;
  }
  around_.scheduler().note_command();
  admit(from, std::move(request));
  return true;
}

void Replicator::admit(NodeNumber from, Request&& request) {
  access_sync_.note_used(request.where.partition);
  admission_.admit(from, std::move(request));
}

// --- changes that are made here -----------------------------------------------------------------

void Replicator::on_batch(std::span<const store::Mutation> batch) {
  offers_.on_batch(batch);
  if (around_.copies().is_writing()) return;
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
  if (raw(db) >= count()) return;  // a hidden database
  kept_values_.note(batch);
  const size_t size_max = persistence::MutationEncoder::size_max(batch);
  if (encoded_.size() < size_max) encoded_.resize(size_max);
  persistence::MutationEncoder encoder;
  const char* const end = encoder.encode(batch, encoded_.data());
  const std::string_view bytes(encoded_.data(), static_cast<size_t>(end - encoded_.data()));
  const PartitionIndex partition{raw(db)};
  at(partition).on_own_change(std::make_shared<const std::string>(bytes));
  if (around_.tells(LogTopic::replication)) {
    around_.tell(LogTopic::replication,
                 "partition {}: change {} was made, {} bytes in epoch {}: {}", raw(db),
                 at(partition).copy().mark().place.count, bytes.size(),
                 raw(at(partition).entry().epoch), shown_keys(batch));
  }
  if (encoded_.size() > kEncodedKept) encoded_ = std::string();
  around_.touched().add(partition);
}

// --- the turn -----------------------------------------------------------------------------------

void Replicator::tick() {
  around_.busy().tick();
  around_.refresh_lease();
  around_.scheduler().tick();
  const bool is_new_second = ++ticks_ % kTicksOfSecond == 0;
  awaiting_ = 0;
  for (uint16_t i = 0; i < count(); ++i) {
    if (is_new_second) partitions_[i]->copy().results().age();
    if (partitions_[i]->is_at_rest()) continue;
    awaiting_ += partitions_[i]->copy().awaiting();
    partitions_[i]->tick();
    around_.touched().add(PartitionIndex{i});
  }
  around_.peers().tick();
  offers_.tick();
  coordinator_.tick();
  access_sync_.tick();
  compare_next();
  if (!is_comparing_paused_) review_.go_on(compare_every_us_);
}

// Partitions take turns, so that each is compared once per interval.
void Replicator::compare_next() {
  const uint64_t now_us = around_.now_us();
  if (compare_every_us_ == 0 || is_comparing_paused_ || compared_us_ == 0) {
    compared_us_ = now_us;
    return;
  }
  const uint64_t step_us = std::max<uint64_t>(compare_every_us_ / count(), 1);
  const uint64_t due = std::min<uint64_t>((now_us - compared_us_) / step_us, count());
  if (due == 0) return;
  compared_us_ = now_us;
  for (uint64_t i = 0; i < due; ++i) {
    compare_copies(PartitionIndex{next_compared_});
    next_compared_ = static_cast<uint16_t>((next_compared_ + 1U) % count());
  }
}

bool Replicator::wants_turn() const {
  return around_.peers().has_work() || around_.scheduler().has_work() ||
         !around_.mailbox().empty() || admission_.can_serve_deferred();
}

void Replicator::run() {
  around_.refresh_lease();
  around_.peers().begin_turn();
  receive_all();
  Mailbox& mailbox = around_.mailbox();
  while (!mailbox.requests.empty()) {
    auto own = std::move(mailbox.requests.front());
    mailbox.requests.pop_front();
    const auto handle = [&]<class Message>(Message& message) {
      if constexpr (std::is_same_v<Message, Request>) {
        admit(around_.self(), std::move(message));
      } else {
        if (std::is_same_v<Message, Offer>) --mailbox.offers;
        const PartitionIndex partition = message.where.partition;
        Item item(std::move(message));
        at(partition).on_item(around_.self(), item);
        around_.touched().add(partition);
      }
    };
    std::visit(handle, own);
  }
  admission_.serve_deferred();
  around_.scheduler().run(around_.touched());
}

void Replicator::on_turn_end() {
  around_.refresh_lease();
  Journal& journal = around_.parts().journal;
  if (offers_.take_log(journal.appended(), journal.synced())) journal.request_sync();
  around_.log_progress().end_turn(around_.touched());
  around_.touched().take([this](PartitionIndex index) { at(index).end_turn(); });
  around_.scheduler().begin_queued();
  Mailbox& mailbox = around_.mailbox();
  // Answers that these cause wait for the next turn.
  for (size_t left = mailbox.answers.size(); left > 0 && !mailbox.answers.empty(); --left) {
    Answer answer = std::move(mailbox.answers.front());
    mailbox.answers.pop_front();
    if (answer.id >= Offers::kStampsFrom) {
      offers_.on_answer(answer);
    } else {
      coordinator_.on_answer(std::move(answer));
    }
  }
  while (!mailbox.copy_answers.empty()) {
    auto [from, answer] = std::move(mailbox.copy_answers.front());
    mailbox.copy_answers.pop_front();
    coordinator_.on_copy_answer(from, std::move(answer));
  }
  kept_values_.end_turn();
  Peers& peers = around_.peers();
  if (const std::optional<Question> question = around_.rounds().close()) {
    for (const topology::Member& member : around_.map().members) {
      if (peers.is_linked(member.number)) peers.send(member.number, *question);
    }
  }
  if (around_.is_open()) peers.flush(around_.map().version);
}

}  // namespace quoris::data
