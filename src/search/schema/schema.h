// Schema: the definition of one index, as FT.CREATE and FT.ALTER gave it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::search {

enum class KeyType : uint8_t { hash, json };

enum class FieldType : uint8_t { text, tag, numeric, geo, vector };

// The languages that have a stemmer.
enum class Language : uint8_t {
  english,
  arabic,
  armenian,
  basque,
  catalan,
  danish,
  dutch,
  finnish,
  french,
  german,
  greek,
  hindi,
  hungarian,
  indonesian,
  irish,
  italian,
  lithuanian,
  nepali,
  norwegian,
  portuguese,
  romanian,
  russian,
  serbian,
  spanish,
  swedish,
  tamil,
  turkish,
  yiddish,
};

inline constexpr size_t kLanguageCount = static_cast<size_t>(Language::yiddish) + 1;

enum class VectorAlgorithm : uint8_t { flat, hnsw };

enum class VectorType : uint8_t { float32, float64, bfloat16, float16 };

enum class VectorMetric : uint8_t { l2, ip, cosine };

struct VectorOptions {
  VectorAlgorithm algorithm = VectorAlgorithm::flat;
  VectorType type = VectorType::float32;
  VectorMetric metric = VectorMetric::l2;
  uint32_t dimensions = 0;
  // The rest applies to HNSW.
  uint32_t m = 16;
  uint32_t ef_construction = 200;
  uint32_t ef_runtime = 10;
  double epsilon = 0.01;

  bool operator==(const VectorOptions&) const = default;
};

struct Field {
  std::string identifier{};  // the field of a hash, or a JSON path
  std::string name{};        // what queries call it: the word after AS, or else the identifier
  FieldType type = FieldType::text;
  bool sortable = false;
  bool unf = false;  // sorts without folding case; implied for sortable JSON fields and numbers
  bool no_index = false;
  bool index_empty = false;
  bool index_missing = false;
  bool with_suffix_trie = false;  // has no effect but in FT.INFO
  // TAG
  char separator = ',';  // 0: values are not split, which is the default for JSON
  bool case_sensitive = false;
  // TEXT
  bool no_stem = false;
  double weight = 1;
  // VECTOR
  VectorOptions vector{};

  bool operator==(const Field&) const = default;
};

struct Schema {
  std::string name{};
  KeyType key_type = KeyType::hash;
  std::vector<std::string> prefixes{std::string()};  // at least one; the empty one covers all keys
  double score = 1;
  Language language = Language::english;
  // Sorted, with ASCII letters in lower case. Nothing stands for the default list.
  std::optional<std::vector<std::string>> stop_words{};
  std::vector<std::string> stop_terms{};  // the same after fold_word(), sorted; not stored
  std::vector<Field> fields{};            // FT.ALTER only appends

  // Returns the position of the field with this name.
  [[nodiscard]] std::optional<size_t> find_field(std::string_view field_name) const;
  // Returns whether the key has one of the prefixes.
  [[nodiscard]] bool covers(std::string_view key) const;

  bool operator==(const Schema&) const = default;
};

// The name is in lower case, as libstemmer takes it, and a zero byte follows it.
[[nodiscard]] std::string_view language_name(Language language);
// Ignores case.
[[nodiscard]] std::optional<Language> parse_language(std::string_view name);

}  // namespace quoris::search
