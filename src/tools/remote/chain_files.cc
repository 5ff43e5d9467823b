#include "tools/remote/chain_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/text.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

namespace {

// A batch is downloaded in parallel, and needs this much temporary space.
constexpr uint64_t kBatchBytes = uint64_t{128} << 20;
constexpr size_t kBatchPieces = 256;

// Passes on the payloads, up to the first piece that is not intact.
Status download_pieces(ObjectStore& store, std::span<const std::string> names,
                       const ByteSink& sink) {
  return store.get(names, [&sink](const std::string& name, const Result<std::string_view>& file) {
    const Result<std::string_view> payload = open_piece(name, file);
    return payload ? sink(*payload) : Status(payload.error());
  });
}

}  // namespace

ChainFiles::ChainFiles(const DownloadEnvironment& environment, Chain chain, int64_t until_ms)
    : env_(environment), chain_(std::move(chain)), until_ms_(until_ms) {
  std::erase_if(chain_.bases, [this](const StoredBase& it) { return !chain_.is_restorable(it); });
  while (chain_.bases.size() > 1 && chain_.bases.back().id.time_ms > until_ms)
    chain_.bases.pop_back();
}

continuous::Reader ChainFiles::reader() {
  continuous::Reader reader{.catalog = {.disk = env_.disk, .directory = env_.store.name()},
                            .map = nullptr,
                            .print = env_.print,
                            .remote = this};
  for (const StoredBase& stored : chain_.bases) reader.catalog.bases.push_back(stored.id);
  return reader;
}

bool ChainFiles::skip_damaged_base() {
  const size_t damaged = std::exchange(damaged_base_, SIZE_MAX);
  if (damaged == SIZE_MAX || damaged == 0) return false;
  chain_.bases.erase(chain_.bases.begin() + static_cast<ptrdiff_t>(damaged));
  journal_base_ = downloaded_base_ = SIZE_MAX;
  return true;
}

Result<FileBytes> ChainFiles::base(size_t base) {
  if (base == downloaded_base_) return base_file_.file;
  downloaded_base_ = SIZE_MAX;
  base_file_ = {};
  const StoredBase& stored = chain_.bases[base];
  env_.print(fmt::format("downloading the base of {}: {}", restore::format_time(stored.id.time_ms),
                         counted(stored.size, "byte")));
  Result<TemporaryFile> file = env_.spool([&](const ByteSink& sink) -> Status {
    std::vector<std::string> batch;
    uint64_t batch_end = kBatchBytes;
    for (const Run& run : stored.runs) {
      for (uint64_t i = 0; i < run.count; ++i) {
        batch.push_back(run.piece(i));
        const uint64_t end = run.end - (run.end - run.begin) / run.count * (run.count - 1 - i);
        if (end < batch_end && end < stored.size) continue;
        if (Status done = download_pieces(env_.store, batch, sink); !done) return done;
        batch.clear();
        batch_end = end + kBatchBytes;
        if (end < stored.size) env_.print(fmt::format("{} % downloaded", 100 * end / stored.size));
      }
    }
    return ok();
  });
  if (!file && file.error().code == Errc::corrupt) damaged_base_ = base;
  if (!file) return file.error();
  base_file_ = std::move(file).value();
  downloaded_base_ = base;
  return base_file_.file;
}

void ChainFiles::start_journal(size_t base) {
  journal_base_ = base;
  blocks_.clear();
  journal_files_.clear();
  pending_.clear();
  downloaded_pieces_ = 0;
  damage_ = ok();
  const uint64_t end =
      base + 1 < chain_.bases.size() ? chain_.bases[base + 1].id.offset : chain_.end;
  for (const Run& run : chain_.journal) {
    if (run.end <= chain_.bases[base].id.offset || run.begin >= end) continue;
    for (uint64_t i = 0; i < run.count; ++i) {
      const double share = static_cast<double>(i + 1) / static_cast<double>(run.count);
      const double after_ms = share * static_cast<double>(run.end_ms - run.begin_ms);
      pending_.push_back({.name = run.piece(i),
                          .bytes = (run.end - run.begin) / run.count,
                          .end_ms = run.begin_ms + static_cast<int64_t>(after_ms)});
    }
  }
}

Status ChainFiles::download_journal() {
  if (!damage_) return damage_;
  if (pending_.empty()) return Error{Errc::corrupt, "the index lacks a piece of the journal"};
  std::vector<std::string> batch;
  uint64_t bytes = 0;
  for (bool has_room = true; has_room && !pending_.empty(); pending_.pop_front()) {
    batch.push_back(pending_.front().name);
    bytes += pending_.front().bytes;
    has_room =
        bytes < kBatchBytes && batch.size() < kBatchPieces && pending_.front().end_ms <= until_ms_;
  }
  downloaded_pieces_ += batch.size();
  env_.print(fmt::format("downloading the journal: {} of {}", downloaded_pieces_,
                         counted(downloaded_pieces_ + pending_.size(), "piece")));
  // The pieces before a damaged one are still of use.
  Result<TemporaryFile> spooled = env_.spool([&](const ByteSink& sink) {
    damage_ = download_pieces(env_.store, batch, sink);
    return damage_ || damage_.error().code == Errc::corrupt ? ok() : damage_;
  });
  if (!spooled) return damage_ = spooled.error();
  const FileBytes& file = journal_files_.emplace_back(std::move(spooled).value()).file;
  for (FieldReader reader(file.bytes); !reader.at_end();) {
    JournalBlock block;
    if (!reader.get(block)) return damage_ = damaged_piece(batch.front());
    blocks_.emplace(block.end, block);
  }
  if (file.page_out != nullptr) file.page_out(file.bytes);
  return ok();
}

Status ChainFiles::read_journal(size_t base, uint64_t offset,
                                const persistence::JournalFiles::Visitor& visit) {
  if (base != journal_base_) start_journal(base);
  while (blocks_.upper_bound(offset) == blocks_.end()) {
    if (Status downloaded = download_journal(); !downloaded) return downloaded;
  }
  const JournalBlock& block = blocks_.upper_bound(offset)->second;
  const std::string name = fmt::format("the journal at offset {}", offset);
  const Result<std::string> arrivals = decompress(name, block.arrivals);
  // A page fault also maps the pages around it.
  for (const TemporaryFile& spooled : journal_files_) {
    if (spooled.file.page_out != nullptr) spooled.file.page_out(spooled.file.bytes);
  }
  if (!arrivals || block.begin > offset) return damaged_piece(name);
  uint64_t at = block.begin;
  FieldReader reader(*arrivals);
  for (Arrival arrival; !reader.at_end() && reader.get(arrival); at += arrival.bytes.size()) {
    if (at + arrival.bytes.size() > offset)
      visit(arrival.bytes.substr(offset - std::min(offset, at)), arrival.time_ms);
  }
  return at == block.end ? ok() : Status(damaged_piece(name));
}

Result<std::string> ChainFiles::users_log(size_t base) {
  const Run& run = chain_.bases[base].users;
  if (run.count == 0) return std::string();
  const std::string name = run.piece(0);
  if (users_logs_.contains(name)) return users_logs_[name];
  std::string frame;
  const Status downloaded = download_pieces(env_.store, {&name, 1}, [&](std::string_view bytes) {
    frame = bytes;
    return ok();
  });
  if (!downloaded) return downloaded.error();
  Result<std::string> text = decompress(name, frame);
  if (text) users_logs_[name] = *text;
  return text;
}

}  // namespace quoris::tools::remote
