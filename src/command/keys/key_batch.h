// Walks the keys of a command that takes many (MGET, MSET, DEL): hashes them in groups and brings
// each group's buckets and entries into the cache before the first of it is looked at.
//
// Each key is a step of the command.
#pragma once

#include <algorithm>
#include <array>

#include "command/data_context.h"

namespace quoris::command {

// More than the cache misses that a core has under way at once.
inline constexpr size_t kKeyGroup = 16;

// for_each_key() where all arguments are keys, each in its own database (DataContext::databases).
template <class Visit>
void for_each_key_in_databases(DataContext& context, const Visit& visit) {
  std::array<store::HashedKey, kKeyGroup> keys;
  std::array<const store::Keyspace*, kKeyGroup> keyspaces{};
  for (size_t start = 1; start < context.count(); start += kKeyGroup) {
    const size_t size = std::min(kKeyGroup, context.count() - start);
    const std::span<const DbIndex> databases = context.databases().subspan(start - 1, size);
    for (size_t i = 0; i < size; ++i) {
      keyspaces[i] = &context.store().db(databases[i]);
      store::prefetch_range(keyspaces[i]);
    }
    for (size_t i = 0; i < size; ++i) keys[i] = keyspaces[i]->hashed(context.argument(start + i));
    for (size_t i = 0; i < size; ++i) keyspaces[i]->prefetch_bucket(keys[i].hash);
    for (size_t i = 0; i < size; ++i) keyspaces[i]->prefetch_entry(keys[i].hash);
    for (size_t i = 0; i < size; ++i) {
      context.step();
      if (!context.in_database(databases[i], [&] { return visit(start + i, keys[i]); })) return;
    }
  }
}

// Calls visit(index, key) for the arguments first, first + stride, ...; `visit` returns false to
// stop. It may change the keyspace.
template <class Visit>
void for_each_key(DataContext& context, size_t first, size_t stride, const Visit& visit) {
  if (!context.databases().empty()) [[unlikely]]
    return for_each_key_in_databases(context, visit);
  std::array<store::HashedKey, kKeyGroup> keys;
  for (size_t start = first; start < context.count(); start += kKeyGroup * stride) {
    const size_t size = std::min(kKeyGroup, (context.count() - start + stride - 1) / stride);
    for (size_t i = 0; i < size; ++i) keys[i] = context.key(start + i * stride);
    if (size > 1) {
      for (size_t i = 0; i < size; ++i) context.keyspace().prefetch_bucket(keys[i].hash);
      for (size_t i = 0; i < size; ++i) context.keyspace().prefetch_entry(keys[i].hash);
    }
    for (size_t i = 0; i < size; ++i) {
      context.step();
      if (!visit(start + i * stride, keys[i])) return;
    }
  }
}

}  // namespace quoris::command
