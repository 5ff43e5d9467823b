#include "sites/replicaof/replayer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/topology/key_groups.h"
#include "command/args.h"
#include "server/exec/exec.h"
#include "server/storage/storage.h"
#include "store/type_info.h"

namespace quoris::server {

namespace {

// Bounds what the journal must keep for the next holder. Less: more requests to all partitions.
constexpr uint64_t kBytesPerCheckpoint = uint64_t{4} << 20;

constexpr size_t kHeldMessageBytesMax = size_t{4} << 20;

bool is_message(CommandFeed::Words words) {
  return words.size() == 3 &&
         (command::is(words.front(), "PUBLISH") || command::is(words.front(), "SPUBLISH"));
}

size_t held_bytes(const PubSub::Message& message) {
  return sizeof(message) + message.channel.size() + message.text.size();
}

// Returns true if only the few commands that arrived with a large one keep its buffer allocated.
bool pins_large_buffer(const resp::RequestReader& reader) {
  constexpr size_t kTailBytesMax = size_t{64} << 10;
  return !reader.commands().empty() && reader.buffered() <= kTailBytesMax &&
         reader.memory() > kLargePieceBytes;
}

}  // namespace

Replayer::Replayer(const LinkParts& parts, const SourceSetting& source, StoredStream& stream,
                   const Applier::Events& events, const CommandFeed::OnLeftOut& on_left_out)
    : parts_(parts),
      stream_(stream),
      events_(events),
      sequencer_(source.is_fenced() ? std::make_unique<LinkSequencer>(
                                          parts.runtime.commands(), source.generation,
                                          parts.runtime.cluster()->map().partitions.size(),
                                          topology::key_layout_in(parts.runtime.cluster()->map()))
                                    : nullptr),
      applier_(parts.runtime, parts.connections, format_host_port(source.address), sequencer_.get(),
               events),
      feed_(parts.runtime, on_left_out) {
  if (sequencer_) add_probe(LinkMarker());
}

// --- how far the data is -------------------------------------------------------------------------

bool Replayer::fits_map() const {
  return !sequencer_ ||
         sequencer_->partitions() == parts_.runtime.cluster()->map().partitions.size();
}

bool Replayer::is_drained() const {
  return is_idle() && (!is_streaming_ || is_halted_ || offset() == stream_.stored());
}

bool Replayer::has_passed(uint64_t offset) const {
  return sequencer_ && sequencer_->highest_position() > position_at(offset);
}

bool Replayer::has_no_hole_before(const LinkPosition& position) const {
  const LinkPosition applied = position_at(offset());
  return !is_streaming_ || position <= applied ||
         (applier_.is_at_rest() && std::max(replayed_until_, applier_.overtaker()) <= applied);
}

bool Replayer::is_incomplete() const {
  if (!sequencer_) return parts_.runtime.is_copying_source();
  if (copy_ == FullCopyId()) return sequencer_->has_loading_partition();
  return sequencer_->lowest_position() < position_at(0);
}

bool Replayer::may_have_holes() const {
  if (!sequencer_ || sequencer_->partitions() == 1 || !stream_.journal().header.is_following)
    return false;
  if (!is_streaming_) return sequencer_->lowest_position() != sequencer_->highest_position();
  return has_passed(stream_.stored()) || has_lost_writes();
}

bool Replayer::has_data_to_keep() const {
  // Pending parcels may complete the data.
  if (!applier_.is_through()) return true;
  if (is_incomplete()) return false;
  const bool is_shared = parts_.runtime.replication() != nullptr;
  if (is_shared) {
    const member::Member& cluster = *parts_.runtime.cluster();
    const auto is_here = [&](const topology::Partition& partition) {
      return topology::contains(partition.replicas, cluster.number());
    };
    if (!std::ranges::all_of(cluster.map().partitions, is_here)) return true;
    if (sequencer_->highest_position().is_in_stream) return true;
  }
  store::Store& store = parts_.storage.store();
  return std::ranges::any_of(store.created(), [&](DbIndex db) {
    return store.db(db).size() > 0 && (!is_shared || parts_.runtime.layout().holds_keys(db));
  });
}

LinkPosition Replayer::position_at(uint64_t offset) const {
  return {.copy = copy_, .is_in_stream = true, .number = offset};
}

// --- checkpoints ---------------------------------------------------------------------------------

std::optional<LinkCheckpoint> Replayer::common_checkpoint(uint64_t origin) const {
  if (!sequencer_ || sequencer_->lowest_position().copy.generation < origin) return std::nullopt;
  return sequencer_->common_checkpoint();
}

void Replayer::resume(const LinkCheckpoint& checkpoint) {
  replayed_until_ = sequencer_->highest_position();
  checkpoint_ = checkpoint;
  adopt(replayed_until_.copy, checkpoint);
}

void Replayer::adopt(const FullCopyId& copy, const LinkCheckpoint& start) {
  copy_ = copy;
  feed_.set_major_version(copy.major_version());
  begin_stream(start);
}

// DBSIZE reaches every partition and changes no key: it moves their markers, and fetches them.
void Replayer::add_probe(const LinkMarker& marker) {
  Parcel parcel{.end_offset = played_, .marker = marker, .is_probe = true};
  parcel.add(std::array<std::string_view, 1>{"DBSIZE"});
  applier_.add(std::move(parcel));
}

// The first checkpoint after a snapshot also opens the partitions to readers.
void Replayer::add_checkpoint() {
  if (!sequencer_ || !is_streaming_ || is_halted_) return;
  // Until a gap is stored, the next holder must come across it again.
  if (stream_.is_noting()) return;
  const std::optional<LinkCheckpoint> reached = sequencer_->common_checkpoint();
  if (reached && !is_incomplete()) stream_.release(reached->offset);
  const LinkCheckpoint checkpoint{
      .replication_id = stream_.id(), .offset = played_, .database = feed_.database()};
  if (std::exchange(checkpoint_, checkpoint) == checkpoint) return;
  add_probe({.position = position_at(played_), .checkpoint = checkpoint});
}

// --- a snapshot ----------------------------------------------------------------------------------

void Replayer::end_stream() {
  is_streaming_ = false;
  messages_.clear();
  message_bytes_ = 0;
  local_.reset();
  reader_.reset();
}

void Replayer::begin_snapshot(const FullCopyId& copy) {
  feed_.reset();
  feed_.set_major_version(copy.major_version());
  copy_ = copy;
  applier_.note_offset(0);
  checkpoint_ = LinkCheckpoint();
  parts_.runtime.set_copying_source(!sequencer_);
  for (const auto& words : {std::array<std::string_view, 2>{"FLUSHALL", "ASYNC"},
                            std::array<std::string_view, 2>{"FUNCTION", "FLUSH"}}) {
    Parcel parcel;
    parcel.add(words);
    add_to_snapshot(std::move(parcel));
  }
}

void Replayer::add_to_snapshot(Parcel parcel) {
  snapshot_commands_ += parcel.commands;
  parcel.marker.position = {.copy = copy_, .number = snapshot_commands_};
  applier_.add(std::move(parcel));
}

// --- the stream ----------------------------------------------------------------------------------

void Replayer::begin_stream(const LinkCheckpoint& start) {
  is_streaming_ = true;
  played_ = start.offset;
  feed_.select_database(start.database);
  applier_.note_offset(start.offset);
  if (parts_.runtime.cluster() == nullptr) {
    local_ = std::make_unique<LocalApplier>(parts_, stream_, feed_, events_, is_halted_);
  } else {
    reader_ = std::make_unique<resp::RequestReader>();
  }
  add_checkpoint();
  applier_.flush();
}

void Replayer::play() {
  while (reader_ && !is_halted_ && (applier_.has_room() || pins_large_buffer(*reader_))) {
    release_messages();
    if (message_bytes_ > kHeldMessageBytesMax) break;
    if (!reader_->commands().empty()) {
      // A transaction's message leaves with its commit, and must not overtake those that are held.
      if (!messages_.empty() && feed_.is_within_transaction() &&
          is_message(reader_->arguments(reader_->commands().front()))) {
        break;
      }
      play_command();
      continue;
    }
    if (!reader_->error().empty()) return events_.on_lost(std::string(reader_->error()));
    if (played_ >= checkpoint_.offset + kBytesPerCheckpoint) add_checkpoint();
    const std::string bytes = stream_.take();
    if (bytes.empty()) break;
    reader_->feed(bytes, kNoRequestLimits);
  }
  release_messages();
  applier_.flush();
}

bool Replayer::hold_message(CommandFeed::Words words) {
  const bool is_sharded = command::is(words.front(), "SPUBLISH");
  if (!is_message(words) || feed_.is_within_transaction() ||
      QUORIS_PLANTED("messages: one overtakes its write at a standby")) {
    return false;
  }
  messages_.push_back(
      {.offset = played_,
       .message = {.kind = is_sharded ? PubSub::Kind::shard_channel : PubSub::Kind::channel,
                   .channel = std::string(words[1]),
                   .text = std::string(words[2])}});
  message_bytes_ += held_bytes(messages_.back().message);
  reader_->drop(1);
  played_ = stream_.taken() - reader_->buffered();
  applier_.note_offset(played_);
  return true;
}

void Replayer::release_messages() {
  for (; !messages_.empty() && messages_.front().offset <= applier_.offset();
       messages_.pop_front()) {
    message_bytes_ -= held_bytes(messages_.front().message);
    parts_.exec.pubsub().publish(messages_.front().message);
  }
}

void Replayer::play_command() {
  const CommandFeed::Words words = reader_->arguments(reader_->commands().front());
  if (hold_message(words)) return;
  const bool is_new = position_at(played_) >= replayed_until_ ||
                      QUORIS_PLANTED("server: replayed writes of the source are batched");
  const bool is_gathered = sequencer_ && is_new && feed_.is_plain(words) &&
                           applier_.gather(static_cast<DbIndex>(feed_.database()), words);
  std::optional<Parcel> parcel = is_gathered ? std::nullopt : feed_.take(words);
  if (is_halted_) return;
  reader_->drop(1);
  if (feed_.is_within_transaction()) return;
  played_ = stream_.taken() - reader_->buffered();
  if (is_gathered) return applier_.end_gathered(position_at(played_));
  if (!parcel) return applier_.note_offset(played_);
  parcel->end_offset = played_;
  parcel->marker.position = position_at(played_);
  applier_.add(std::move(*parcel));
}

}  // namespace quoris::server
