#include "store/spool/spools.h"

#include <algorithm>
#include <utility>

#include "base/large_bytes.h"
#include "base/planted.h"

namespace quoris::store {

namespace {

// A chunk takes no further entry beyond this size. Each round scans a chunk for its cursor, and
// each new chunk rewrites the header.
constexpr size_t kSpoolChunkBytes = 4096;
// A larger entry might not fit into a string or a message.
constexpr size_t kSpoolEntryBytesMax = size_t{256} << 20;
// One large entry awaits trimming and another is being merged while a client writes the third.
constexpr size_t kSpoolExemptEntries = 3;

std::string spool_chunk_key(uint64_t number) {
  return std::string(kSpoolKey) + std::to_string(number);
}

size_t last_chunk_size(const SpoolRecords& records, const SpoolHeader& header) {
  return header.first < header.end ? records.find(spool_chunk_key(header.end - 1)).size() : 0;
}

void remove_spool_chunks(SpoolRecords& records, SpoolHeader& header) {
  for (; header.first < header.end; ++header.first) records.remove(spool_chunk_key(header.first));
  header.full_bytes = 0;
}

void trim_spool(SpoolRecords& records, SpoolHeader& header, Version cursor, bool is_thorough) {
  const uint64_t first = header.first;
  for (; header.first < header.end; ++header.first) {
    const std::string key = spool_chunk_key(header.first);
    const std::string_view chunk = records.find(key);
    if (chunk.size() < kSpoolChunkBytes && !is_thorough) break;
    SpoolRun run(chunk);
    const Version last = run.skip_through(cursor);
    if (!run.empty() || run.is_damaged()) break;
    header.base = last;
    header.full_bytes -= std::min<uint64_t>(header.full_bytes, chunk.size());
    records.remove(key);
  }
  if (header.first != first) records.put(kSpoolKey, encode_fields(header));
}

}  // namespace

void Spools::set_generation(uint64_t generation) {
  if (std::exchange(generation_, generation) == generation) return;
  trimmable_.clear();
  bytes_ = 0;
}

bool Spools::may_have_full_chunk() const { return bytes_ >= kSpoolChunkBytes; }

SpoolHeader Spools::open(SpoolRecords& records) const {
  if (auto header = decode_fields<SpoolHeader>(records.find(kSpoolKey))) {
    if (header->generation == generation_) return *header;
    remove_spool_chunks(records, *header);
    records.remove(kSpoolKey);
  }
  return {.generation = generation_};
}

void Spools::append(const TextUnit& unit, int64_t now_ms) {
  // No command flushes or swaps only one partition's keys at a follower.
  if (unit.is_global || unit.is_lost) return drop(unit.partition, false, now_ms);
  append(SpoolEntry{.partition = unit.partition,
                    .first_db = unit.first_db,
                    .last_db = unit.last_db,
                    .unportable = unit.unportable,
                    .text = unit.text},
         now_ms);
}

void Spools::append(SpoolEntry entry, int64_t now_ms) {
  if (generation_ == 0) return;
  const size_t size = entry.text.size();
  const size_t earlier = std::min(exempt_bytes_, bytes_);
  const size_t exempt = std::max(earlier, std::min(earlier + size, kSpoolExemptEntries * size));
  if (size > kSpoolEntryBytesMax || bytes_ + size - exempt > bytes_max_) {
    drop(entry.partition, false, now_ms);
    if (entry.cut == 0) return;
  }
  exempt_bytes_ = exempt;
  // The chunk's version is higher still, so a later primary's stamps are above this one.
  entry.stamp = store_.versions().next(now_ms);
  encoded_.clear();
  SlicedAppender out(encoded_);
  append_fields(out, entry);
  bytes_ += encoded_.size();

  SpoolRecords records = records_of(entry.partition, now_ms);
  SpoolHeader header = open(records);
  const size_t last_size = last_chunk_size(records, header);
  if (last_size > 0 && last_size < kSpoolChunkBytes) {
    records.write(
        {.kind = MutationKind::append, .key = spool_chunk_key(header.end - 1), .value = encoded_});
  } else {
    header.full_bytes += last_size;
    records.put(spool_chunk_key(header.end++), encoded_);
    records.put(kSpoolKey, encode_fields(header));
  }
  if (encoded_.size() > kSpoolChunkBytes) std::string().swap(encoded_);
}

void Spools::drop(PartitionIndex partition, bool is_loss, int64_t now_ms) {
  if (generation_ == 0) return;
  SpoolRecords records = records_of(partition, now_ms);
  SpoolHeader header = open(records);
  bytes_ -= std::min<size_t>(bytes_, header.full_bytes + last_chunk_size(records, header));
  remove_spool_chunks(records, header);
  header.base = store_.versions().next(now_ms);
  if (is_loss) header.lost = header.base;
  records.put(kSpoolKey, encode_fields(header));
}

// Returns the entries behind the cursor, or nothing if there is a gap.
std::optional<SpoolRun> Spools::seek(SpoolCursor cursor, int64_t now_ms) {
  SpoolRecords records = records_of(cursor.partition, now_ms);
  const SpoolHeader header = open(records);
  if (cursor.stamp < header.base) return std::nullopt;
  SpoolRun run(header.end - header.first, [this, cursor, first = header.first](size_t index) {
    return records_of(cursor.partition, 0).find(spool_chunk_key(first + index));
  });
  if (std::max(header.base, run.skip_through(cursor.stamp)) != cursor.stamp || run.is_damaged()) {
    drop(cursor.partition, true, now_ms);
    return std::nullopt;
  }
  if (cursor.stamp > header.base) trimmable_[cursor.partition] = cursor.stamp;
  return run;
}

SpoolExtract Spools::collect(const SpoolQuery& query, int64_t now_ms) {
  QUORIS_ASSERT(query.generation == generation_);
  if (!QUORIS_PLANTED("spools: a primary ignores the watermark")) {
    store_.versions().observe(query.watermark);
  }
  SpoolExtract extract;
  std::vector<SpoolRun> runs;
  for (const SpoolCursor& cursor : query.cursors) {
    if (std::optional<SpoolRun> run = seek(cursor, now_ms)) {
      if (!run->empty()) runs.push_back(*std::move(run));
      continue;
    }
    SpoolRecords records = records_of(cursor.partition, now_ms);
    const SpoolHeader header = open(records);
    extract.gaps.push_back({.resume = {.partition = cursor.partition, .stamp = header.base},
                            .is_loss = header.lost > cursor.stamp});
  }
  SlicedAppender out(extract.entries);
  extract.until = merge_runs(runs, query.watermark, query.bytes_max,
                             [&out](const SpoolEntry& entry) { append_fields(out, entry); });
  extract.has_more = !std::ranges::all_of(runs, &SpoolRun::empty);
  return extract;
}

void Spools::sweep(std::span<const PartitionIndex> led, bool is_thorough, int64_t now_ms) {
  bytes_ = 0;
  for (const PartitionIndex partition : led) {
    SpoolRecords records = records_of(partition, now_ms);
    SpoolHeader header = open(records);
    if (generation_ == 0) {
      for (const auto key : {kSpoolCutKey, kSpoolMergeKey, kSpoolCursorsKey}) records.remove(key);
    }
    if (const auto cursor = trimmable_.find(partition); cursor != trimmable_.end()) {
      trim_spool(records, header, cursor->second, is_thorough);
    }
    bytes_ += header.full_bytes + last_chunk_size(records, header);
  }
  if (is_thorough) trimmable_.clear();
}

}  // namespace quoris::store
