#include "types/stream/restore_commands.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "types/stream/command_forms.h"

namespace quoris::types::stream {

namespace {

using store::StreamConsumer;
using store::StreamEntry;
using store::StreamGroup;
using store::StreamId;
using store::StreamPending;
using store::StreamValue;

constexpr StreamId kLowestId{.ms = 0, .seq = 1};

class StreamWriter final : public StreamCommands {
 public:
  StreamWriter(std::string_view key, const StreamValue& stream, CommandSink& out, Counters counters)
      : key_(key), stream_(stream), out_(out), counters_(counters) {
    find_missing();
    next_missing_ = missing_.begin();
  }

  void add(const StreamEntry& entry) override {
    while (next_missing_ != missing_.end() && *next_missing_ < entry.id) write_next_missing();
    if (next_missing_ != missing_.end() && *next_missing_ == entry.id)
      next_missing_ = missing_.erase(next_missing_);
    if (length_++ == 0) first_id_ = entry.id;
    write_entry(entry);
  }

  void finish() override {
    if (length_ == 0 && missing_.empty()) next_missing_ = missing_.insert(kLowestId).first;
    while (next_missing_ != missing_.end()) write_next_missing();
    for (const auto& [name, group] : stream_.groups()) write_group(name, group);
    if (stream_.producers() != nullptr) write_producers(*stream_.producers());
    remove_missing();
    if (counters_ == Counters::written) return write_counters();
    out_.command({"XSETID", key_, text_of(stream_.state().last_id)});
  }

 private:
  // XSETID refuses an ID below one that XDEL removed. So a first XSETID raises the ID as far as
  // needed, and a second one lowers it.
  void write_counters() {
    store::StreamState state = stream_.state();
    state.added = std::max(state.added, length_);
    if (deleted_id_ != store::kNoStreamId) state.erased_id = std::max(state.erased_id, kLowestId);
    store::StreamState raised = state;
    raised.last_id = std::max(raised.last_id, deleted_id_);
    write_state(key_, raised, out_);
    for (const auto& [name, group] : stream_.groups()) {
      out_.command({"XGROUP", "SETID", key_, name, text_of(group.last_id), "ENTRIESREAD",
                    std::to_string(group.entries_read)});
    }
    if (raised != state) write_state(key_, state, out_);
  }

  // An entry that is gone may still be pending or have an iid, but XCLAIM and XIDMPRECORD need it.
  // So these are there for a while; and one is, if the stream is empty, to make it.
  // This collects all such IDs, and add() removes those that exist.
  void find_missing() {
    for (const auto& [name, group] : stream_.groups()) {
      for (const auto& [id, pending] : group.pending()) {
        missing_.insert(id);
      }
    }
    if (stream_.producers() != nullptr) {
      for (const store::TrackedIid* tracked : stream_.producers()->by_age()) {
        missing_.insert(tracked->entry);
      }
    }
  }

  void write_next_missing() { out_.command({"XADD", key_, text_of(*next_missing_++), "gone", ""}); }

  void write_entry(const StreamEntry& entry) {
    out_.begin("XADD", 2 + 2 * entry.fields);
    out_.word(key_);
    out_.word(text_of(entry.id));
    entry.for_each([this](const store::StringView& name, const store::StringView& value) {
      char digits[kInt64TextMax + 1] = {};
      out_.word(name.text(digits));
      out_.word(value.text(digits));
    });
  }

  // XTRIM where it does: XDEL leaves a mark, which XSETID can move but not take away.
  void remove_missing() {
    if (missing_.empty()) return;
    const StreamId first = first_id_;
    if (length_ == 0) return out_.command({"XTRIM", key_, "MAXLEN", "0"});
    if (*missing_.begin() < first) out_.command({"XTRIM", key_, "MINID", text_of(first)});
    const std::vector<StreamId> between(missing_.upper_bound(first), missing_.end());
    write_with_ids({"XDEL", key_}, between, out_);
    if (!between.empty()) deleted_id_ = between.back();
  }

  // No command sets the counters: they begin anew.
  void write_producers(const store::StreamProducers& producers) {
    write_idmp_config({"XCFGSET", key_}, producers.state.config, out_);
    for (const store::TrackedIid* tracked : producers.by_age()) {
      out_.command(
          {"XIDMPRECORD", key_, *tracked->producer, tracked->iid, text_of(tracked->entry)});
    }
  }

  // --- groups -----------------------------------------------------------------------------------

  void write_group(std::string_view name, const StreamGroup& group) {
    out_.command({"XGROUP", "CREATE", key_, name, text_of(group.last_id)});
    for (const auto& [consumer_name, consumer] : group.consumers()) {
      out_.command({"XGROUP", "CREATECONSUMER", key_, name, consumer_name});
      write_pending(name, group, consumer);
    }
  }

  // Those that were delivered together in one command.
  void write_pending(std::string_view name, const StreamGroup& group,
                     const StreamConsumer& consumer) {
    std::vector<StreamId> ids;
    StreamPending together;
    for (const StreamId id : consumer.pending) {
      const StreamPending& pending = group.pending().at(id);
      const bool is_together = pending.delivered_ms == together.delivered_ms &&
                               pending.deliveries == together.deliveries;
      if (!is_together) claim(name, consumer, ids, together);
      together = pending;
      ids.push_back(id);
    }
    claim(name, consumer, ids, together);
  }

  void claim(std::string_view name, const StreamConsumer& consumer, std::vector<StreamId>& ids,
             const StreamPending& delivered) {
    write_claim(key_, name, consumer.name, ids, delivered, out_);
    ids.clear();
  }

  std::string_view key_;
  const StreamValue& stream_;
  CommandSink& out_;
  Counters counters_;
  uint64_t length_ = 0;
  StreamId deleted_id_;  // the highest placeholder that XDEL removed
  StreamId first_id_ = {};
  std::set<StreamId> missing_;  // pending or tracked, but not there
  std::set<StreamId>::iterator next_missing_;
};

}  // namespace

std::unique_ptr<StreamCommands> begin_stream_commands(std::string_view key,
                                                      const StreamValue& stream, CommandSink& out,
                                                      Counters counters) {
  return std::make_unique<StreamWriter>(key, stream, out, counters);
}

}  // namespace quoris::types::stream
