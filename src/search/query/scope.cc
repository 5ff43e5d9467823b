#include "search/query/scope.h"

#include <utility>

#include "base/field_codec.h"

namespace quoris::search {
namespace {

struct EncodedTermCount {
  std::string term{};
  uint64_t documents = 0;
  static constexpr FieldList<&EncodedTermCount::term, &EncodedTermCount::documents> kFields{};
};

struct EncodedStatistics {
  uint64_t documents = 0;
  uint64_t length = 0;
  std::vector<EncodedTermCount> terms{};
  static constexpr FieldList<&EncodedStatistics::documents, &EncodedStatistics::length,
                             &EncodedStatistics::terms>
      kFields{};
};

}  // namespace

void Statistics::add(const Statistics& other) {
  documents += other.documents;
  length += other.length;
  for (const auto& [term, count] : other.terms) terms[term] += count;
}

std::string encode_statistics(const Statistics& statistics) {
  EncodedStatistics encoded{.documents = statistics.documents, .length = statistics.length};
  for (const auto& [term, count] : statistics.terms) {
    encoded.terms.push_back({.term = term, .documents = count});
  }
  return encode_fields(encoded);
}

Result<Statistics> decode_statistics(std::string_view bytes) {
  auto encoded = decode_fields<EncodedStatistics>(bytes);
  if (!encoded) return Error{Errc::corrupt, "The statistics of a query are malformed"};
  Statistics statistics{.documents = encoded->documents, .length = encoded->length};
  for (EncodedTermCount& each : encoded->terms) {
    statistics.terms.emplace_hint(statistics.terms.end(), std::move(each.term), each.documents);
  }
  return statistics;
}

}  // namespace quoris::search
