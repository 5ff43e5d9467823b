#include "store/spool/merge_state.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/planted.h"

namespace quoris::store {

namespace {

constexpr size_t kStoredCursorBytes = sizeof(Version);
// About the size of a mutation that changes one cursor.
constexpr size_t kCursorMutationBytes = 48;

std::string encode_cursors(std::span<const Version> cursors) {
  std::string bytes(cursors.size() * kStoredCursorBytes, '\0');
  char* at = bytes.data();
  for (const Version cursor : cursors) {
    for (unsigned shift = 0; shift < 64; shift += 8)
      *at++ = static_cast<char>(raw(cursor) >> shift);
  }
  return bytes;
}

void decode_cursors(const char* at, std::span<Version> cursors) {
  for (Version& cursor : cursors) {
    uint64_t stamp = 0;
    for (unsigned shift = 0; shift < 64; shift += 8) {
      stamp |= uint64_t{static_cast<uint8_t>(*at++)} << shift;
    }
    cursor = Version{stamp};
  }
}

}  // namespace

MergeState::MergeState(const SpoolRecords& records, uint64_t generation, size_t partitions)
    : header_{.generation = generation}, cursors_(partitions) {
  auto header = decode_fields<MergeHeader>(records.find(kSpoolMergeKey));
  const std::string_view bytes = records.find(kSpoolCursorsKey);
  if (header && header->generation == generation &&
      bytes.size() == partitions * kStoredCursorBytes) {
    is_stored_ = true;
    header_ = *std::move(header);
    decode_cursors(bytes.data(), cursors_);
  }
  stored_cursors_ = cursors_;
}

const MergedCut* MergeState::find_cut(uint64_t id) const {
  const auto found = std::ranges::find(header_.cuts, id, &MergedCut::cut);
  return found == header_.cuts.end() ? nullptr : &*found;
}

bool MergeState::skip_gaps(std::span<const SpoolExtract> extracts, MergeTarget& target) {
  const SpoolGap* worst = nullptr;
  for (const SpoolExtract& extract : extracts) {
    for (const SpoolGap& gap : extract.gaps) {
      if (raw(gap.resume.partition) >= cursors_.size()) continue;
      cursors_[raw(gap.resume.partition)] = gap.resume.stamp;
      header_.gap_end = std::max(header_.gap_end, gap.resume.stamp);
      if (worst == nullptr || gap.is_loss) worst = &gap;
    }
  }
  if (worst != nullptr) target.interrupt(*worst);
  return worst != nullptr;
}

void MergeState::add_cut(const SpoolEntry& marker, MergeTarget& target) {
  if (header_.cuts.size() >= MergeHeader::kCutsMax) header_.cuts.erase(header_.cuts.begin());
  header_.cuts.push_back(marker.stamp > header_.gap_end ? target.position() : MergedCut());
  header_.cuts.back().cut = marker.cut;
}

void MergeState::merge(std::span<const SpoolExtract> extracts, MergeTarget& target) {
  Version until{UINT64_MAX};
  // A partition with a gap has returned no entries. The others must still drain, or their spools
  // would stay at the limit; no follower gets entries up to the gap's end.
  const bool has_gaps = skip_gaps(extracts, target);
  if (has_gaps) until = header_.gap_end;
  std::vector<SpoolRun> runs;
  for (const SpoolExtract& extract : extracts) {
    if (!QUORIS_PLANTED("spools: a full answer does not lower the watermark")) {
      until = std::min(until, extract.until);
    }
    if (!extract.entries.empty()) runs.emplace_back(extract.entries);
  }
  merge_runs(runs, until, SIZE_MAX, [&](const SpoolEntry& entry) {
    const size_t index = raw(entry.partition);
    // A partition that was asked again has returned its entries twice.
    if (index >= cursors_.size() || entry.stamp <= cursors_[index]) return;
    cursors_[index] = entry.stamp;
    if (entry.cut != 0) return add_cut(entry, target);
    if (entry.stamp <= header_.gap_end) return;
    target.append({.text = entry.text,
                   .first_db = entry.first_db,
                   .last_db = entry.last_db,
                   .unportable = entry.unportable});
  });
}

bool MergeState::save(SpoolRecords& records) const {
  std::vector<size_t> changed;
  for (size_t i = 0; i < cursors_.size(); ++i) {
    if (cursors_[i] != stored_cursors_[i]) changed.push_back(i);
  }
  if (changed.empty()) return false;
  const std::string header = encode_fields(header_);
  if (header != records.find(kSpoolMergeKey)) records.put(kSpoolMergeKey, header);
  if (!is_stored_ || changed.size() * kCursorMutationBytes > cursors_.size() * kStoredCursorBytes) {
    records.put(kSpoolCursorsKey, encode_cursors(cursors_));
    return true;
  }
  for (const size_t index : changed) {
    records.write({.kind = MutationKind::set_range,
                   .offset = index * kStoredCursorBytes,
                   .key = kSpoolCursorsKey,
                   .value = encode_cursors({&cursors_[index], 1})});
  }
  return true;
}

}  // namespace quoris::store
