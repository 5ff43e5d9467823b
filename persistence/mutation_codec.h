// Mutations as bytes: what stands in frames of the log and of snapshots.
//
// A payload is a run of batches: count (varint), then so many mutations. A mutation, in order:
//   1     kind (low 4 bits) and flags: 0x10 another database than the one before, 0x20 expiry,
//         0x40 base version, 0x80 node number or expired bit of the version other than before
//   1     kind, if it is above 15: 0 stands in the byte before
//   v     other database: its number
//   v     milliseconds and counter of the version (its upper 53 bits): difference to the one
//         before, zigzag
//   v     other lower 11 bits of the version
//   v     base version: by how much its upper 53 bits are lower, times two, plus one if its lower
//         bits are others, which then follow
//   v     expiry: difference to the milliseconds in the version, zigzag
//   then, where the kind has them: type and encoding (1 byte, as in store/entry.h), the other
//   database of a swap, move_key or copy_key, offset, count, key, and value (both with their length
//   before them) or, of a put_string with Encoding::integer, the integer, zigzag.
// "Before" is the mutation before it in the same run of encode(); it begins with database 0 and
// version 0. Base versions are written for deltas and renames only: replay needs no others.
//
// Decoding trusts nothing: what is no mutation is refused, and no more memory is asked for than
// the bytes justify. (The elements in the value of a collection are store::apply's to check.)
// Pure. Knows all of store/mutation.h.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "base/large_bytes.h"
#include "store/mutation.h"

namespace quoris::persistence {

// A batch with more mutations is *long*: its decoded form takes megabytes.
inline constexpr size_t kLongBatchMutations = 16'384;

// The codec's memory of the mutation before. Both sides begin anew with each frame, or with the
// first part of what goes in parts.
struct CodecState {
  uint64_t stamp = 0;     // upper 53 bits of the version
  uint64_t low_bits = 0;  // the others
  DbIndex db{0};
};

// What is kept of a mutation when it is written; the rest has defaults when it is read.
[[nodiscard]] bool keeps_base_version(store::MutationKind kind);

class MutationEncoder {
 public:
  // No mutation takes more than this beyond its key and value, no batch's count either.
  static constexpr size_t kOverheadMax = 96;

  [[nodiscard]] static size_t size_max(std::span<const store::Mutation> batch);

  // Begins a frame.
  void restart() { state_ = CodecState(); }

  // Returns the end of what was written. REQUIRES: room for size_max(batch).
  char* encode(std::span<const store::Mutation> batch, char* out);

  // The end of the last encoded batch, from behind its first version. These bytes are the same in
  // any payload.
  [[nodiscard]] std::string_view last_body() const { return last_body_; }

  // Like encode() at the start of a payload, but copies `body`, which is last_body() of an encoder
  // that has encoded the same batch.
  static char* copy_as_payload(std::span<const store::Mutation> batch, std::string_view body,
                               char* out);

 private:
  char* encode_head(const store::Mutation& mutation, char* out);
  char* encode_body(const store::Mutation& mutation, char* out) const;

  CodecState state_;
  std::string_view last_body_;
};

// Returns a large batch as a payload of its own.
[[nodiscard]] SharedBytes encode_shared(std::span<const store::Mutation> batch);

// Appends the mutations of all batches of a payload to `out`, with views into the payload. False
// if it is none; `out` has some of them then, which are not to be used. `batch_sizes`, if given,
// gets the number of mutations of each batch.
[[nodiscard]] bool decode_batches(std::string_view payload, std::vector<store::Mutation>& out,
                                  std::vector<size_t>* batch_sizes = nullptr);

// Returns the number of mutations in the payload's first batch, or 0 if it is malformed.
[[nodiscard]] size_t first_batch_count(std::string_view payload);

// Decodes only the first mutation of a payload. Returns false if there is none.
[[nodiscard]] bool decode_first(std::string_view payload, store::Mutation& out);

}  // namespace quoris::persistence
