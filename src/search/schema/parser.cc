#include "search/schema/parser.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <utility>

#include "base/ids.h"
#include "base/text.h"
#include "search/limits.h"
#include "search/schema/errors.h"
#include "search/schema/keywords.h"
#include "search/text/analyzer.h"
#include "types/json/path/path.h"

namespace quoris::search {
namespace {

// After the first error no words are left, so all loops end, and later errors are ignored.
class DefinitionParser {
 public:
  DefinitionParser(Schema schema, std::span<const std::string_view> words)
      : schema_(std::move(schema)), rest_(words.subspan(std::min<size_t>(1, words.size()))) {}

  Result<Schema> create() {
    schema_.name = take("the index");
    while (!rest_.empty() && !is_next("SCHEMA")) index_option();
    if (!accept("SCHEMA")) fail(schema_errors::of(schema_errors::kNoSchema));
    return fields(false);
  }

  Result<Schema> alter(bool skips_existing) {
    take("the index");
    accept("SKIPINITIALSCAN");
    if (!accept("SCHEMA") || !accept("ADD")) fail(schema_errors::of(schema_errors::kAlterSyntax));
    return fields(skips_existing);
  }

 private:
  static constexpr uint32_t kListedWordsMax = 65'536;
  static constexpr uint32_t kLinksMax = 512;
  static constexpr double kWeightMax = 1e6;

  // --- words ------------------------------------------------------------------------------------

  void fail(Error error) {
    if (!error_) error_ = std::move(error);
    rest_ = {};
  }

  [[nodiscard]] bool is_next(std::string_view keyword) const {
    return !rest_.empty() && equals_ignoring_case(rest_.front(), keyword);
  }

  bool accept(std::string_view keyword) {
    if (!is_next(keyword)) return false;
    rest_ = rest_.subspan(1);
    return true;
  }

  bool accept_flag(std::string_view keyword, bool& flag) {
    if (!accept(keyword)) return false;
    flag = true;
    return true;
  }

  template <class Enum>
  bool accept_one_of(std::span<const std::string_view> keywords, Enum& value) {
    for (size_t i = 0; i < keywords.size(); ++i) {
      if (!accept(keywords[i])) continue;
      value = static_cast<Enum>(i);
      return true;
    }
    return false;
  }

  void refuse(std::initializer_list<std::string_view> keywords) {
    for (const std::string_view keyword : keywords) {
      if (is_next(keyword)) fail(schema_errors::unsupported(keyword));
    }
  }

  std::string_view take(std::string_view what) {
    if (!rest_.empty()) return std::exchange(rest_, rest_.subspan(1)).front();
    fail(schema_errors::bad_argument(what, schema_errors::kNoArgument));
    return {};
  }

  template <class Enum>
  void take_one_of(std::string_view what, std::span<const std::string_view> keywords, Enum& value) {
    if (accept_one_of(keywords, value)) return;
    take(what);
    fail(schema_errors::bad_argument(what, schema_errors::kUnknownArgument));
  }

  uint32_t take_count(std::string_view what, uint32_t min, size_t max) {
    const std::optional<int64_t> count = parse_int64(take(what));
    if (!count || *count < min) {
      fail(schema_errors::bad_argument(
          what, count ? schema_errors::kOutOfBounds : schema_errors::kWrongType));
    } else if (std::cmp_greater(*count, max)) {
      fail(schema_errors::over_limit(what, max));
    }
    return error_ ? 0 : static_cast<uint32_t>(count.value_or(0));
  }

  double take_factor(std::string_view what) {
    const std::optional<double> number = parse_double(take(what));
    if (number && *number >= 0 && *number <= kWeightMax) return std::abs(*number);
    fail(schema_errors::bad_argument(
        what, number ? schema_errors::kOutOfBounds : schema_errors::kWrongType));
    return 0;
  }

  std::vector<std::string> take_list(std::string_view what) {
    const uint32_t count = take_count(what, 0, kListedWordsMax);
    std::vector<std::string> list;
    while (list.size() < count && !error_) list.emplace_back(take(what));
    return list;
  }

