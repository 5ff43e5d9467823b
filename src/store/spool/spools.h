// Spools: with many partitions, the text of each partition's writes until the journal has it.
//
// A spool is replicated data, so it commits with the writes and follows failovers and moves. This
// class caches nothing of it. All calls REQUIRE that this node is the partition's primary; they
// make a change of the partition, or join the open batch.
//
// Invariant: a cursor is the spool's base or the stamp of one of its entries. Any other cursor
// proves that entries were dropped or lost, and is answered with a gap.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/spool/merge.h"
#include "store/spool/spool_records.h"

namespace quoris::store {

// The stamp of a partition's last entry in the committed journal.
struct SpoolCursor {
  PartitionIndex partition{0};
  Version stamp = kNoVersion;

  static constexpr FieldList<&SpoolCursor::partition, &SpoolCursor::stamp> kFields{};
};

struct SpoolQuery {
  uint64_t generation = 0;
  Version watermark = kNoVersion;
  uint64_t bytes_max = 0;
  std::vector<SpoolCursor> cursors = {};

  static constexpr FieldList<&SpoolQuery::generation, &SpoolQuery::watermark,
                             &SpoolQuery::bytes_max, &SpoolQuery::cursors>
      kFields{};
};

struct SpoolGap {
  SpoolCursor resume;
  bool is_loss = false;  // the data itself may have lost writes that the journal has

  static constexpr FieldList<&SpoolGap::resume, &SpoolGap::is_loss> kFields{};
};

struct SpoolExtract {
  bool has_more = false;
  Version until = kNoVersion;  // `entries` is complete up to this stamp
  std::vector<SpoolGap> gaps = {};
  std::string entries = {};  // one sorted run

  static constexpr FieldList<&SpoolExtract::has_more, &SpoolExtract::until, &SpoolExtract::gaps,
                             &SpoolExtract::entries>
      kFields{};
};

class Spools {
 public:
  Spools(Store& store, Outbox& outbox) : store_(store), outbox_(outbox) {}

  // 0 means that there is no journal.
  void set_generation(uint64_t generation);

  [[nodiscard]] uint64_t generation() const { return generation_; }

  // Limits the bytes in the spools of the partitions that this node leads. Three large entries may
  // exceed the limit.
  void set_limit(size_t bytes) { bytes_max_ = bytes; }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  [[nodiscard]] bool may_have_full_chunk() const;

  // Stamps and appends the entry. At the limit it drops the spool instead, so it never fails.
  void append(SpoolEntry entry, int64_t now_ms);
  // Appends the text of a write that ran outside the sequencer.
  void append(const TextUnit& unit, int64_t now_ms);

  // Replaces the entries with a gap.
  void drop(PartitionIndex partition, bool is_loss, int64_t now_ms);

  // Returns the entries behind the cursors, up to the watermark. All later stamps of this node are
  // above the watermark. REQUIRES: the query has this generation.
  [[nodiscard]] SpoolExtract collect(const SpoolQuery& query, int64_t now_ms);

  // Trims behind the cursors that collect() has seen, removes the spools of other generations, and
  // counts the rest. A spool's last chunk is trimmed only if `is_thorough`.
  void sweep(std::span<const PartitionIndex> led, bool is_thorough, int64_t now_ms);

 private:
  [[nodiscard]] SpoolRecords records_of(PartitionIndex partition, int64_t now_ms) {
    return {store_, outbox_, partition, now_ms};
  }

  // Returns the header, after removing a spool of another generation.
  [[nodiscard]] SpoolHeader open(SpoolRecords& records) const;
  [[nodiscard]] std::optional<SpoolRun> seek(SpoolCursor cursor, int64_t now_ms);

  Store& store_;
  Outbox& outbox_;
  uint64_t generation_ = 0;
  size_t bytes_max_ = SIZE_MAX;
  size_t bytes_ = 0;
  size_t exempt_bytes_ = 0;                      // in the largest recent entries
  std::map<PartitionIndex, Version> trimmable_;  // cursors seen since the last thorough sweep
  std::string encoded_;
};

}  // namespace quoris::store
