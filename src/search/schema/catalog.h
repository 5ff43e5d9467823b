// Catalog: the definitions and aliases of all indexes.
//
// It is stored as one hidden key (store/catalog_key.h), whose version is the catalog's. The bytes
// are one record per index, in the order of the names: its FT.CREATE command and its aliases. They
// are part of data format 12, and also stand in exports and backups. No bytes mean no indexes.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/schema/schema.h"
#include "store/version.h"

namespace quoris::store {
class Store;
}

namespace quoris::search {

// Each change writes the whole catalog.
inline constexpr size_t kCatalogBytesMax = size_t{4} << 20;

[[nodiscard]] std::string encode_schema(const Schema& schema);
[[nodiscard]] Result<Schema> decode_schema(std::string_view bytes);

class Catalog {
 public:
  using Indexes = std::map<std::string, std::shared_ptr<const Schema>, std::less<>>;
  using Aliases = std::map<std::string, std::string, std::less<>>;  // to the name of an index

  // The result shares the unchanged schemas of `previous`, which saves parsing them.
  [[nodiscard]] static Result<Catalog> decode(std::string_view bytes,
                                              store::Version version = store::kNoVersion,
                                              const Catalog* previous = nullptr);
  // The bytes don't include the version.
  [[nodiscard]] std::string encode() const;

  // Like decode(), but bytes that can't be decoded yield a damaged catalog.
  [[nodiscard]] static Catalog of_stored(std::string_view bytes, store::Version version,
                                         const Catalog* previous = nullptr);
  // Does the same for the store's catalog. The result is empty if the key is absent.
  [[nodiscard]] static Catalog load(store::Store& store, bool is_partitioned,
                                    const Catalog* previous = nullptr);

  // A damaged catalog lists no index, and must not be changed. encode() returns its stored bytes.
  [[nodiscard]] bool is_damaged() const { return !damaged_bytes_.empty(); }

  // kNoVersion if no index was ever defined. A version is never used again.
  [[nodiscard]] store::Version version() const { return version_; }

  [[nodiscard]] const Indexes& indexes() const { return indexes_; }

  [[nodiscard]] const Aliases& aliases() const { return aliases_; }

  // Returns the index with this name, or else with this alias, or null.
  [[nodiscard]] std::shared_ptr<const Schema> find(std::string_view name) const;
  [[nodiscard]] std::vector<std::string> aliases_of(std::string_view index) const;

  // Adds or replaces an index.
  void put(std::shared_ptr<const Schema> schema);
  // Also removes its aliases.
  void remove(const std::string& index);
  // REQUIRES: the index exists.
  void set_alias(std::string_view alias, std::string_view index);
  void remove_alias(std::string_view alias);

 private:
  Indexes indexes_;
  std::map<std::string, std::string, std::less<>> encoded_;  // of each of indexes_
  Aliases aliases_;
  std::string damaged_bytes_;
  store::Version version_ = store::kNoVersion;
};

}  // namespace quoris::search
