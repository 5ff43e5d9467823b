#include "server/storage/graph_cache_file.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/disk.h"
#include "persistence/paths.h"
#include "search/vector/graph_cache.h"
#include "search/vector/vector_index.h"
#include "server/runtime/runtime.h"
#include "server/storage/disk_space.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

constexpr std::string_view kGraphCacheName = "graphs.cache";
constexpr size_t kGraphCacheReadBytes = size_t{256} << 10;
constexpr uint64_t kGraphCacheRetryUs = 20'000;

std::string unfinished_cache_path(const std::string& path) { return path + ".tmp"; }

// Returns nothing while the indexes have yet to use the cache that was loaded.
std::optional<std::vector<search::NamedGraph>> graphs_to_cache(Storage& storage) {
  auto graphs = storage.indexing().engine().graphs();
  const auto is_restoring = [](const search::NamedGraph& one) { return one.index->is_restoring(); };
  if (graphs && std::ranges::any_of(*graphs, is_restoring)) return std::nullopt;
  return graphs;
}

}  // namespace

struct GraphCacheFile::Input {
  std::unique_ptr<File> file;
  uint64_t offset = 0;
  search::GraphCacheReader reader;
};

struct GraphCacheFile::Output {
  // Runs in a job. The directory needs no sync, because the previous file is also usable.
  Status flush(Disk& disk) {
    const std::string unfinished = unfinished_cache_path(path);
    if (!file) {
      auto opened = disk.open(unfinished, Disk::Open::create);
      if (!opened) return opened.error();
      file = std::move(opened).value();
    }
    const std::string_view piece = bytes;
    if (Status written = file->write_at(offset, {&piece, 1}); !written) return written;
    offset += bytes.size();
    bytes.clear();
    if (!is_complete) return ok();
    if (Status synced = file->sync(); !synced) return synced;
    return disk.rename(unfinished, path);
  }

  std::string path;
  std::unique_ptr<File> file;
  uint64_t offset = 0;
  search::GraphCacheWriter writer;
  std::string bytes;
  bool is_complete = false;
};

GraphCacheFile::GraphCacheFile(Runtime& runtime, Storage& storage)
    : runtime_(runtime), storage_(storage) {}

GraphCacheFile::~GraphCacheFile() = default;

std::string GraphCacheFile::path() const {
  return persistence::join(storage_.durability().directory()->path(), kGraphCacheName);
}

bool GraphCacheFile::read_step() {
  if (!input_) {
    input_ = std::make_unique<Input>();
    Disk& disk = runtime_.env().disk;
    if (disk.is_lost(path(), 1)) return true;
    if (auto file = disk.open(path(), Disk::Open::read)) input_->file = std::move(file).value();
  }
  if (!input_->file) return true;
  std::string block(kGraphCacheReadBytes, '\0');
  const Result<size_t> size = input_->file->read_at(input_->offset, block);
  input_->offset += block.size();
  if (!size || !input_->reader.read({block.data(), *size})) {
    runtime_.log().write(LogLevel::notice,
                         "{} is damaged or unreadable, so vector indexes take longer to build. No "
                         "data is lost",
                         path());
  } else if (*size == block.size()) {
    return false;
  }
  input_->file.reset();
  return true;
}

void GraphCacheFile::end_loading() {
  storage_.indexing().engine().load(input_->reader.take());
  input_.reset();
  Disk& disk = runtime_.env().disk;
  const std::string unfinished = unfinished_cache_path(path());
  if (!disk.is_lost(unfinished, 0)) static_cast<void>(disk.remove(unfinished));
}

void GraphCacheFile::save() {
  if (output_) return;
  const auto graphs = graphs_to_cache(storage_);
  if (!graphs) return;
  if (graphs->empty()) {
    give_way();
    return;
  }
  if (storage_.durability().space().is_short()) return;
  output_ = std::make_shared<Output>();
  output_->path = path();
  schedule_slice();
}

void GraphCacheFile::when_saved(std::function<void()> done) {
  if (!output_) return done();
  waiters_.push_back(std::move(done));
}

bool GraphCacheFile::give_way() {
  Disk& disk = runtime_.env().disk;
  return !disk.is_lost(path(), 0) && disk.remove(path()).has_value();
}

void GraphCacheFile::schedule_slice(uint64_t pause_us) {
  TimeShare::schedule(runtime_.env(), pause_us, [self = self_.ref()](const TimeShare& share) {
    if (GraphCacheFile* const file = self.get()) file->slice(share);
  });
}

void GraphCacheFile::slice(const TimeShare& share) {
  const auto graphs = graphs_to_cache(storage_);
  // FT.ALTER is moving links to a new index. A stopping node may never finish that.
  if (!graphs && !runtime_.is_stopping()) return schedule_slice(kGraphCacheRetryUs);
  do {
    search::Work work(search::kStepsPerMs);
    output_->is_complete = !graphs || output_->writer.write(*graphs, output_->bytes, work);
  } while (!output_->is_complete && share.is_left());
  Disk& disk = runtime_.env().disk;
  disk.submit(
      [&disk, output = output_] {
        Status flushed = output->flush(disk);
        if (!flushed || output->is_complete) output->file.reset();
        if (!flushed) static_cast<void>(disk.remove(unfinished_cache_path(output->path)));
        return flushed;
      },
      [self = self_.ref()](const Status& flushed) {
        GraphCacheFile* const file = self.get();
        if (file == nullptr) return;
        if (flushed && !file->output_->is_complete) return file->schedule_slice();
        file->conclude(flushed);
      });
}

void GraphCacheFile::conclude(const Status& status) {
  runtime_.refresh_time();
  output_.reset();
  if (!status) {
    runtime_.log().write(LogLevel::notice,
                         "cannot save the cache of vector graphs: {}. No data is lost, but vector "
                         "indexes may take longer to build at the next start",
                         status.error().message);
  }
  for (const std::function<void()>& done : std::exchange(waiters_, {})) done();
}

}  // namespace quoris::server
