#include "search/schema/catalog.h"

#include <utility>

#include "base/field_codec.h"
#include "search/schema/errors.h"
#include "search/schema/parser.h"
#include "search/schema/render.h"
#include "store/catalog_key.h"
#include "store/catalog_records.h"

namespace quoris::search {
namespace {

Error damaged_catalog() { return {Errc::corrupt, std::string(schema_errors::kDamagedCatalog)}; }

}  // namespace

std::string encode_schema(const Schema& schema) { return encode_fields(schema_commands(schema)); }

Result<Schema> decode_schema(std::string_view bytes) {
  const auto commands = decode_fields<std::vector<std::vector<std::string_view>>>(bytes);
  if (!commands || commands->empty()) return damaged_catalog();
  Result<Schema> schema = parse_create(commands->front());
  for (size_t i = 1; i < commands->size() && schema; ++i) {
    schema = parse_alter(std::move(*schema), (*commands)[i]);
  }
  return schema;
}

Result<Catalog> Catalog::decode(std::string_view bytes, store::Version version,
                                const Catalog* previous) {
  auto records = store::decode_catalog_records(bytes);
  if (!records) return damaged_catalog();
  Catalog catalog;
  catalog.version_ = version;
  for (store::CatalogRecord& record : *records) {
    if (previous != nullptr && previous->encoded_.contains(record.name) &&
        previous->encoded_.at(record.name) == record.definition) {
      catalog.indexes_[record.name] = previous->indexes_.at(record.name);
    } else {
      Result<Schema> schema = decode_schema(record.definition);
      if (!schema || schema->name != record.name) return damaged_catalog();
      catalog.indexes_[record.name] = std::make_shared<const Schema>(std::move(*schema));
    }
    catalog.encoded_[record.name] = std::move(record.definition);
    for (const std::string& alias : record.aliases) catalog.set_alias(alias, record.name);
  }
  return catalog;
}

std::string Catalog::encode() const {
  if (is_damaged()) return damaged_bytes_;
  std::map<std::string_view, std::vector<std::string>> by_index;
  for (const auto& [alias, index] : aliases_) by_index[index].push_back(alias);
  std::string bytes;
  for (const auto& [name, definition] : encoded_) {
    append_fields(
        bytes, store::CatalogRecord{
                   .name = name, .definition = definition, .aliases = std::move(by_index[name])});
  }
  return bytes;
}

Catalog Catalog::of_stored(std::string_view bytes, store::Version version,
                           const Catalog* previous) {
  if (Result<Catalog> decoded = decode(bytes, version, previous)) return std::move(*decoded);
  Catalog damaged;
  damaged.version_ = version;
  damaged.damaged_bytes_ = bytes;
  return damaged;
}

Catalog Catalog::load(store::Store& store, bool is_partitioned, const Catalog* previous) {
  const store::StoredCatalog stored = store::stored_catalog(store, is_partitioned);
  return of_stored(stored.bytes, stored.version, previous);
}

std::shared_ptr<const Schema> Catalog::find(std::string_view name) const {
  if (const auto index = indexes_.find(name); index != indexes_.end()) return index->second;
  const auto alias = aliases_.find(name);
  return alias == aliases_.end() ? nullptr : indexes_.at(alias->second);
}

std::vector<std::string> Catalog::aliases_of(std::string_view index) const {
  std::vector<std::string> found;
  for (const auto& [alias, target] : aliases_) {
    if (target == index) found.push_back(alias);
  }
  return found;
}

void Catalog::put(std::shared_ptr<const Schema> schema) {
  const std::string name = schema->name;
  encoded_[name] = encode_schema(*schema);
  indexes_[name] = std::move(schema);
}

void Catalog::remove(const std::string& index) {
  for (const std::string& alias : aliases_of(index)) aliases_.erase(alias);
  encoded_.erase(index);
  indexes_.erase(std::string(index));  // `index` may lie in the schema
}

void Catalog::set_alias(std::string_view alias, std::string_view index) {
  QUORIS_ASSERT(indexes_.contains(index));
  aliases_[std::string(alias)] = index;
}

void Catalog::remove_alias(std::string_view alias) { aliases_.erase(std::string(alias)); }

}  // namespace quoris::search
