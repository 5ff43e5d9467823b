#include "search/results/request_options.h"

#include <algorithm>

#include "base/text.h"
#include "search/limits.h"
#include "search/results/errors.h"

namespace quoris::search {
namespace {

// The first error ends the input, so that the methods need not check each other.
class RequestOptionParser {
 public:
  using WordSpan = std::span<const std::string_view>;

  RequestOptionParser(WordSpan words, const QuerySettings& settings)
      : rest_(words), page_max_(static_cast<size_t>(settings.search_results_max)) {
    options_.query.dialect = static_cast<int>(settings.dialect);
    set_timeout(settings.timeout_ms);
  }

  Result<RequestOptions> parse(RequestKind kind) {
    constexpr size_t kRequestWordsMax = 2 * kQueryNodesMax;
    constexpr size_t kClausesMax = 1024;
    const bool is_search = kind == RequestKind::search;
    if (rest_.size() > kRequestWordsMax) fail(request_errors::kTooManyWords);
    if (is_search) add(Kind::arrange);
    while (!rest_.empty()) {
      if (!(is_search ? search_option() : aggregate_option()) && !common_option()) {
        fail(request_errors::kUnknownArgument, rest_[0]);
      }
      if (options_.clauses.size() > kClausesMax) fail(request_errors::kTooManySteps);
    }
    if (error_) return *error_;
    return std::move(options_);
  }

 private:
  using Kind = RequestClause::Kind;

  bool common_option() {
    QueryOptions& query = options_.query;
    if (take("DIALECT")) {
      const std::string_view dialect = word();
      query.dialect = dialect.size() == 1 ? dialect[0] - '0' : 0;
      if (query.dialect < 1 || query.dialect > kDialectMax) fail(request_errors::kDialect, dialect);
      options_.names_dialect = true;
    } else if (take("PARAMS")) {
      params();
    } else if (take("VERBATIM")) {
      query.verbatim = true;
    } else if (take("NOSTOPWORDS")) {
      query.keeps_stop_words = true;
    } else if (take("INORDER")) {
      query.in_order = true;
    } else if (take("SLOP")) {
      query.slop = integer(-1);
    } else if (take("LANGUAGE")) {
      const std::string_view name = word();
      query.language = parse_language(name);
      if (!query.language) fail(request_errors::kLanguage, name);
    } else if (take("INFIELDS")) {
      const WordSpan fields = list();
      query.in_fields.assign(fields.begin(), fields.end());
    } else if (take("INKEYS")) {
      const WordSpan keys = list();
      query.in_keys.emplace(keys.begin(), keys.end());
    } else if (take("SCORER")) {
      const Result<Scorer> scorer = parse_scorer(word());
      if (!scorer) fail(scorer.error());
      options_.scorer = scorer ? *scorer : Scorer::none;
    } else if (take("TIMEOUT")) {
      set_timeout(integer(0));
    } else {
      return take("WITHCOUNT") || take("WITHOUTCOUNT");  // the count is always exact
    }
    return true;
  }

  void set_timeout(int64_t timeout_ms) {
    constexpr int64_t kDayMs = 86'400'000;
    options_.timeout_ms = timeout_ms == 0 ? kDayMs : std::min(timeout_ms, kDayMs);
  }

  bool search_option() {
    RequestClause& arrange = options_.clauses[0];
    if (take("NOCONTENT")) {
      options_.no_content = true;
    } else if (take("WITHSCORES")) {
      options_.with_scores = true;
    } else if (take("WITHSORTKEYS")) {
      options_.with_sort_keys = true;
    } else if (take("RETURN")) {
      paths(options_.returned ? *options_.returned : options_.returned.emplace());
    } else if (take("LIMIT")) {
      const RowWindow page = arrange.window.emplace(limit());
      if (page.end - page.first > page_max_)
        fail(request_errors::kLimitTooLarge, std::to_string(page_max_));
      if (page.first > page_max_) fail(request_errors::kOffsetTooLarge, std::to_string(page_max_));
    } else if (take("SORTBY")) {
      if (!arrange.sort_keys.empty()) fail(request_errors::kSecondSort);
      const std::string_view name = property_name(word());
      arrange.sort_keys.push_back({.name = name, .is_descending = !take("ASC") && take("DESC")});
    } else if (take("FILTER")) {
      NumericFilter& filter = options_.query.filters.emplace_back();
      filter.field = word();
      filter.min = word();
      filter.max = word();
    } else if (take("GEOFILTER")) {
      GeoFilter& filter = options_.query.geo_filters.emplace_back();
      filter.field = word();
      filter.longitude = real();
      filter.latitude = real();
      filter.radius = real();
      filter.unit = word();
    } else {
      return false;
    }
    return true;
  }

