// The records that change a large document. Their format is persisted.
//
// A record is one edit: its operation as a byte, and then these varints: the length of the
// position, its indexes, `index`, `removed`, and the length of `bytes`, which follow. A position
// counts the members of an object in their order, so a record holds neither a path nor the names
// that lead to its target. Records are positional, and must be applied exactly once.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "types/json/document/packed.h"
#include "types/json/limits.h"

namespace quoris::types::json {

// The index of an item in each container from the root down. It is empty for the root.
using Position = std::span<const uint32_t>;

// A splice removes `removed` units at `index` of its target, and inserts `bytes` there.
enum class Operation : uint8_t {
  replace = 1,        // `bytes` is the new packed value
  splice_array = 2,   // the units are elements, and `bytes` is a run of them
  splice_object = 3,  // the same with members, whose names must be new
  splice_string = 4,  // the units are bytes
};

struct Edit {
  Operation operation = Operation::replace;
  Position position = {};
  size_t index = 0;
  size_t removed = 0;
  std::string_view bytes = {};
};

// Returns the kind of value that a splice applies to, and the reverse.
[[nodiscard]] Kind target_kind(Operation splice);
[[nodiscard]] Operation splice_of(Kind kind);

void append_record(std::string& out, const Edit& edit);
// Appends the record up to its bytes, of which the caller then appends `size`.
void append_record_head(std::string& out, const Edit& edit, size_t size);

class RecordReader {
 public:
  explicit RecordReader(std::string_view records) : rest_(records) {}

  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

  // Returns false at the end or at a malformed record. The edit is valid until the next call.
  [[nodiscard]] bool next(Edit& edit);

 private:
  std::string_view rest_;
  std::array<uint32_t, kDepthMax> position_ = {};
};

// Checks arbitrary bytes: all records are well-formed, and none can make a document too deep.
[[nodiscard]] bool are_records(std::string_view bytes);

// Appends `run` to `out` with the edit applied. `value` points into the run, and `rest` leads from
// there to the edit's target. REQUIRES: the edit fits.
void edit_packed(std::string_view run, const char* value, Position rest, const Edit& edit,
                 std::string& out);

}  // namespace quoris::types::json
