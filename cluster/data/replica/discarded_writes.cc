#include "cluster/data/replica/discarded_writes.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "rdb/payload.h"
#include "rdb/value_writer.h"

namespace quoris::data {

namespace {

constexpr std::string_view kDiscardedSuffix = ".aof";

// The memory for the names of keys, of all partitions together and of each at least.
constexpr size_t kNewestKeysBytes = size_t{1} << 20;
constexpr size_t kNewestKeysBytesMin = size_t{4} << 10;

// A file is closed after this time without another outvoted replica.
constexpr uint64_t kDiscardedFileIdleUs = 60'000'000;

// The file must not take the space that the resync and the log need.
constexpr uint64_t kDiscardedFreeBytesMin = uint64_t{16} << 20;

bool is_newer_key(const NewestKeys::Key& one, const NewestKeys::Key& other) {
  return one.version > other.version;
}

void append_resp_command(std::string& out, std::initializer_list<std::string_view> words) {
  fmt::format_to(std::back_inserter(out), "*{}\r\n", words.size());
  for (const std::string_view word : words) {
    fmt::format_to(std::back_inserter(out), "${}\r\n", word.size());
    out.append(word).append("\r\n");
  }
}

void append_restore(std::string& out, const store::Entry& entry) {
  std::string payload;
  rdb::append_value(payload, entry, [](size_t /*elements*/) {});
  rdb::append_footer(payload);
  const std::string expiry = std::to_string(entry.has_expiry() ? entry.expire_at_ms() : 0);
  append_resp_command(out, {"RESTORE", entry.key(), expiry, payload, "ABSTTL"});
}

}  // namespace

NewestKeys::NewestKeys(size_t partitions)
    : bytes_max_(std::max(kNewestKeysBytes / partitions, kNewestKeysBytesMin)) {}

void NewestKeys::add(store::Version version, DbIndex db, std::string_view name) {
  const size_t bytes = sizeof(Key) + name.size();
  if (bytes > bytes_max_) return;
  if (bytes_ + bytes > bytes_max_ && version <= heap_.front().version) return;
  heap_.push_back({.version = version, .db = db, .name = std::string(name)});
  std::ranges::push_heap(heap_, is_newer_key);
  for (bytes_ += bytes; bytes_ > bytes_max_; heap_.pop_back()) {
    std::ranges::pop_heap(heap_, is_newer_key);
    bytes_ -= sizeof(Key) + heap_.back().name.size();
  }
}

std::vector<NewestKeys::Key> NewestKeys::take() {
  std::ranges::sort_heap(heap_, is_newer_key);
  bytes_ = 0;
  return std::exchange(heap_, {});
}

void DiscardedWrites::save_all(PartitionIndex partition) {
  NewestKeys keys(raw(parts_.store.partitions()));
  for (uint16_t number = 0; number < layout_.databases(); ++number) {
    const DbIndex db = layout_.keyspace(partition, DbIndex{number});
    store::Keyspace* const keyspace = parts_.store.find(db);
    if (keyspace == nullptr) continue;
    keyspace->scan(0, kNewestKeysBytes / sizeof(NewestKeys::Key),
                   [&](const store::Entry& entry) { keys.add(entry.version(), db, entry.key()); });
  }
  save(partition, std::move(keys));
}

void DiscardedWrites::save(PartitionIndex partition, NewestKeys keys) {
  if (parts_.disk == nullptr || !parts_.journal.has_log() ||
      QUORIS_PLANTED("restore: an outvoted replica keeps nothing")) {
    return;
  }
  std::string commands;
  std::optional<DbIndex> selected;
  for (const NewestKeys::Key& key : keys.take()) {
    store::Keyspace* const keyspace =
        layout_.holds_keys(key.db) ? parts_.store.find(key.db) : nullptr;
    const store::Entry* const entry =
        keyspace != nullptr ? keyspace->find(keyspace->hashed(key.name)) : nullptr;
    if (entry == nullptr || entry->is_expired(parts_.now_ms())) continue;
    const size_t before = commands.size();
    if (size_ + before + entry->memory() > kDiscardedFileBytesMax) continue;
    if (selected != key.db) {
      append_resp_command(commands, {"SELECT", std::to_string(raw(layout_.number_of(key.db)))});
    }
    append_restore(commands, *entry);
    if (size_ + commands.size() <= kDiscardedFileBytesMax) {
      selected = key.db;
    } else {
      commands.resize(before);
    }
  }
  if (commands.empty()) return;
  QUORIS_REACHED("data: an outvoted replica saves its values");
  if (const Status saved = append(commands); !saved) {
    parts_.log(fmt::format(
        "Partition {}: cannot keep a copy of the writes that this replica discards because the "
        "primary lacks them: {}. The resync continues. Check the disk and its free space",
        raw(partition), saved.error().message));
  }
}

Status DiscardedWrites::append(std::string_view commands) {
  const Result<uint64_t> free_bytes = parts_.disk->free_bytes(parts_.directory);
  if (free_bytes && *free_bytes < commands.size() + kDiscardedFreeBytesMin) {
    return Error{Errc::no_space, "the disk is almost full"};
  }
  if (file_ == nullptr) {
    if (Status begun = begin_file(); !begun) return begun;
  }
  saved_us_ = parts_.now_us();
  needs_sync_ = true;
  Status written = file_->write_at(size_, std::span(&commands, 1));
  if (written) {
    size_ += commands.size();
  } else {
    static_cast<void>(file_->truncate(size_));  // at worst the last command stays torn
  }
  return written;
}

Status DiscardedWrites::begin_file() {
  Result<std::vector<std::string>> names = parts_.disk->list(parts_.directory);
  if (!names) return names.error();
  std::erase_if(*names, [](const std::string& name) {
    return !name.starts_with(kDiscardedPrefix) || !name.ends_with(kDiscardedSuffix);
  });
  for (size_t i = 0; i + kDiscardedFilesMax <= names->size(); ++i) {
    if (Status removed = parts_.disk->remove(staging_.path_of((*names)[i])); !removed)
      return removed;
  }
  const std::string name =
      fmt::format("{}{:013}{}", kDiscardedPrefix, parts_.now_ms(), kDiscardedSuffix);
  Result<std::unique_ptr<File>> file =
      parts_.disk->open(staging_.path_of(name), Disk::Open::create);
  if (!file) return file.error();
  file_ = std::move(file).value();
  if (parts_.topics != nullptr) {
    parts_.topics->write(LogLevel::notice,
                         "this node discards writes that the present primary lacks, as is usual "
                         "after a crash. It keeps their values in {}",
                         name);
  }
  return ok();
}

void DiscardedWrites::tick() {
  if (file_ == nullptr || (sync_ != nullptr && !sync_->has_value())) return;
  if (std::exchange(needs_sync_, false)) {
    sync_ = std::make_shared<std::optional<Status>>();
    staging_.sync(file_, sync_);
  } else if (parts_.now_us() > saved_us_ + kDiscardedFileIdleUs) {
    file_.reset();
    size_ = 0;
  }
}

}  // namespace quoris::data
