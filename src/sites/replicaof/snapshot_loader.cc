#include "sites/replicaof/snapshot_loader.h"

#include <algorithm>
#include <array>
#include <deque>
#include <optional>
#include <span>
#include <utility>

#include "persistence/spill_file.h"
#include "search/schema/dump.h"
#include "search/schema/render.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "types/loader/value_commands.h"

namespace quoris::server {

// Gathers the commands of one key into parcels, each of which is applied as a whole or not at all.
class KeyParcels final : public CommandSink {
 public:
  KeyParcels(const loader::DumpKey& key, SnapshotLoader::Taker& taker) : key_(key), taker_(taker) {}

  void begin(std::string_view name, size_t arguments) override {
    constexpr size_t kParcelBytes = size_t{256} << 10;
    if (parcel_.size() >= kParcelBytes) flush();
    parcel_.begin_command(1 + arguments);
    parcel_.add_word(name);
  }

  void word(std::string_view word) override { parcel_.add_word(word); }

  void flush() {
    if (parcel_.commands == 0) return;
    if (parcel_.commands > 1) {
      parcel_.bytes.insert(0, kMultiRequest);
      ++parcel_.commands;
      parcel_.add(std::array<std::string_view, 1>{"EXEC"});
    }
    parcel_.db = key_.db;
    parcel_.is_part = !key_.outline.is_whole;
    taker_.take_parcel(std::exchange(parcel_, {}));
  }

 private:
  const loader::DumpKey& key_;
  SnapshotLoader::Taker& taker_;
  Parcel parcel_;
};

namespace {

void restore_whole_key(const loader::DumpKey& key, SnapshotLoader::Taker& taker) {
  constexpr size_t kFramingBytes = 16;
  std::string value;
  value.reserve(key.bytes.size() + kFramingBytes);
  value += static_cast<char>(key.rdb_type);
  value += key.bytes;
  const bool has_idle = key.idle_s >= 0;
  const std::string number = std::to_string(has_idle ? key.idle_s : key.frequency);
  const std::array<std::string_view, 2> access{has_idle ? "IDLETIME" : "FREQ", number};
  KeyParcels parcels(key, taker);
  loader::write_restore(key.name, key.expire_at_ms, std::move(value), parcels,
                        std::span(access).first(has_idle || key.frequency >= 0 ? 2 : 0));
  parcels.flush();
}

void restore_indexes(const rdb::IndexData& data, SnapshotLoader::Taker& taker) {
  const search::Catalog catalog =
      search::read_dumped_catalog(data, [&taker](const std::string& kind, std::string_view name) {
        taker.on_unsupported(kind, name);
      });
  for (const std::vector<std::string>& words : search::catalog_commands(catalog)) {
    Parcel parcel;
    parcel.add(std::vector<std::string_view>(words.begin(), words.end()));
    taker.take_parcel(std::move(parcel));
  }
}

}  // namespace

// The encoded bytes of a large value, which are read once.
class SnapshotLoader::StoredValue {
 public:
  StoredValue(Disk& disk, const persistence::DataDirectory* directory) {
    if (directory != nullptr) file_.emplace(disk, directory->path());
  }

  Status append(std::string_view bytes) {
    if (file_) return file_->append(bytes);
    if (!blocks_.empty() && blocks_.back().size() < kBlockBytes) {
      blocks_.back() += bytes;
    } else {
      blocks_.emplace_back(bytes);
    }
    return ok();
  }

  Result<std::string_view> next() {
    block_.clear();
    if (file_) {
      const uint64_t count = std::min(file_->size() - read_, kBlockBytes);
      if (const Status done = file_->read(read_, count, block_); !done) return done.error();
      read_ += count;
    } else if (!blocks_.empty()) {
      block_ = std::move(blocks_.front());
      blocks_.pop_front();
    }
    return std::string_view(block_);
  }

 private:
  static constexpr uint64_t kBlockBytes = persistence::SpillFile::kBlockBytes;

  std::optional<persistence::SpillFile> file_;
  uint64_t read_ = 0;
  std::deque<std::string> blocks_;  // without a file
  std::string block_;
};

struct SnapshotLoader::Replay {
  Replay(const loader::DumpKey& key, StoredValue& stored, Taker& taker)
      : parcels(key, taker),
        commands(key.name, key.expire_at_ms, key.outline, parcels),
        input([&stored] { return stored.next(); }),
        options{.visit = [this](const loader::ValuePart& part) { return commands.add(part); }},
        splitter(key.rdb_type, input, options) {}

  KeyParcels parcels;
  loader::ValueCommands commands;
  loader::ByteInput input;
  loader::SplitOptions options;
  loader::ValueSplitter splitter;
};

SnapshotLoader::SnapshotLoader(Runtime& runtime, Storage& storage, Taker& taker)
    : runtime_(runtime),
      storage_(storage),
      taker_(taker),
      input_(storage.link_request_max()),
      reader_(input_, true, [this](std::string_view bytes) { return set_aside(bytes); }) {}

SnapshotLoader::~SnapshotLoader() = default;

Status SnapshotLoader::set_aside(std::string_view bytes) {
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (directory == nullptr &&
      !storage_.budget().take(bytes.size(), {.priority = MemoryPriority::protected_client}))
    return Error{Errc::limit_exceeded, "a large value doesn't fit into memory-limit"};
  if (!stored_) stored_ = std::make_unique<StoredValue>(runtime_.env().disk, directory);
  const Status stored = stored_->append(bytes);
  if (stored) return ok();
  return Error{stored.error().code, "a large value can't be stored: " + stored.error().message};
}

Status SnapshotLoader::advance() {
  using Found = loader::DumpReader::Found;
  if (replay_) return replay_part();
  const Result<Found> found = reader_.next();
  if (!found) return found.error();
  if (*found == Found::nothing) return ok();
  if (!std::exchange(has_begun_, true)) {
    taker_.begin_snapshot(file().major_version());
    restore_indexes(file().index_data(), taker_);
  }
  has_ended_ = *found == Found::end;
  if (!has_ended_) take_key(reader_.key());
  if (!replay_) stored_.reset();
  return ok();
}

void SnapshotLoader::take_key(const loader::DumpKey& key) {
  if (!key.library.empty()) {
    Parcel parcel;
    parcel.add(std::array<std::string_view, 4>{"FUNCTION", "LOAD", "REPLACE", key.library});
    return taker_.take_parcel(std::move(parcel));
  }
  if (!taker_.takes_key(key.db, key.name)) return;
  const loader::ValueOutline& outline = key.outline;
  if (!outline.left_out.empty()) return taker_.on_unsupported(outline.left_out, key.name);
  if (!key.lacks.empty()) taker_.on_unsupported(std::string(key.lacks), key.name);
  if (outline.is_whole) return restore_whole_key(key, taker_);
  if (outline.type == store::Type::string &&
      outline.size > storage_.data_settings(kLinkPolicy).proto_max_bulk_len) {
    return taker_.on_unsupported("a string above memory-limit or 4 GB", key.name);
  }
  replay_ = std::make_unique<Replay>(key, *stored_, taker_);
}

Status SnapshotLoader::replay_part() {
  if (!replay_->splitter.advance()) return replay_->input.status();
  // The first pass doesn't parse a large document.
  const std::string left_out = replay_->splitter.take_outline().left_out;
  if (!left_out.empty()) taker_.on_unsupported(left_out, reader_.key().name);
  replay_->commands.finish();
  replay_->parcels.flush();
  replay_.reset();
  stored_.reset();
  return ok();
}

}  // namespace quoris::server
