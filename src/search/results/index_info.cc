// FT.INFO has RediSearch's pairs in its order, because libraries read them by position.
// Statistics that have no counterpart here are 0.
#include <algorithm>
#include <initializer_list>

#include "search/results/replies.h"
#include "search/schema/info.h"

namespace quoris::search {
namespace {

class IndexInfoWriter {
 public:
  IndexInfoWriter(std::span<const Partial> partials, resp::ReplyWriter& reply)
      : partials_(partials), reply_(reply) {}

  void write(const Schema& schema) {
    const resp::ReplyWriter::Deferred map = reply_.open();
    write_definition_info(reply_, schema);
    write_sizes();
    write_progress();
    if (schema.stop_words) {
      pair("stopwords_list").array(schema.stop_words->size());
      for (const std::string& word : *schema.stop_words) reply_.bulk(word);
    }
    write_errors();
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
    count("number_of_uses", 0);
    count("cleaning", 0);
    pair("gc_stats").map(0);
    pair("cursor_stats").map(0);
  }

  // FT.INFO needs read access to all of the index's prefixes, so it may name a key.
  void write_errors() {
    std::string_view failure = "N/A";
    std::string_view key = "N/A";
    for (const Partial& partial : partials_) {
      if (partial.failure.empty()) continue;
      failure = partial.failure;
      key = partial.failed_key;
      if (failure.starts_with("OOM")) break;  // the whole index has failed
    }
    pair("Index Errors").map(3);
    reply_.simple("indexing failures");
    reply_.integer(static_cast<int64_t>(sum(&IndexCounts::failures)));
    reply_.simple("last indexing error");
    reply_.bulk(failure);
    reply_.simple("last indexing error key");
    reply_.bulk(key);
  }

  [[nodiscard]] uint64_t sum(uint64_t IndexCounts::*member) const {
    uint64_t total = 0;
    for (const Partial& partial : partials_) total += partial.counts.*member;
    return total;
  }

  resp::ReplyWriter& pair(std::string_view name) {
    ++pairs_;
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
                      resp::ReplyWriter& reply) {
  IndexInfoWriter(partials, reply).write(schema);
}

}  // namespace quoris::search