  // --- the index --------------------------------------------------------------------------------

  void index_option() {
    refuse({"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD", "TEMPORARY", "ASYNC",
            "INDEXALL"});
    // These only save RediSearch memory or time. They aren't stored.
    for (const std::string_view ignored :
         {"SKIPINITIALSCAN", "MAXTEXTFIELDS", "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS"}) {
      if (accept(ignored)) return;
    }
    if (accept("ON")) {
      if (!accept_one_of(kKeyTypeWords, schema_.key_type)) {
        fail(schema_errors::invalid_key_type(take("ON")));
      }
    } else if (accept("PREFIX")) {
      schema_.prefixes = take_list("PREFIX");
      if (schema_.prefixes.empty()) schema_.prefixes.emplace_back();
    } else if (accept("SCORE")) {
      schema_.score = parse_double(take("SCORE")).value_or(-1);
      if (schema_.score < 0 || schema_.score > 1) {
        fail(schema_errors::of(schema_errors::kInvalidScore));
      }
    } else if (accept("LANGUAGE")) {
      if (is_next("chinese")) fail(schema_errors::unsupported("LANGUAGE chinese"));
      const std::optional<Language> language = parse_language(take("LANGUAGE"));
      if (!language) return fail(schema_errors::of(schema_errors::kInvalidLanguage));
      schema_.language = *language;
    } else if (accept("STOPWORDS")) {
      std::vector<std::string>& words = schema_.stop_words.emplace(take_list("STOPWORDS"));
      for (std::string& word : words) word = fold_case(word);
      std::ranges::sort(words);
      words.erase(std::unique(words.begin(), words.end()), words.end());
      schema_.stop_terms.resize(words.size());
      std::ranges::transform(words, schema_.stop_terms.begin(), fold_word);
      std::ranges::sort(schema_.stop_terms);
    } else {
      fail(schema_errors::unknown_argument(take("the index")));
    }
  }

  // --- fields -----------------------------------------------------------------------------------

  Result<Schema> fields(bool skips_existing) {
    if (rest_.empty()) fail(schema_errors::of(schema_errors::kNoFields));
    while (!rest_.empty()) {
      Field field = take_field();
      if (!schema_.find_field(field.name)) {
        schema_.fields.push_back(std::move(field));
      } else if (!skips_existing) {
        fail(schema_errors::duplicate_field(field.name));
      }
      if (schema_.fields.size() > kFieldsMax) fail(schema_errors::over_limit("fields", kFieldsMax));
    }
    if (error_) return std::move(*error_);
    return std::move(schema_);
  }

  Field take_field() {
    const bool is_json = schema_.key_type == KeyType::json;
    Field field;
    field.name = field.identifier = take("SCHEMA");
    if (accept("AS")) field.name = take("AS");
    if (rest_.empty()) fail(schema_errors::no_field_type(field.name));
    refuse({"GEOSHAPE"});
    if (!accept_one_of(kFieldTypeWords, field.type)) {
      fail(schema_errors::invalid_field_type(field.name));
    }
    if (is_json) field.separator = '\0';
    if (field.type == FieldType::vector) take_vector(field.vector);
    while (accept_type_option(field)) {
    }
    while (field.type != FieldType::vector && accept_last_option(field)) {
    }
    if (field.sortable && (is_json || field.type == FieldType::numeric || field.case_sensitive)) {
      field.unf = true;
    }
    if (field.no_index && field.index_missing) {
      fail(schema_errors::of(schema_errors::kMissingWithoutIndex));
    }
    return field;
  }

  bool accept_type_option(Field& field) {
    if (field.type == FieldType::text) {
      refuse({"PHONETIC"});
      if (accept("WEIGHT")) {
        field.weight = take_factor("weight");
        return true;
      }
    } else if (field.type == FieldType::tag && accept("SEPARATOR")) {
      const std::string_view separator = take("SEPARATOR");
      if (separator.size() == 1) {
        field.separator = separator.front();
      } else {
        fail(schema_errors::of(schema_errors::kLongSeparator));
      }
      return true;
    }
    return accept_type_flag(field);
  }

