// DocumentReader: takes the values of a schema's fields from an entry, and checks their types.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/result.h"
#include "search/index/document_table.h"
#include "search/index/field_values.h"
#include "search/memory_account.h"
#include "search/schema/schema.h"
#include "search/work.h"
#include "store/entry.h"

namespace quoris::search {

// The values of one field. A JSON null is present, but has none.
struct FieldContent {
  bool is_present = false;
  std::vector<std::string_view>
      texts{};                    // TEXT, TAG and GEO; they point into the entry or `digits`
  std::vector<double> numbers{};  // NUMERIC, and the geohashes of GEO
  std::string vectors{};
  char digits[21] = {};
};

class DocumentReader {
 public:
  // One content for each field, or the first field whose value has the wrong type or size. It means
  // nothing if memory was refused.
  using Contents = Result<std::vector<FieldContent>, RejectedField>;

  DocumentReader(const Schema& schema, Breath& breath);

  // Returns nothing if the entry is no document of this schema at `over_ms`.
  [[nodiscard]] std::optional<DueTimes> due_times(const store::Entry& entry, int64_t over_ms,
                                                  Work& work) const;

  // REQUIRES: due_times() accepts the entry.
  [[nodiscard]] Contents read(const store::Entry& entry, int64_t over_ms, Work& work,
                              MemoryCharge& memory) const;

  // Returns true if the entry is a document, and read() would reject none of its fields. It needs
  // memory for only one value at a time, so it also works for a document that can't be indexed.
  [[nodiscard]] bool accepts(const store::Entry& entry, int64_t over_ms, Work& work) const;

  // These two read values that are not stored yet. REQUIRES: the schema is for their type of key.
  [[nodiscard]] Contents read_json(types::json::Value root, Work& work, MemoryCharge& memory) const;
  [[nodiscard]] Contents read_pairs(std::span<const std::string_view> names_and_values, Work& work,
                                    MemoryCharge& memory) const;

 private:
  const Schema& schema_;
  Breath& breath_;
  std::vector<FieldPath> paths_;  // empty for hashes
};

}  // namespace quoris::search
