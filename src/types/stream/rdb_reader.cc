#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "rdb/compact_blocks.h"
#include "rdb/value_reader.h"
#include "store/collections/packed_element.h"
#include "types/stream/rdb_format.h"
#include "types/stream/rdb_parts.h"
#include "types/stream/value/read_counts.h"

namespace quoris::rdb {

namespace {

using store::StreamGroup;
using store::StreamId;
using store::StreamValue;
using store::StringView;

// The parts of a node in their order. What doesn't fit gives zeros, and is_good() is false from
// then on.
class NodeParts {
 public:
  NodeParts(std::string_view listpack, ByteReader& reader) {
    constexpr size_t kPartsPerClaim = 4096;
    is_good_ = visit_listpack(listpack, [this, &reader](const StringView& part) {
      // Only a node of an unusual size counts, because the parts are freed with each node.
      const bool claims = (parts_.size() + 1) % kPartsPerClaim == 0;
      if (claims && !reader.claim(kPartsPerClaim * sizeof(StringView))) return;
      parts_.push_back(part.is_integer ? part : store::packed::best_element(part.bytes));
    });
  }

  [[nodiscard]] bool is_good() const { return is_good_; }

  [[nodiscard]] size_t left() const { return parts_.size() - at_; }

  StringView next() {
    if (left() > 0) return parts_[at_++];
    is_good_ = false;
    return {};
  }

  uint64_t number() {
    const StringView part = next();
    is_good_ &= part.is_integer;
    return static_cast<uint64_t>(part.integer);
  }

  // How many follow, `each` parts for one.
  size_t count(size_t each) {
    const uint64_t count = number();
    is_good_ &= count <= left() / each;
    return is_good_ ? count : 0;
  }

 private:
  std::vector<StringView> parts_;
  size_t at_ = 0;
  bool is_good_ = true;
};

class StreamReader {
 public:
  StreamReader(ValueType type, ByteReader& reader, Breath& breath)
      : type_(type), reader_(reader), breath_(breath), size_(reader.rest().size()) {}

  std::unique_ptr<StreamValue> read() {
    const uint64_t nodes = read_length(reader_);
    for (uint64_t i = 0; i < nodes && reader_.is_good(); ++i) read_node();
    has_entries_ = true;
    return read_behind_nodes();
  }

  std::unique_ptr<StreamValue> read_behind_nodes() {
    read_state();
    const uint64_t groups = read_length(reader_);
    for (uint64_t i = 0; i < groups && reader_.is_good(); ++i) read_group();
    if (type_ >= ValueType::stream_4) read_producers();
    if (!reader_.is_good()) return nullptr;
    return std::move(stream_);
  }

 private:
  // A node stays one block, however many entries it has, unless a look at one would take long.
  static constexpr uint64_t kBlockBytesMax = uint64_t{64} << 10;

  struct Delivery {
    StreamId id;
    int64_t at_ms = 0;
    uint64_t deliveries = 0;
    bool is_owned = false;
  };

  // --- entries ----------------------------------------------------------------------------------

  void read_node() {
    const std::string_view key = string();
    if (key.size() != kStreamIdBytes) return reader_.fail();
    ByteReader key_reader(key);
    const StreamId base = id(key_reader);
    NodeParts parts(string(), reader_);
    parts.number();  // entries
    parts.number();  // and erased ones
    std::vector<StringView> names(parts.count(1));
    for (StringView& name : names) name = parts.next();
    parts.number();  // the end of the names for who comes from behind
    block_bytes_ = kBlockBytesMax;
    while (reader_.is_good() && parts.is_good() && parts.left() > 0) {
      read_entry(base, names, parts);
    }
    if (!parts.is_good()) return reader_.fail();
    strings_.clear();
  }

  void read_entry(StreamId base, const std::vector<StringView>& names, NodeParts& parts) {
    const uint64_t flags = parts.number();
    const uint64_t ms = parts.number();
    const StreamId id{.ms = base.ms + ms, .seq = base.seq + parts.number()};
    const bool has_names = (flags & kNamesOfNode) == 0;
    fields_.resize(2 * (has_names ? parts.count(2) : names.size()));
    for (size_t i = 0; i < fields_.size(); i += 2) {
      fields_[i] = has_names ? parts.next() : names[i / 2];
      fields_[i + 1] = parts.next();
    }
    parts.number();  // the parts of the entry for who comes from behind
    breath_.work(1 + fields_.size());
    if (!parts.is_good()) return;
    if (fields_.empty() || id == store::kNoStreamId || !can_hold(has_names)) return reader_.fail();
    if ((flags & kErasedEntry) != 0) return;
    if (id <= stream_->last_entry_id()) return reader_.fail();
    const bool is_new = block_bytes_ >= kBlockBytesMax;
    // Each block repeats the names of the node.
    uint64_t bytes = 0;
    for (const StringView& field : fields_) bytes += field.size();
    if (is_new && !reader_.claim_kept(0, kBlockBytesMax + 2 * bytes)) return;
    stream_->put(id, fields_, {.bytes = 0, .entries = is_new ? uint64_t{1} : 0});
    block_bytes_ = (is_new ? 0 : block_bytes_) + entry_bytes_;
  }

