#include "routing/shared_scripts.h"

#include <algorithm>

#include "base/field_codec.h"
#include "server/exec/scripts/scripts.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

SharedScripts::SharedScripts(Runtime& runtime, NodeQueries& queries, Scripts& local)
    : SharedTable(runtime, queries, member::Notification::Kind::scripts,
                  member::Notification::Kind::scripts_sync),
      local_(local) {}

SharedTable::Entry SharedScripts::entry_of(std::string_view key, int64_t time_us,
                                           std::string_view body) {
  std::string value = encode_fields(time_us);
  append_fields(value, body);
  return {.key = std::string(key), .value = std::move(value)};
}

int64_t SharedScripts::next_time_us() {
  newest_us_ = std::max(newest_us_ + 1, runtime().now_us());
  return newest_us_;
}

void SharedScripts::note_load(const AttachmentPtr& source) {
  if (loaded_.contains(source->name)) return;
  const int64_t time_us = next_time_us();
  loaded_[source->name] = {.time_us = time_us, .source = source};
  if (source->bytes.size() > kBytesMax) return;
  note_change(entry_of(source->name, time_us, source->bytes));
}

void SharedScripts::note_flush() {
  loaded_.clear();
  flushed_us_ = next_time_us();
  note_change(entry_of(kFlushKey, flushed_us_, {}));
}

void SharedScripts::list(std::string_view begin, const Visit& visit) const {
  if (flushed_us_ > 0 && begin <= kFlushKey && !visit(entry_of(kFlushKey, flushed_us_, {}))) return;
  for (auto script = loaded_.lower_bound(begin); script != loaded_.end(); ++script) {
    const auto& [sha1, loaded] = *script;
    if (loaded.source->bytes.size() > kBytesMax) continue;
    if (!visit(entry_of(sha1, loaded.time_us, loaded.source->bytes))) return;
  }
}

void SharedScripts::apply(NodeNumber /*owner*/, const Entry& entry) {
  FieldReader reader(entry.value);
  int64_t time_us = 0;
  std::string body;
  if (!reader.get(time_us) || !reader.get(body)) return;
  if (time_us <= flushed_us_ || time_us == INT64_MAX) return;
  newest_us_ = std::max(newest_us_, time_us);
  if (entry.key == kFlushKey) return apply_flush(time_us);
  const auto script = local_.load(body, true);
  if (!script) return;  // without memory for it, this node answers NOSCRIPT
  Loaded& loaded = loaded_[(*script)->source->name];
  loaded = {.time_us = std::max(loaded.time_us, time_us), .source = (*script)->source};
}

void SharedScripts::apply_flush(int64_t time_us) {
  flushed_us_ = time_us;
  local_.flush();
  std::erase_if(loaded_, [time_us](const auto& each) { return each.second.time_us <= time_us; });
  for (const auto& [sha1, loaded] : loaded_) {
    static_cast<void>(local_.load(loaded.source->bytes, true));
  }
}

}  // namespace quoris::server