  bool accept_type_flag(Field& field) {
    if (accept_flag("INDEXMISSING", field.index_missing)) return true;
    if (field.type != FieldType::text && field.type != FieldType::tag) return false;
    return accept_flag("INDEXEMPTY", field.index_empty) ||
           accept_flag("WITHSUFFIXTRIE", field.with_suffix_trie) ||
           (field.type == FieldType::text ? accept_flag("NOSTEM", field.no_stem)
                                          : accept_flag("CASESENSITIVE", field.case_sensitive));
  }

  // From here on, "weight" and "separator" name the next field.
  bool accept_last_option(Field& field) {
    return accept_flag("SORTABLE", field.sortable) ||
           (field.sortable && accept_flag("UNF", field.unf)) ||
           accept_flag("NOINDEX", field.no_index) || accept_type_flag(field);
  }

  void take_vector(VectorOptions& options) {
    refuse({"SVS-VAMANA"});
    take_one_of("vector similarity algorithm", kVectorAlgorithmWords, options.algorithm);
    const size_t count = take_count("vector similarity number of parameters", 0, kListedWordsMax);
    if (count % 2 != 0) fail(schema_errors::odd_vector_parameters(count));
    if (count > rest_.size()) fail(schema_errors::few_vector_parameters(count, rest_.size()));
    std::vector<std::string_view> missing = {"TYPE", "DIM", "DISTANCE_METRIC"};
    for (size_t taken = 0; taken < count && !error_; taken += 2) {
      const std::string name = to_upper(excerpt(take("VECTOR")));
      std::erase(missing, name);
      take_vector_parameter(name, options);
    }
    if (missing.empty()) return;
    fail(schema_errors::missing_vector_parameter(kVectorAlgorithmWords[raw(options.algorithm)],
                                                 missing.front()));
  }

  void take_vector_parameter(std::string_view name, VectorOptions& options) {
    const std::string_view algorithm = kVectorAlgorithmWords[raw(options.algorithm)];
    const std::string what = fmt::format("vector similarity {} index `{}`", algorithm, name);
    const bool is_graph = options.algorithm == VectorAlgorithm::hnsw;
    if (name == "TYPE") {
      refuse({"INT8", "UINT8"});
      take_one_of(what, kVectorTypeWords, options.type);
    } else if (name == "DIM") {
      options.dimensions = take_count(what, 1, kDimensionsMax);
    } else if (name == "DISTANCE_METRIC") {
      take_one_of(what, kVectorMetricWords, options.metric);
    } else if (name == "INITIAL_CAP" || name == "BLOCK_SIZE") {
      take_count(what, 0, SIZE_MAX);
    } else if (is_graph && name == "M") {
      options.m = take_count(what, 1, kLinksMax);
    } else if (is_graph && name == "EF_CONSTRUCTION") {
      options.ef_construction = take_count(what, 1, kResultsMax);
    } else if (is_graph && name == "EF_RUNTIME") {
      options.ef_runtime = take_count(what, 1, kResultsMax);
    } else if (is_graph && name == "EPSILON") {
      options.epsilon = take_factor(what);
    } else {
      fail(schema_errors::bad_argument(fmt::format("algorithm {}", algorithm), name));
    }
  }

  Schema schema_;
  std::span<const std::string_view> rest_;
  std::optional<Error> error_;
};

}  // namespace

Result<Schema> parse_create(std::span<const std::string_view> words) {
  return DefinitionParser(Schema(), words).create();
}

Result<Schema> parse_alter(Schema schema, std::span<const std::string_view> words,
                           bool skips_existing) {
  return DefinitionParser(std::move(schema), words).alter(skips_existing);
}

Status check_new_fields(const Schema& schema, size_t first_field) {
  if (schema.key_type != KeyType::json) return ok();
  for (const Field& field : std::span(schema.fields).subspan(first_field)) {
    Breath breath;
    types::json::Budget budget(breath);
    if (!types::json::parse_path(field.identifier, budget)) {
      return schema_errors::invalid_path(field.identifier, field.name, schema.name);
    }
  }
  return ok();
}

}  // namespace quoris::search
