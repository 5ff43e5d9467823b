// FT.INFO has RediSearch's pairs in its order, because libraries read them by position.
// Statistics that have no counterpart here are 0.
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

#include "base/field_codec.h"
#include "search/results/cursor_table.h"
#include "search/results/replies.h"
#include "search/schema/info.h"

namespace quoris::search {
namespace {

class IndexInfoWriter {
 public:
  IndexInfoWriter(std::span<const Partial> partials, resp::ReplyWriter& reply)
      : partials_(partials), reply_(reply) {}

  void write(const Schema& schema, const IndexUsage& usage, CursorCounts cursors) {
    const resp::ReplyWriter::Deferred map = reply_.open();
    write_definition_info(reply_, schema);
    write_sizes();
    write_progress();
    count("number_of_uses", usage.queries);
    write_collector();
    write_cursors(cursors);
    if (schema.stop_words) {
      pair("stopwords_list").array(schema.stop_words->size());
      for (const std::string& word : *schema.stop_words) reply_.bulk(word);
    }
    write_dialects(usage);
    write_errors();
    write_fields(schema);
    reply_.close_map(map, pairs_);
  }

 private:
  void write_sizes() {
    constexpr uint64_t kBytesPerMb = 1 << 20;
    uint64_t documents = 0;
    uint64_t last_id = 0;
    for (const Partial& partial : partials_) {
      documents += partial.total;
      last_id = std::max(last_id, partial.counts.last_id);
    }
    const uint64_t postings = sum(&IndexCounts::postings);
    count("num_docs", documents);
    count("max_doc_id", std::max(last_id, documents));
    count("num_terms", sum(&IndexCounts::terms));
    count("num_records", postings);
    ratio("inverted_sz_mb", sum(&IndexCounts::term_bytes), kBytesPerMb);
    ratio("vector_index_sz_mb", sum(&IndexCounts::vector_bytes), kBytesPerMb);
    count("total_inverted_index_blocks", 0);
    zeros({"offset_vectors_sz_mb"});
    ratio("doc_table_size_mb", sum(&IndexCounts::document_bytes), kBytesPerMb);
    zeros({"sortable_values_size_mb", "key_table_size_mb", "tag_overhead_sz_mb",
           "text_overhead_sz_mb"});
    ratio("total_index_memory_sz_mb", sum(&IndexCounts::bytes), kBytesPerMb);
    zeros({"geoshapes_sz_mb"});
    ratio("records_per_doc_avg", postings, documents);
    ratio("bytes_per_record_avg", sum(&IndexCounts::term_bytes), postings);
    zeros({"offsets_per_term_avg", "offset_bits_per_record_avg"});
  }

  void write_progress() {
    bool is_indexing = sum(&IndexCounts::pending_vectors) > 0;
    double progress = 1;
    for (const Partial& partial : partials_) {
      is_indexing = is_indexing || partial.counts.is_building;
      progress = std::min(progress, partial.counts.progress);
    }
    count("hash_indexing_failures", sum(&IndexCounts::failures));
    zeros({"total_indexing_time"});
    count("indexing", is_indexing ? 1 : 0);
    pair("percent_indexed").number(progress);
  }

  // A removal frees its postings at once, so there is no garbage collector.
  void write_collector() {
    const auto names = {"bytes_collected",       "total_ms_run",     "total_cycles",
                        "average_cycle_time_ms", "last_run_time_ms", "gc_numeric_trees_missed",
                        "gc_blocks_denied"};
    count("cleaning", 0);
    pair("gc_stats").map(names.size());
    for (const char* name : names) inner(name).number(0);
  }

  void write_cursors(CursorCounts cursors) {
    pair("cursor_stats").map(4);
    inner("global_idle").integer(static_cast<int64_t>(cursors.of_node));
    inner("global_total").integer(static_cast<int64_t>(cursors.of_node));
    inner("index_capacity").integer(kCursorsMax);
    inner("index_total").integer(static_cast<int64_t>(cursors.of_index));
  }

  void write_dialects(const IndexUsage& usage) {
    pair("dialect_stats").map(kDialectMax);
    for (size_t dialect = 1; dialect < usage.dialects.size(); ++dialect) {
      inner(fmt::format("dialect_{}", dialect)).integer(usage.dialects[dialect] ? 1 : 0);
    }
  }

  // FT.INFO needs read access to all of the index's prefixes, so it may name a key.
  void write_errors() {
    FieldFailures all{.count = sum(&IndexCounts::failures)};
    bool has_index_failed = false;
    for (const Partial& partial : partials_) {
      if (partial.failure.empty() || has_index_failed) continue;
      all.reason = partial.failure;
      all.key = partial.failed_key;
      has_index_failed = all.reason.starts_with("OOM");
    }
    pair("Index Errors").map(4);
    write_failures(all);
    inner("background indexing status").simple(has_index_failed ? "OOM failure" : "OK");
  }

  void write_fields(const Schema& schema) {
    std::vector<FieldFailures> fields(schema.fields.size());
    for (const Partial& partial : partials_) {
      for (const std::string& block : partial.blocks) {
        std::optional<FieldFailures> more = decode_fields<FieldFailures>(block);
        if (!more || more->field >= fields.size()) continue;
        more->count += fields[more->field].count;
        fields[more->field] = *more;
      }
    }
    pair("field statistics").array(fields.size());
    for (size_t i = 0; i < fields.size(); ++i) {
      reply_.map(3);
      inner("identifier").bulk(schema.fields[i].identifier);
      inner("attribute").bulk(schema.fields[i].name);
      inner("Index Errors").map(3);
      write_failures(fields[i]);
    }
  }

  void write_failures(const FieldFailures& failures) {
    inner("indexing failures").integer(static_cast<int64_t>(failures.count));
    inner("last indexing error").bulk(failures.reason);
    inner("last indexing error key").bulk(failures.key);
  }

  [[nodiscard]] uint64_t sum(uint64_t IndexCounts::*member) const {
    uint64_t total = 0;
    for (const Partial& partial : partials_) total += partial.counts.*member;
    return total;
  }

  resp::ReplyWriter& pair(std::string_view name) {
    ++pairs_;
    return inner(name);
  }

  // Begins a pair of a nested map.
  resp::ReplyWriter& inner(std::string_view name) {
    reply_.simple(name);
    return reply_;
  }

  void count(std::string_view name, uint64_t value) {
    pair(name).integer(static_cast<int64_t>(value));
  }

  void ratio(std::string_view name, uint64_t value, uint64_t unit) {
    pair(name).number(unit == 0 ? 0 : static_cast<double>(value) / static_cast<double>(unit));
  }

  void zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) pair(name).number(0);
  }

  std::span<const Partial> partials_;
  resp::ReplyWriter& reply_;
  size_t pairs_ = kDefinitionInfoPairs;
};

}  // namespace

void write_index_info(const Schema& schema, std::span<const Partial> partials,
                      const IndexUsage& usage, CursorCounts cursors, resp::ReplyWriter& reply) {
  IndexInfoWriter(partials, reply).write(schema, usage, cursors);
}

}  // namespace quoris::search
