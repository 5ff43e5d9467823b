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

Status plan_request(std::span<const std::string_view> words, Request& request, RequestPlan& plan) {
  const Schema& schema = *request.schema;
  const Result<RequestOptions> options = parse_request_options(request.kind, words.subspan(3));
  if (!options) return options.error();
  request.timeout_ms = options->timeout_ms;
  request.cursor = options->cursor;
  const bool lists_tags = request.kind == RequestKind::tag_values;
  Result<Query> query = parse_query(lists_tags ? "*" : words[2], options->query, schema);
  if (!query) return query.error();
  plan.query = std::move(*query);
  if (lists_tags) return plan_tag_values(schema, words[2], plan);
  if (request.kind == RequestKind::search) return plan_search(schema, *options, plan);
  return plan_aggregate(schema, *options, plan);
}

}  // namespace

Result<Request> parse_request(std::span<const std::string_view> words,
                              std::shared_ptr<const Schema> schema) {
  const std::optional<RequestKind> kind = request_kind_of(words);
  if (!kind)
    return request_errors::make(request_errors::kArity, to_lower(words.empty() ? "" : words[0]));
  const auto plan = std::make_shared<RequestPlan>();
  Request request{.kind = *kind, .schema = std::move(schema), .plan = plan};
  if (*kind == RequestKind::info) return request;
  if (const Status planned = plan_request(words, request, *plan); !planned) return planned.error();
  request.needs_statistics = plan->scorer == Scorer::bm25 && plan->query.needs_statistics;
  return request;
}

}  // namespace quoris::search
