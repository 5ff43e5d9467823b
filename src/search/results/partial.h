// Partial: one part's answer to a request. It refers to no index and no entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/result.h"
#include "search/memory_account.h"
#include "search/query/scope.h"

namespace quoris::search {

inline constexpr size_t kReportedKeyBytesMax = 1024;

// The counts of FT.INFO. All but `failures` describe a node's whole index, whatever the scope.
struct IndexCounts {
  uint64_t failures = 0;
  uint64_t last_id = 0;
  uint64_t terms = 0;
  uint64_t postings = 0;
  uint64_t bytes = 0;
  uint64_t term_bytes = 0;
  uint64_t document_bytes = 0;
  uint64_t vector_bytes = 0;
  uint64_t pending_vectors = 0;
  // A job knows nothing of builds, so its caller sets these two.
  bool is_building = false;
  double progress = 1;  // from 0 to 1
};

// The keys that one field keeps out of the index, with one example.
struct FieldFailures {
  uint64_t field = 0;
  uint64_t count = 0;
  std::string key = "N/A";
  std::string reason = "N/A";

  static constexpr FieldList<&FieldFailures::field, &FieldFailures::count, &FieldFailures::key,
                             &FieldFailures::reason>
      kFields{};
};

// The default value is the answer of a part without documents.
struct Partial {
  uint64_t total = 0;    // the matching documents
  uint64_t skipped = 0;  // the rows before the page that the only part has left out
  // No counted document, and no hash field that was read, expires before this Unix time.
  int64_t earliest_expiry_ms = std::numeric_limits<int64_t>::max();
  Statistics statistics{};  // for JobOptions::only_statistics
  IndexCounts counts{};
  // For FT.INFO: one of the keys that `counts.failures` counts, and why it is no document.
  std::string failed_key{};
  std::string failure{};
  // Blocks of records (aggregate/records.h), in any order. The merge validates them as it reads.
  // For FT.INFO each is an encoded FieldFailures.
  std::vector<std::string> blocks{};

  [[nodiscard]] size_t memory() const;
};

// Checks that there is memory for the copies on the way to the node that merges. That node receives
// `parts` such answers at once, and is assumed to have as much memory as this one.
[[nodiscard]] Status require_memory_to_send(const Partial& partial, size_t parts,
                                            MemoryAccount& account);

[[nodiscard]] std::string encode_partial(const Partial& partial);
[[nodiscard]] Result<Partial> decode_partial(std::string_view bytes);

}  // namespace quoris::search
