#include "search/schema/dump.h"

#include <algorithm>
#include <array>
#include <utility>

#include "rdb/module_value.h"
#include "rdb/value_reader.h"
#include "search/schema/errors.h"
#include "search/schema/keywords.h"

namespace quoris::search {
namespace {

// Reads one index of RediSearch to its end, also if it has something that is not supported.
class DumpedIndex {
 public:
  // The encodings of RediSearch 2.10, and of Redis 8.0, 8.2 and 8.8.
  static constexpr uint32_t kVersionMin = 23;
  static constexpr uint32_t kVersionWithIndexAll = 24;
  static constexpr uint32_t kVersionWithEpsilon = 25;
  static constexpr uint32_t kVersionMax = 26;

  DumpedIndex(rdb::ModuleReader& in, uint32_t version) : in_(in), version_(version) {}

  void read() {
    constexpr uint64_t kHasStopWords = 0x8;
    constexpr uint64_t kHasSynonyms = 0x100;
    constexpr uint64_t kIsTemporary = 0x200;
    schema_.name = text();
    const uint64_t flags = number();
    if ((flags & kIsTemporary) != 0) unsupported_ = "TEMPORARY";
    list([this] { schema_.fields.push_back(field()); });
    rule();
    if ((flags & kHasStopWords) != 0) {
      schema_.stop_words.emplace();
      list([this] { schema_.stop_words->emplace_back(in_.read_string()); });
    }
    if ((flags & kHasSynonyms) != 0) {
      list([this] {
        unsupported_ = "FT.SYNUPDATE";
        skip(1);
        skip(number());
      });
    }
    skip(1);  // the timeout
    list([this] { aliases_.push_back(text()); });
  }

  [[nodiscard]] const std::string& name() const { return schema_.name; }

  // The parser checks the limits, and normalizes the schema.
  Status add_to(Catalog& catalog) const {
    if (!unsupported_.empty()) return schema_errors::unsupported(unsupported_);
    Result<Schema> checked = decode_schema(encode_schema(schema_));
    if (!checked) return checked.error();
    catalog.put(std::make_shared<const Schema>(std::move(*checked)));
    for (const std::string& alias : aliases_) catalog.set_alias(alias, schema_.name);
    return ok();
  }

 private:
  uint64_t number() { return in_.read_unsigned(); }

  uint32_t small_number() {
    return static_cast<uint32_t>(std::min<uint64_t>(number(), UINT32_MAX));
  }

  std::string text() {
    std::string_view bytes = in_.read_string();
    if (bytes.ends_with('\0')) bytes.remove_suffix(1);
    return std::string(bytes);
  }

  // Skips items of any kind.
  void skip(uint64_t count) {
    for (; count > 0 && in_.is_good(); --count) {
      rdb::ByteReader ahead(in_.source().rest());
      const auto item = static_cast<rdb::ModuleItem>(rdb::read_length(ahead));
      if (item == rdb::ModuleItem::string) {
        text();
      } else if (item == rdb::ModuleItem::real) {
        static_cast<void>(in_.read_double());
      } else {
        number();
      }
    }
  }

  template <class ReadItem>
  void list(const ReadItem& read_item) {
    for (uint64_t count = number(); count > 0 && in_.is_good(); --count) read_item();
  }

  template <class Enum>
  Enum ordinal(size_t count, std::string_view what) {
    const uint64_t value = number();
    if (value < count) return static_cast<Enum>(value);
    unsupported_ = what;
    return Enum{};
  }

  void rule() {
    static constexpr auto kLanguages = std::to_array<std::string_view>(
        {"english",   "arabic",     "basque",     "catalan", "chinese",    "danish",
         "dutch",     "finnish",    "french",     "german",  "greek",      "hindi",
         "hungarian", "italian",    "indonesian", "irish",   "lithuanian", "nepali",
         "norwegian", "portuguese", "romanian",   "russian", "spanish",    "swedish",
         "tamil",     "turkish",    "armenian",   "serbian", "yiddish"});
    schema_.key_type = text() == "JSON" ? KeyType::json : KeyType::hash;
    schema_.prefixes.clear();
    list([this] { schema_.prefixes.push_back(text()); });
    for (const char* const option : {"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"}) {
      if (number() == 0) continue;
      unsupported_ = option;
      skip(1);
    }
    schema_.score = in_.read_double();
    const auto language =
        parse_language(kLanguages[ordinal<size_t>(kLanguages.size(), "its LANGUAGE")]);
    if (!language) unsupported_ = "LANGUAGE chinese";
    schema_.language = language.value_or(Language::english);
    if (version_ >= kVersionWithIndexAll) skip(1);
  }