  // Names stand once in a node, but with each entry in blocks with other limits: a few bytes must
  // not become more than fits into memory. Redis makes a hundred entries of a node, and a string of
  // it may be a tenth as long when it is compressed.
  [[nodiscard]] bool can_hold(bool has_names) {
    uint64_t names = 0;
    uint64_t values = fields_.size();  // a byte at least goes with each
    for (size_t i = 0; i < fields_.size(); i += 2) {
      names += fields_[i].size();
      values += fields_[i + 1].size();
    }
    if (!has_names) unfolded_ += names;
    entry_bytes_ = values + (has_names ? names : 0);
    return names + values <= store::kStreamEntryBytesMax && is_unfolded_in_bounds();
  }

  [[nodiscard]] bool is_unfolded_in_bounds() const {
    constexpr uint64_t kUnfoldedOfByte = 1000;
    constexpr uint64_t kUnfoldedAlways = uint64_t{16} << 20;
    constexpr uint64_t kUnfoldedMax = uint64_t{4} << 30;
    const uint64_t read = size_ - reader_.rest().size();
    return unfolded_ <= std::min(kUnfoldedAlways + kUnfoldedOfByte * read, kUnfoldedMax);
  }

  // --- what it remembers ------------------------------------------------------------------------

  void read_state() {
    static_cast<void>(read_length(reader_));  // entries
    store::StreamState state{.last_id = id_as_lengths(), .added = stream_->size()};
    if (type_ != ValueType::stream) {
      static_cast<void>(id_as_lengths());  // of the first entry
      state.erased_id = id_as_lengths();
      state.added = read_length(reader_);
    }
    // XSETID has to take them.
    constexpr uint64_t kAddedMax = std::numeric_limits<int64_t>::max();
    state.last_id = std::max({state.last_id, stream_->last_entry_id(), state.erased_id});
    state.added = std::clamp<uint64_t>(state.added, stream_->size(), kAddedMax);
    stream_->set_state(state);
  }

  // --- groups -----------------------------------------------------------------------------------

  void read_group() {
    const std::string name(string());
    if (stream_->find_group(name) != nullptr) return reader_.fail();
    StreamGroup& group = stream_->group(name);
    group.last_id = id_as_lengths();
    if (type_ == ValueType::stream) {
      const auto read = store::added_up_to(*stream_, group.last_id);
      group.entries_read =
          read && has_entries_ ? static_cast<int64_t>(*read) : StreamGroup::kUnknown;
    } else {
      const auto read = static_cast<int64_t>(read_length(reader_));
      group.entries_read =
          store::capped_read_count(std::max(read, StreamGroup::kUnknown), stream_->state().added);
    }
    read_deliveries();
    const uint64_t consumers = read_length(reader_);
    for (uint64_t i = 0; i < consumers && reader_.is_good(); ++i) read_consumer(group);
    if (type_ >= ValueType::stream_5) read_released(group);
    // Each is pending for somebody.
    if (!std::ranges::all_of(deliveries_, &Delivery::is_owned)) reader_.fail();
    strings_.clear();
  }

  // Of the whole group, in the order of their ids.
  void read_deliveries() {
    deliveries_.clear();
    const uint64_t count = read_length(reader_);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      Delivery delivery{.id = id(reader_)};
      delivery.at_ms = time();
      delivery.deliveries = std::min<uint64_t>(read_length(reader_), INT64_MAX);  // as XCLAIM
      breath_.work();
      const StreamId before = deliveries_.empty() ? store::kNoStreamId : deliveries_.back().id;
      if (delivery.id <= before) return reader_.fail();
      deliveries_.push_back(delivery);
    }
  }

  void read_consumer(StreamGroup& group) {
    const std::string_view name = string();
    if (group.find(name) != nullptr) return reader_.fail();
    store::StreamConsumer& consumer = group.see(name, time());
    if (type_ >= ValueType::stream_3) {
      consumer.active_ms = std::max(reader_.little<int64_t>(), store::kNeverActive);
    }
    const uint64_t count = read_length(reader_);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) read_owned(group, consumer);
  }

