#include "types/stream/change_commands.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/text.h"
#include "types/stream/command_forms.h"
#include "types/stream/value/stream_access.h"

namespace quoris::types::stream {

namespace {

class StreamChangeWriter {
  using Kind = store::StreamRecord;
  using Record = store::StreamRecordSubject;

 public:
  StreamChangeWriter(const store::Entry& entry, CommandSink& out)
      : key_(entry.key()),
        before_(store::stream_in(entry)),
        out_(out),
        exists_(entry.version() != store::kNoVersion),
        wanted_(before_.state()),
        reached_(wanted_) {}

  void write(Kind kind, const Record& record) {
    if (kind != previous_) flush_ids();
    is_complete_ = is_complete_ && (exists_ || kind == Kind::added || kind == Kind::group);
    if (is_complete_) write_record(kind, record);
    exists_ = true;
    previous_ = kind;
  }

  [[nodiscard]] bool finish() {
    flush_ids();
    if (!is_complete_ || !exists_) return false;
    // XTRIM ACKED deletes without a mark, but XDEL leaves one, which XSETID can only lower.
    if (wanted_.erased_id == store::kNoStreamId && reached_.erased_id != store::kNoStreamId) {
      wanted_.erased_id = store::next_id(store::kNoStreamId);
    }
    if (wanted_ != reached_) write_state(key_, wanted_, out_);
    return true;
  }

 private:
  void write_record(Kind kind, const Record& record) {
    switch (kind) {
      case Kind::state:
        wanted_ = record.state;
        return;
      case Kind::added:
        return add(record);
      case Kind::erased:
        reached_.erased_id = std::max(reached_.erased_id, record.id);
        [[fallthrough]];
      case Kind::settled:
        return ids_.push_back(record.id);
      case Kind::trimmed:
        if (record.id == store::kStreamIdMax) return out_.command({"XTRIM", key_, "MAXLEN", "0"});
        return out_.command({"XTRIM", key_, "MINID", text_of(store::next_id(record.id))});
      case Kind::group:
        return set_group(record);
      case Kind::in_group:
        group_ = record.name;
        return;
      case Kind::no_group:
        return out_.command({"XGROUP", "DESTROY", key_, record.name});
      case Kind::consumer:
        return see_consumer(record.name);
      case Kind::no_consumer:
        return out_.command({"XGROUP", "DELCONSUMER", key_, group_, record.name});
      case Kind::pending:
        return deliver(record);
      case Kind::idmp:
        if (before_.producers() != nullptr && before_.producers()->state.config == record.idmp) {
          return;
        }
        return write_idmp_config({"EVAL", kOptionalCommandScript, "1", key_, "XCFGSET"},
                                 record.idmp, out_);
      case Kind::iid:
        // The entry must arrive even if the follower lacks this command, or has not expired the
        // iid.
        return out_.command({"EVAL", kOptionalCommandScript, "1", key_, "XIDMPRECORD", record.name,
                             record.iid, text_of(record.id)});
      case Kind::no_idmp:  // XCFGSET follows, and does the same
      case Kind::no_iid:
        return;
      case Kind::entry:
      case Kind::alike:
        is_complete_ = false;
    }
  }

  void add(const Record& record) {
    out_.begin("XADD", 2 + record.fields.size());
    out_.word(key_);
    out_.word(text_of(record.id));
    char digits[kInt64TextMax + 1] = {};
    for (const store::StringView& field : record.fields) out_.word(field.text(digits));
    wanted_.last_id = reached_.last_id = record.id;
    wanted_.added = record.count;
    ++reached_.added;
  }

  void set_group(const Record& record) {
    group_ = record.name;
    const store::StreamGroup* const old = before_.find_group(group_);
    const auto read = static_cast<int64_t>(record.count);
    if (old == nullptr) {
      out_.command({"XGROUP", "CREATE", key_, group_, text_of(record.id), "MKSTREAM", "ENTRIESREAD",
                    std::to_string(read)});
    } else if (old->last_id != record.id || old->entries_read != read) {
      out_.command({"XGROUP", "SETID", key_, group_, text_of(record.id), "ENTRIESREAD",
                    std::to_string(read)});
    }
  }

  void see_consumer(std::string_view name) {
    if (previous_ == Kind::consumer && consumer_ == name) return;
    consumer_ = name;
    const store::StreamGroup* const old = before_.find_group(group_);
    if (old != nullptr && old->find(name) != nullptr) return;
    out_.command({"XGROUP", "CREATECONSUMER", key_, group_, name});
  }

  // A released entry goes to store::kReleasedOwner, as in an export, so Redis 7.0 can follow.
  void deliver(const Record& record) {
    const bool is_deleted = consumer_ == store::kReleasedOwner && !before_.contains(record.id);
    if (is_deleted || pending_.delivered_ms != record.time_ms ||
        pending_.deliveries != record.count) {
      flush_ids();
    }
    pending_ = {.delivered_ms = record.time_ms, .deliveries = record.count};
    if (!is_deleted) return ids_.push_back(record.id);
    out_.command({"XNACK", key_, group_, "FAIL", "IDS", "1", text_of(record.id), "RETRYCOUNT",
                  text_of_count(record.count)});
  }

  void flush_ids() {
    if (ids_.empty()) return;
    if (previous_ == Kind::erased) write_with_ids({"XDEL", key_}, ids_, out_);
    if (previous_ == Kind::settled) write_with_ids({"XACK", key_, group_}, ids_, out_);
    if (previous_ == Kind::pending) write_claim(key_, group_, consumer_, ids_, pending_, out_);
    ids_.clear();
  }

  std::string_view key_;
  const store::StreamValue& before_;
  CommandSink& out_;
  bool exists_;
  bool is_complete_ = true;
  store::StreamState wanted_;   // after the records so far
  store::StreamState reached_;  // after the commands so far
  Kind previous_ = Kind::state;
  std::vector<store::StreamId> ids_;  // of neighbouring records that share a command
  store::StreamPending pending_;
  std::string group_;
  std::string consumer_;
};

}  // namespace

bool write_stream_change(const store::Entry& entry, std::string_view records, Breath& breath,
                         CommandSink& out) {
  StreamChangeWriter writer(entry, out);
  store::for_each_record(records,
                         [&](store::StreamRecord kind, const store::StreamRecordSubject& record) {
                           breath.work();
                           writer.write(kind, record);
                         });
  return writer.finish();
}

}  // namespace quoris::types::stream
