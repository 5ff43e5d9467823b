// Writer: streams.
#include <memory>
#include <utility>

#include "store/streams/stream_access.h"
#include "store/undo_log.h"
#include "store/writer.h"

namespace quoris::store {

Entry& Writer::change_stream(const HashedKey& key, Entry* entry, const StreamChange& change) {
  if (undo_log() != nullptr) [[unlikely]]
    undo_log()->save_stream({db_, key, entry}, change.records.bytes());
  const Version base = entry == nullptr ? kNoVersion : entry->version();
  if (entry == nullptr) {
    store_.need_format(DataFormat::streams);
    entry = &keyspace_.put_large(key, Type::stream, std::make_unique<StreamValue>(), kNoVersion,
                                 kNoExpiry, access_of_new(nullptr), nullptr);
    notify(EventClass::new_key, "new", key.bytes);
  }
  const std::string_view records = change.records.bytes();
  store::change_stream(keyspace_, *entry, records, stream_limits(store_.limits()));
  stats_.changes += change.changes;
  if (!change.event.empty()) notify(EventClass::stream, change.event, key.bytes);
  if (change.wakes) tell_waiters(*entry);
  if (sink_ != nullptr) elements_ = records;
  emit_change({.key = key, .base = base, .event = {}}, *entry, stamp(),
              {.kind = MutationKind::set_elements, .key = {}, .value = {}});
  return *entry;
}

void Writer::put_stream(const HashedKey& key, std::unique_ptr<StreamValue> stream) {
  put_large(key, Type::stream, std::move(stream), kNoExpiry);
}

}  // namespace quoris::store