  Field field() {
    Field read;
    read.name = text();
    read.identifier = number() != 0 ? text() : read.name;
    const uint64_t type = number();
    const uint64_t flags = number();
    read.sortable = (flags & 0x1) != 0;
    read.no_stem = (flags & 0x2) != 0;
    read.no_index = (flags & 0x4) != 0;
    if ((flags & 0x8) != 0) unsupported_ = "PHONETIC";
    read.unf = read.sortable && (flags & 0x20) != 0;
    read.with_suffix_trie = (flags & 0x40) != 0;
    read.index_empty = (flags & 0x100) != 0;
    read.index_missing = (flags & 0x200) != 0;
    skip(1);  // the position among the sortable fields
    type_options(type, read);
    return read;
  }

  void type_options(uint64_t type, Field& read) {
    switch (type) {
      case 1:
        read.type = FieldType::text;
        skip(1);  // its id
        read.weight = in_.read_double();
        return;
      case 2:
        read.type = FieldType::numeric;
        return;
      case 4:
        read.type = FieldType::geo;
        return;
      case 8:
        read.type = FieldType::tag;
        read.case_sensitive = (number() & 1) != 0;
        read.separator = text()[0];  // a zero byte if the text is empty
        return;
      case 16:
        read.type = FieldType::vector;
        return vector_options(read.vector);
      case 32:
        unsupported_ = "GEOSHAPE";
        return skip(1);
      default:
        in_.source().fail();
    }
  }

  void vector_options(VectorOptions& options) {
    constexpr uint64_t kFlat = 0;
    constexpr uint64_t kHnsw = 1;
    constexpr uint64_t kVamanaItems = 11;
    const bool has_capacity = version_ < kVersionWithEpsilon;
    skip(1);  // the size in bytes
    if (number() != kFlat) {
      if (number() != kHnsw) {
        unsupported_ = "SVS-VAMANA";
        return skip(kVamanaItems);
      }
      options.algorithm = VectorAlgorithm::hnsw;
      skip(1);  // a threshold of the background indexer
    }
    options.type = ordinal<VectorType>(kVectorTypeWords.size(), "a vector of integers");
    options.dimensions = small_number();
    options.metric = ordinal<VectorMetric>(kVectorMetricWords.size(), "its DISTANCE_METRIC");
    skip(has_capacity ? 2 : 1);  // whether the path has several values, and INITIAL_CAP
    if (options.algorithm == VectorAlgorithm::flat) return skip(has_capacity ? 1 : 0);
    options.m = small_number();
    options.ef_construction = small_number();
    options.ef_runtime = small_number();
    if (has_capacity) return;
    if (const double epsilon = in_.read_double(); epsilon > 0) options.epsilon = epsilon;
  }

  rdb::ModuleReader& in_;
  uint32_t version_;
  Schema schema_;
  std::vector<std::string> aliases_;
  std::string_view unsupported_;
};

Catalog read_redis_catalog(const rdb::IndexData& data, const OnRefusedIndex& on_refused) {
  Catalog catalog;
  rdb::ByteReader bytes(data.module_items);
  rdb::ModuleReader in(bytes);
  if (data.module_version < DumpedIndex::kVersionMin ||
      data.module_version > DumpedIndex::kVersionMax) {
    bytes.fail();
  }
  static_cast<void>(in.read_unsigned());  // before or after the keys
  for (uint64_t count = in.read_unsigned(); count > 0 && in.is_good(); --count) {
    DumpedIndex index(in, data.module_version);
    index.read();
    if (!in.is_good()) break;
    const Status added = index.add_to(catalog);
    if (!added) on_refused(refused_index_kind(added.error().message), index.name());
  }
  if (!in.read_end()) on_refused("a module's data", rdb::kSearchModuleType);
  return catalog;
}

}  // namespace

Catalog read_dumped_catalog(const rdb::IndexData& data, const OnRefusedIndex& on_refused) {
  if (!data.module_items.empty()) return read_redis_catalog(data, on_refused);
  Result<Catalog> catalog = Catalog::decode(data.catalog);
  if (catalog) return std::move(*catalog);
  on_refused(refused_index_kind(catalog.error().message), rdb::kCatalogField);
  return {};
}

std::string refused_index_kind(std::string_view error) {
  if (error.starts_with("ERR ")) error.remove_prefix(4);
  return fmt::format("a search index ({})", error);
}

}  // namespace quoris::search
