#include "search/schema/info.h"

#include <algorithm>

#include "base/ids.h"
#include "search/schema/keywords.h"

namespace quoris::search {
namespace {

void write_definition_pair(resp::ReplyWriter& reply, std::string_view name, std::string_view text) {
  reply.simple(name);
  reply.bulk(text);
}

void write_definition_pair(resp::ReplyWriter& reply, std::string_view name, uint32_t number) {
  reply.simple(name);
  reply.integer(number);
}

// Returns the number of pairs.
size_t write_attribute_options(resp::ReplyWriter& reply, const Field& field) {
  if (field.type == FieldType::text) {
    reply.simple("WEIGHT");
    reply.number(field.weight);
    return 1;
  }
  if (field.type == FieldType::tag) {
    write_definition_pair(reply, "SEPARATOR",
                          std::string_view(&field.separator, field.separator == '\0' ? 0 : 1));
    return 1;
  }
  if (field.type != FieldType::vector) return 0;
  const VectorOptions& options = field.vector;
  write_definition_pair(reply, "algorithm", kVectorAlgorithmWords[raw(options.algorithm)]);
  write_definition_pair(reply, "data_type", kVectorTypeWords[raw(options.type)]);
  write_definition_pair(reply, "dim", options.dimensions);
  write_definition_pair(reply, "distance_metric", kVectorMetricWords[raw(options.metric)]);
  if (options.algorithm == VectorAlgorithm::flat) return 4;
  write_definition_pair(reply, "M", options.m);
  write_definition_pair(reply, "ef_construction", options.ef_construction);
  return 6;
}

// In RESP2 the flags follow the pairs, and in RESP3 they are one more pair.
void write_attribute_info(resp::ReplyWriter& reply, const Field& field) {
  const auto deferred = reply.open();
  write_definition_pair(reply, "identifier", field.identifier);
  write_definition_pair(reply, "attribute", field.name);
  write_definition_pair(reply, "type", kFieldTypeWords[raw(field.type)]);
  const size_t pairs = 3 + write_attribute_options(reply, field);
  const auto is_set = [&field](const FieldFlag& flag) { return field.*flag.member; };
  const auto flags = static_cast<size_t>(std::ranges::count_if(kFieldFlags, is_set));
  const bool is_map = reply.protocol() == resp::Protocol::resp3;
  if (is_map) {
    reply.simple("flags");
    reply.array(flags);
  }
  for (const FieldFlag& flag : kFieldFlags) {
    if (is_set(flag)) reply.simple(flag.word);
  }
  if (is_map) return reply.close_map(deferred, pairs + 1);
  reply.close_array(deferred, 2 * pairs + flags);
}

}  // namespace

void write_definition_info(resp::ReplyWriter& reply, const Schema& schema) {
  write_definition_pair(reply, "index_name", schema.name);
  reply.simple("index_options");
  reply.array(0);

  const bool has_language = schema.language != Language::english;
  reply.simple("index_definition");
  reply.map(has_language ? 4 : 3);
  write_definition_pair(reply, "key_type", kKeyTypeWords[raw(schema.key_type)]);
  reply.simple("prefixes");
  reply.array(schema.prefixes.size());
  for (const std::string& prefix : schema.prefixes) reply.bulk(prefix);
  if (has_language)
    write_definition_pair(reply, "default_language", language_name(schema.language));
  reply.simple("default_score");
  reply.number(schema.score);

  reply.simple("attributes");
  reply.array(schema.fields.size());
  for (const Field& field : schema.fields) write_attribute_info(reply, field);
}

}  // namespace quoris::search
