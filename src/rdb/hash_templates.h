// HashTemplates: the lists of fields that the compact hashes of a Redis 8.10 file share. Pure.
//
// A template is its id, the number of its fields, and those. A hash that refers to one is either
// the id and a string per field, or a listpack with the id and the values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "rdb/byte_reader.h"
#include "rdb/value_types.h"

namespace quoris::rdb {

[[nodiscard]] constexpr bool refers_to_template(ValueType type) {
  return type == ValueType::hash_template || type == ValueType::hash_template_listpack;
}

class HashTemplates {
 public:
  static constexpr size_t kMemoryMax = size_t{256} << 20;

  // Reads a template. Nothing is added if the reader fails.
  void add(ByteReader& reader);

  // Reads a hash, and returns it as a ValueType::hash, without the type's byte.
  // REQUIRES: refers_to_template(type).
  [[nodiscard]] std::string expand(ValueType type, ByteReader& reader) const;

  [[nodiscard]] bool is_over_limit() const { return memory_ > kMemoryMax; }

 private:
  std::map<uint64_t, std::string> fields_;  // by id: their number and names, as in the file
  size_t memory_ = 0;
};

}  // namespace quoris::rdb
