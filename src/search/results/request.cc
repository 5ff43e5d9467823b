#include "search/results/request.h"

#include "base/text.h"
#include "search/results/errors.h"
#include "search/results/planner.h"

namespace quoris::search {
namespace {

std::optional<RequestKind> request_kind_of(std::span<const std::string_view> words) {
  const auto is = [words](std::string_view name) { return equals_ignoring_case(words[0], name); };
  if (words.size() >= 3 && is("FT.SEARCH")) return RequestKind::search;
  if (words.size() >= 3 && is("FT.AGGREGATE")) return RequestKind::aggregate;
  if (words.size() == 3 && is("FT.TAGVALS")) return RequestKind::tag_values;
  if (words.size() == 2 && is("FT.INFO")) return RequestKind::info;
  return std::nullopt;
}

Status plan_request(std::span<const std::string_view> words, const QuerySettings& settings,
                    Request& request, RequestPlan& plan) {
  const Schema& schema = *request.schema;
  const Result<RequestOptions> options =
      parse_request_options(request.kind, words.subspan(3), settings);
  if (!options) return options.error();
  request.timeout_ms = options->timeout_ms;
  request.cursor = options->cursor;
  const bool lists_tags = request.kind == RequestKind::tag_values;
  if (!lists_tags) request.dialect = options->query.dialect;
  request.has_configured_dialect = request.dialect > 1 && !options->names_dialect;
  if (request.dialect > 2 && schema.key_type == KeyType::json) {
    return request_errors::make(request_errors::kJsonDialect, std::to_string(request.dialect));
  }
  if (request.kind == RequestKind::aggregate)
    plan.rows_max = static_cast<size_t>(settings.aggregate_results_max);
  Result<Query> query = parse_query(lists_tags ? "*" : words[2], options->query, schema);
  if (!query) return query.error();
  plan.query = std::move(*query);
  if (lists_tags) return plan_tag_values(schema, words[2], plan);
  if (request.kind == RequestKind::search) return plan_search(schema, *options, plan);
  return plan_aggregate(schema, *options, plan);
}

}  // namespace

Result<Request> parse_request(std::span<const std::string_view> words,
                              std::shared_ptr<const Schema> schema, const QuerySettings& settings) {
  const std::optional<RequestKind> kind = request_kind_of(words);
  if (!kind)
    return request_errors::make(request_errors::kArity, to_lower(words.empty() ? "" : words[0]));
  const auto plan = std::make_shared<RequestPlan>();
  Request request{.kind = *kind, .schema = std::move(schema), .plan = plan};
  if (*kind == RequestKind::info) return request;
  if (const Status planned = plan_request(words, settings, request, *plan); !planned)
    return planned.error();
  request.needs_statistics = plan->scorer == Scorer::bm25 && plan->query.needs_statistics;
  return request;
}

std::vector<std::string_view> words_for_parts(const Request& request,
                                              std::span<const std::string_view> words) {
  std::vector<std::string_view> all(words.begin(), words.end());
  if (request.has_configured_dialect) {
    all.emplace_back("DIALECT");
    all.emplace_back("2");  // the later ones mean the same
  }
  return all;
}

}  // namespace quoris::search
