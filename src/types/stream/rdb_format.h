// Streams of dump.rdb and DUMP: nodes of entries, then what the stream remembers, then groups.
//
// A node is a listpack behind the id that its entries' ids are counted from:
//   entries, erased entries, number of names, the names, 0
//   then for each entry: flags, milliseconds and number above the node's id,
//     with kNamesOfNode the values alone, else the number of fields, and name and value of each;
//     then how many parts that were
// Pure. Source: stream.h and t_stream.c of Redis 7.0; what redis-server 8.8 writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/breath.h"
#include "rdb/byte_reader.h"
#include "rdb/dialect.h"
#include "rdb/value_types.h"
#include "types/stream/value/stream_value.h"

namespace quoris::rdb {

inline constexpr size_t kStreamIdBytes = 16;

// An entry's flags.
inline constexpr uint64_t kErasedEntry = 1;
inline constexpr uint64_t kNamesOfNode = 2;

// The value behind its type's byte. Pending entries that no consumer has (XNACK) go to
// store::kReleasedOwner, in the order of their release. Returns null if the value is damaged.
// REQUIRES: type is one of a stream.
[[nodiscard]] std::unique_ptr<store::StreamValue> read_stream(ValueType type, ByteReader& reader,
                                                              Breath& breath);

// Reads only what follows the nodes, and returns a stream without entries.
[[nodiscard]] std::unique_ptr<store::StreamValue> read_stream_state(ValueType type,
                                                                    ByteReader& reader);

// Returns stream_2, which Redis 7.0 reads but which has no active times, unless the stream has
// producer state: that needs stream_4 of Redis 8.6.
[[nodiscard]] ValueType stream_type_of(const store::StreamValue& stream);

// Returns true if a field or value has a length for which the dialects differ.
[[nodiscard]] bool has_ambiguous_string(const store::StreamValue& stream);

// The value as stream_type_of() says. `step` is called now and then with the number of entries that
// were written.
void append_stream(std::string& out, const store::StreamValue& stream,
                   const std::function<void(size_t)>& step, Dialect dialect = Dialect::redis);

}  // namespace quoris::rdb