  bool aggregate_option() {
    if (take("LOAD")) {
      RequestClause& load = add(take("*") ? Kind::load_all : Kind::load);
      if (load.kind == Kind::load) paths(load.paths);
    } else if (take("APPLY")) {
      const std::string_view expression = word();
      add(Kind::apply).paths.push_back({.path = expression, .alias = alias()});
    } else if (take("FILTER")) {
      add(Kind::filter).paths.push_back({.path = word()});
    } else if (take("GROUPBY")) {
      group(add(Kind::group));
    } else if (take("SORTBY")) {
      RequestClause& arrange = current_arrange();
      sort(arrange.sort_keys.empty() ? arrange : add(Kind::arrange));
    } else if (take("LIMIT")) {
      current_arrange().window = limit();
    } else if (take("ADDSCORES")) {
      options_.with_scores = true;
    } else if (take("WITHCURSOR")) {
      options_.cursor.emplace();
    } else if (options_.cursor && take("COUNT")) {
      options_.cursor->count = static_cast<size_t>(integer(1));
    } else if (options_.cursor && take("MAXIDLE")) {
      options_.cursor->idle_ms = std::min(integer(1), kCursorIdleMsMax);
    } else {
      return false;
    }
    return true;
  }

  // A SORTBY and a LIMIT without a GROUPBY between them are one step, at the place of the first.
  RequestClause& current_arrange() {
    for (auto at = options_.clauses.rbegin(); at != options_.clauses.rend(); ++at) {
      if (at->kind == Kind::group) break;
      if (at->kind == Kind::arrange) return *at;
    }
    return add(Kind::arrange);
  }

  void sort(RequestClause& clause) {
    for (const std::string_view one : list()) {
      const std::optional<bool> is_descending = parse_descending(one);
      if (one.starts_with('@')) {
        clause.sort_keys.push_back({.name = property_name(one)});
      } else if (is_descending && !clause.sort_keys.empty()) {
        clause.sort_keys.back().is_descending = *is_descending;
      } else {
        fail(request_errors::kSortDirection, one);
      }
    }
    const size_t kept = take("MAX") ? count() : 0;
    if (kept > 0) clause.window = RowWindow{.end = kept};
  }

  void group(RequestClause& clause) {
    for (const std::string_view key : list()) {
      if (!key.starts_with('@')) fail(request_errors::kGroupProperty, key);
      clause.paths.push_back({.path = property_name(key)});
    }
    while (take("REDUCE")) {
      NamedReducer& reducer = clause.reducers.emplace_back();
      reducer.function = word();
      reducer.arguments = list();
      reducer.alias = alias();
    }
  }

  RowWindow limit() {
    const size_t first = count();
    const size_t size = count();
    return size == 0 ? RowWindow{.end = 0} : RowWindow{.first = first, .end = first + size};
  }

  void paths(std::vector<NamedPath>& named) {
    const WordSpan words = list();
    for (size_t at = 0; at < words.size();) {
      named.push_back({.path = words[at++]});
      if (at == words.size() || !equals_ignoring_case(words[at], "AS")) continue;
      if (++at == words.size()) return fail(request_errors::kMissingAlias, option_);
      named.back().alias = words[at++];
    }
  }

  void params() {
    const WordSpan words = list();
    if (words.empty() || words.size() % 2 != 0) return fail(request_errors::kParameterPairs);
    for (size_t at = 0; at < words.size(); at += 2) {
      if (!options_.query.params.emplace(words[at], words[at + 1]).second) {
        return fail(request_errors::kDuplicateParameter, words[at]);
      }
    }
  }

  RequestClause& add(Kind kind) {
    return options_.clauses.emplace_back(RequestClause{.kind = kind});
  }

  bool take(std::string_view option) {
    if (rest_.empty() || !equals_ignoring_case(rest_[0], option)) return false;
    option_ = option;
    rest_ = rest_.subspan(1);
    return true;
  }

  WordSpan next(size_t size) {
    if (size <= rest_.size()) return std::exchange(rest_, rest_.subspan(size)).first(size);
    fail(request_errors::kMissingArgument, option_);
    return {};
  }

  std::string_view word() {
    const WordSpan one = next(1);
    return one.empty() ? "" : one[0];
  }

  int64_t integer(int64_t least) {
    const std::optional<int64_t> number = parse_int64(word());
    if (number && *number >= least) return *number;
    fail(request_errors::kBadArgument, option_);
    return least;
  }

  double real() {
    const std::optional<double> number = parse_double(word());
    if (!number) fail(request_errors::kBadArgument, option_);
    return number.value_or(0);
  }

  size_t count() { return static_cast<size_t>(integer(0)); }

  WordSpan list() { return next(count()); }

  std::optional<std::string_view> alias() {
    return take("AS") ? std::optional(word()) : std::nullopt;
  }

  void fail(std::string_view text, std::string_view quoted = {}) {
    fail(request_errors::make(text, quoted));
  }

  void fail(const Error& error) {
    if (!error_) error_ = error;
    rest_ = {};
  }

  WordSpan rest_;
  size_t page_max_;
  std::string_view option_;
  RequestOptions options_;
  std::optional<Error> error_;
};

}  // namespace

Result<RequestOptions> parse_request_options(RequestKind kind,
                                             std::span<const std::string_view> words,
                                             const QuerySettings& settings) {
  return RequestOptionParser(words, settings).parse(kind);
}

std::optional<bool> parse_descending(std::string_view word) {
  if (equals_ignoring_case(word, "DESC")) return true;
  return equals_ignoring_case(word, "ASC") ? std::optional(false) : std::nullopt;
}

}  // namespace quoris::search