  // The id of a delivery that nobody had so far.
  // A released entry has its rank in place of the delivery time.
  void read_owned(StreamGroup& group, store::StreamConsumer& consumer,
                  std::optional<int64_t> rank = std::nullopt) {
    const StreamId wanted = id(reader_);
    const auto found = std::ranges::lower_bound(deliveries_, wanted, {}, &Delivery::id);
    if (found == deliveries_.end() || found->id != wanted || found->is_owned) {
      return reader_.fail();
    }
    found->is_owned = true;
    group.deliver(wanted, consumer, rank.value_or(found->at_ms), found->deliveries);
  }

  // Entries that consumers gave back, which are still pending.
  void read_released(StreamGroup& group) {
    const uint64_t count = read_length(reader_);
    if (count == 0 || !reader_.is_good()) return;
    store::StreamConsumer& consumer = group.see(store::kReleasedOwner, 0);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      read_owned(group, consumer, static_cast<int64_t>(i + 1));
    }
  }

  // --- producers --------------------------------------------------------------------------------

  // The configuration, the producers, and the counters. Redis writes them for every stream; the
  // defaults alone give no producer state.
  void read_producers() {
    store::StreamProducers& producers = stream_->mutable_producers();
    store::IdmpState& state = producers.state;
    state.config.duration_s = read_length(reader_);
    state.config.max_size = read_length(reader_);
    if (!state.config.is_valid()) return reader_.fail();
    const uint64_t count = read_length(reader_);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) read_producer(producers);
    state.added = read_length(reader_);
    state.duplicates = read_length(reader_);
    if (state == store::IdmpState() && producers.by_age().empty()) stream_->remove_producers();
  }

  // Its name, then its iids with the entries that they added.
  void read_producer(store::StreamProducers& producers) {
    std::string_view name = string();
    const size_t end =
        name.starts_with(kMoreIidsPrefix) ? name.find(kMoreIidsEnd) : std::string_view::npos;
    if (end != std::string_view::npos) name.remove_prefix(end + kMoreIidsEnd.size());
    if (name.empty()) return reader_.fail();
    const uint64_t count = read_length(reader_);
    for (uint64_t i = 0; i < count && reader_.is_good(); ++i) {
      const std::string_view iid = string();
      const StreamId entry = id_as_lengths();
      if (iid.empty() || entry == store::kNoStreamId || !can_repeat(name)) return reader_.fail();
      producers.track(name, iid, entry);
      breath_.work();
    }
    strings_.clear();
  }

  // A producer's name stands once here, but in the record of each of its iids.
  [[nodiscard]] bool can_repeat(std::string_view name) {
    unfolded_ += name.size();
    return is_unfolded_in_bounds();
  }

  // --- parts ------------------------------------------------------------------------------------

  std::string_view string() { return read_string(reader_, strings_); }

  static StreamId id(ByteReader& reader) {
    const uint64_t ms = reader.big(sizeof ms);
    return {.ms = ms, .seq = reader.big(sizeof ms)};
  }

  // None is before 1970, so that it can be taken from the present.
  int64_t time() { return std::max<int64_t>(reader_.little<int64_t>(), 0); }

  StreamId id_as_lengths() {
    const uint64_t ms = read_length(reader_);
    return {.ms = ms, .seq = read_length(reader_)};
  }

  ValueType type_;
  ByteReader& reader_;
  Breath& breath_;
  std::unique_ptr<StreamValue> stream_ = std::make_unique<StreamValue>();
  ByteArena strings_;  // of the node or group that is being read
  std::vector<StringView> fields_;
  bool has_entries_ = false;
  std::vector<Delivery> deliveries_;
  uint64_t block_bytes_ = 0;  // of entries in the last block
  uint64_t entry_bytes_ = 0;  // that the last entry adds
  uint64_t size_;             // of all that the reader had at first
  uint64_t unfolded_ = 0;     // bytes of names that entries share, counted with each of them
};

}  // namespace

std::unique_ptr<StreamValue> read_stream(ValueType type, ByteReader& reader, Breath& breath) {
  return StreamReader(type, reader, breath).read();
}

std::unique_ptr<StreamValue> read_stream_state(ValueType type, ByteReader& reader) {
  Breath none;
  return StreamReader(type, reader, none).read_behind_nodes();
}

}  // namespace quoris::rdb
