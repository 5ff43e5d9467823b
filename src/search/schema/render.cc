#include "search/schema/render.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/ids.h"
#include "base/text.h"
#include "search/schema/keywords.h"

namespace quoris::search {
namespace {

void render_words(std::vector<std::string>& out, std::initializer_list<std::string_view> words) {
  for (const std::string_view word : words) out.emplace_back(word);
}

void render_word_list(std::vector<std::string>& out, std::string_view keyword,
                      const std::vector<std::string>& list) {
  render_words(out, {keyword, std::to_string(list.size())});
  out.insert(out.end(), list.begin(), list.end());
}

void render_index_options(std::vector<std::string>& out, const Schema& schema) {
  render_words(out, {"FT._CREATEIFNX", schema.name, "ON", kKeyTypeWords[raw(schema.key_type)]});
  render_word_list(out, "PREFIX", schema.prefixes);
  if (schema.score != 1) render_words(out, {"SCORE", format_double(schema.score)});
  if (schema.language != Language::english) {
    render_words(out, {"LANGUAGE", language_name(schema.language)});
  }
  if (schema.stop_words) render_word_list(out, "STOPWORDS", *schema.stop_words);
  out.emplace_back("SCHEMA");
}

void render_vector_options(std::vector<std::string>& out, const VectorOptions& options) {
  std::vector<std::string> parameters;
  render_words(parameters, {"TYPE", kVectorTypeWords[raw(options.type)], "DIM",
                            std::to_string(options.dimensions), "DISTANCE_METRIC",
                            kVectorMetricWords[raw(options.metric)]});
  if (options.algorithm == VectorAlgorithm::hnsw) {
    render_words(parameters,
                 {"M", std::to_string(options.m), "EF_CONSTRUCTION",
                  std::to_string(options.ef_construction), "EF_RUNTIME",
                  std::to_string(options.ef_runtime), "EPSILON", format_double(options.epsilon)});
  }
  render_word_list(out, kVectorAlgorithmWords[raw(options.algorithm)], parameters);
}

void render_field_definition(std::vector<std::string>& out, const Field& field, KeyType key_type) {
  out.push_back(field.identifier);
  if (field.name != field.identifier) render_words(out, {"AS", field.name});
  out.emplace_back(kFieldTypeWords[raw(field.type)]);
  if (field.type == FieldType::vector) render_vector_options(out, field.vector);
  if (field.weight != 1) render_words(out, {"WEIGHT", format_double(field.weight)});
  if (field.type == FieldType::tag && field.separator != (key_type == KeyType::json ? '\0' : ',')) {
    render_words(out, {"SEPARATOR", std::string_view(&field.separator, 1)});
  }
  for (const bool is_last : {false, true}) {
    for (const FieldFlag& flag : kFieldFlags) {
      if (field.*flag.member && flag.comes_last == is_last) out.emplace_back(flag.word);
    }
  }
}

bool reads_as_field_option(std::string_view identifier) {
  const auto equals = [identifier](std::string_view word) {
    return equals_ignoring_case(identifier, word);
  };
  return equals("WEIGHT") || equals("SEPARATOR") || equals("PHONETIC") ||
         std::ranges::any_of(kFieldFlags, equals, &FieldFlag::word);
}

}  // namespace

DefinitionCommands schema_commands(const Schema& schema, size_t first_field) {
  DefinitionCommands commands;
  for (size_t i = first_field; i < schema.fields.size(); ++i) {
    if (i == 0) {
      render_index_options(commands.emplace_back(), schema);
    } else if (i == first_field || reads_as_field_option(schema.fields[i].identifier)) {
      commands.push_back({"FT._ALTERIFNX", schema.name, "SCHEMA", "ADD"});
    }
    render_field_definition(commands.back(), schema.fields[i], schema.key_type);
  }
  return commands;
}

DefinitionCommands catalog_commands(const Catalog& catalog) {
  DefinitionCommands commands;
  for (const auto& [name, schema] : catalog.indexes()) {
    for (auto& words : schema_commands(*schema)) commands.push_back(std::move(words));
  }
  for (const auto& [alias, index] : catalog.aliases()) {
    commands.push_back({"FT.ALIASUPDATE", alias, index});
  }
  return commands;
}

}  // namespace quoris::search
