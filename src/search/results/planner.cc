#include "search/results/planner.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/text.h"
#include "search/aggregate/subtotal.h"
#include "search/results/errors.h"

namespace quoris::search {
namespace {

constexpr RowWindow kDefaultPage{.end = 10};
constexpr size_t kRowColumnsMax = 4 * kFieldsMax;

std::optional<Reducer::Kind> find_reducer(std::string_view name) {
  constexpr auto kReducers = std::to_array<std::pair<std::string_view, Reducer::Kind>>({
      {"COUNT", Reducer::Kind::count},
      {"COUNT_DISTINCT", Reducer::Kind::count_distinct},
      {"COUNT_DISTINCTISH", Reducer::Kind::count_distinct},
      {"TOLIST", Reducer::Kind::to_list},
      {"FIRST_VALUE", Reducer::Kind::first_value},
      {"SUM", Reducer::Kind::sum},
      {"MIN", Reducer::Kind::min},
      {"MAX", Reducer::Kind::max},
      {"AVG", Reducer::Kind::avg},
      {"STDDEV", Reducer::Kind::stddev},
      {"QUANTILE", Reducer::Kind::quantile},
      {"RANDOM_SAMPLE", Reducer::Kind::random_sample},
  });
  for (const auto& [known, kind] : kReducers) {
    if (equals_ignoring_case(known, name)) return kind;
  }
  return std::nullopt;
}

std::string reducer_alias(const NamedReducer& reducer) {
  if (reducer.alias) return std::string(*reducer.alias);
  std::string alias = "__generated_alias";
  alias += reducer.function;
  for (size_t i = 0; i < reducer.arguments.size(); ++i) {
    alias.append(i == 0 ? "" : ",").append(property_name(reducer.arguments[i]));
  }
  return to_lower(alias);
}

// Leaves the order and the window to the jobs, so that they copy only what may be shown. Returns
// false if KNN must first cut the hits in another order.
bool arrange_in_jobs(const CellSource* rank, bool is_descending, RowWindow window,
                     RequestPlan& plan) {
  if (rank != nullptr) {
    const bool is_nearest_first =
        rank->kind == CellSource::Kind::distance && rank->position == 0 && !is_descending;
    if (plan.query.nearest && !is_nearest_first) return false;
    plan.rank = *rank;
    plan.is_descending = plan.reverses_ties = is_descending;
  }
  plan.window.end = std::min(plan.window.end, window.end);
  plan.window.first = std::min(plan.window.end, window.first);
  return true;
}

// Does so for a SORTBY on one loaded value, or a LIMIT, that only APPLY steps precede.
void push_down_arrange(RequestPlan& plan) {
  std::vector<bool> is_computed(plan.width);
  auto step = plan.steps.begin();
  for (; step != plan.steps.end(); ++step) {
    const auto* apply = std::get_if<ExpressionStep>(&*step);
    if (apply == nullptr || !apply->column) break;
    is_computed[*apply->column] = true;
  }
  const auto* arrange = step == plan.steps.end() ? nullptr : std::get_if<ArrangeStep>(&*step);
  if (arrange == nullptr || arrange->keys.size() > 1) return;
  const CellSource* rank = nullptr;
  bool is_descending = false;
  for (const SortColumn& key : arrange->keys) {
    if (is_computed[key.column]) return;
    rank = &std::ranges::find(plan.inputs, key.column, &RowInput::column)->source;
    is_descending = key.is_descending;
  }
  if (arrange_in_jobs(rank, is_descending, arrange->window, plan)) plan.steps.erase(step);
}

// Lets the jobs fold their rows for a GROUPBY on all hits that only APPLY and FILTER precede.
void push_down_group(RequestPlan& plan) {
  if (plan.rank || plan.window.first != 0 || plan.window.end != RowWindow().end ||
      std::ranges::any_of(plan.inputs, &CellSource::is_from_matcher, &RowInput::source)) {
    return;
  }
  for (size_t i = 0; i < plan.steps.size(); ++i) {
    if (std::holds_alternative<ExpressionStep>(plan.steps[i])) continue;
    auto* const group = std::get_if<GroupStep>(&plan.steps[i]);
    if (group != nullptr && std::ranges::all_of(group->reducers, has_subtotal)) {
      group->subtotals = plan.width++;
      plan.folded_step = i;
    }
    return;
  }
}

// It keeps the first error. The plan is of no use after one.
class RequestPlanner {
 public:
  RequestPlanner(const Schema& schema, const RequestOptions& options, RequestPlan& plan)
      : schema_(schema), options_(options), plan_(plan) {
    if (options.with_scores) plan.scorer = options.scorer;
    if (!plan.query.nearest) return;
    plan.rank = CellSource{.kind = Kind::distance};
    plan.window.end = *plan.query.nearest;
  }

  Status search() {
    const RequestClause& clause = options_.clauses[0];
    add_input({.kind = Kind::key});
    plan_.shows_score = options_.with_scores;
    if (plan_.shows_score) add_score();
    if (options_.with_sort_keys) {
      const auto source =
          clause.sort_keys.empty() ? std::nullopt : sort_source(clause.sort_keys[0].name);
      plan_.sort_key = add_input(source.value_or(CellSource()));
    }
    plan_.shows_content =
        !options_.no_content && !(options_.returned && options_.returned->empty());
    if (plan_.shows_content) show_content(clause);

    const RowWindow window = clause.window.value_or(kDefaultPage);
    if (!clause.sort_keys.empty()) {
      const NamedSortKey& key = clause.sort_keys[0];
      const std::optional<CellSource> rank = sort_source(key.name);
      if (!rank) return request_errors::make(request_errors::kUnknownProperty, key.name);
      if (!arrange_in_jobs(&*rank, key.is_descending, window, plan_)) {
        const SortColumn by{.column = add_input(*rank), .is_descending = key.is_descending};
        plan_.steps.emplace_back(
            ArrangeStep{.keys = {by}, .window = window, .reverses_ties = by.is_descending});
      }
    } else if (plan_.query.nearest || window.end == 0) {
      arrange_in_jobs(nullptr, false, window, plan_);
    } else {
      const CellSource score{.kind = Kind::score};
      arrange_in_jobs(&score, true, window, plan_);
      plan_.reverses_ties = false;
      plan_.scorer = options_.scorer;
    }
    return error_ ? Status(*error_) : ok();
  }

  Status aggregate() {
    for (const std::string& name : plan_.query.distances) load(name, name);
    if (options_.with_scores) name_column("__score", add_score());
    expression_names_.params = &options_.query.params;
    expression_names_.column = [this](std::string_view name) -> Result<size_t> {
      const size_t found = resolve(name);
      if (error_) return *error_;
      return found;
    };
    for (const RequestClause& clause : options_.clauses) {
      add_clause(clause);
      if (error_) break;
    }
    if (error_) return *error_;
    push_down_arrange(plan_);
    push_down_group(plan_);
    return ok();
  }

 private:
  using Kind = CellSource::Kind;

  // Distances come first, and then the sort key, because some clients read them by position.
  void show_content(const RequestClause& clause) {
    const auto show_early = [this](std::string_view name) {
      const auto is_named = [name](const NamedPath& one) { return one.path == name && !one.alias; };
      if (options_.returned && std::ranges::none_of(*options_.returned, is_named)) return;
      if (!options_.returned && is_hash_field(name) && !columns_.contains(name)) {
        name_column(name, add_input(stored_source(name)));
      }
      load(name, name);
    };
    for (const std::string& name : plan_.query.distances) show_early(name);
    for (const NamedSortKey& key : clause.sort_keys) show_early(key.name);
    if (!options_.returned) return load_all();
    for (const NamedPath& one : *options_.returned) load(one.path, one.alias.value_or(one.path));
  }

  void add_clause(const RequestClause& clause) {
    switch (clause.kind) {
      case RequestClause::Kind::load:
      case RequestClause::Kind::load_all:
        if (is_grouped_) return fail(request_errors::kLateLoad);
        if (clause.kind == RequestClause::Kind::load_all) return load_all();
        for (const NamedPath& one : clause.paths) {
          load(property_name(one.path), one.alias.value_or(property_name(one.path)));
        }
        return;
      case RequestClause::Kind::apply:
      case RequestClause::Kind::filter:
        return add_expression(clause);
      case RequestClause::Kind::group:
        return add_group(clause);
      case RequestClause::Kind::arrange:
        return add_arrange(clause);
    }
  }

  void add_expression(const RequestClause& clause) {
    const NamedPath& named = clause.paths[0];
    Result<Expression> expression = parse_expression(named.path, expression_names_);
    if (!expression) {
      error_ = expression.error();
      return;
    }
    ExpressionStep step{.expression = std::move(*expression)};
    if (clause.kind == RequestClause::Kind::apply) {
      const std::string_view name = named.alias.value_or(named.path);
      const auto found = columns_.find(name);
      step.column = found != columns_.end() ? found->second : name_column(name, add_column());
    }
    plan_.steps.emplace_back(std::move(step));
  }

  void add_arrange(const RequestClause& clause) {
    ArrangeStep step{.window = clause.window.value_or(kDefaultPage)};
    for (const NamedSortKey& key : clause.sort_keys) {
      const size_t column = resolve(key.name);
      if (std::ranges::find(step.keys, column, &SortColumn::column) != step.keys.end()) continue;
      step.keys.push_back({.column = column, .is_descending = key.is_descending});
      step.reverses_ties = key.is_descending && !is_grouped_;
    }
    plan_.steps.emplace_back(std::move(step));
  }

  void add_group(const RequestClause& clause) {
    GroupStep step;
    for (const NamedPath& key : clause.paths) step.keys.push_back(resolve(key.path));
    for (const NamedReducer& reducer : clause.reducers) step.reducers.push_back(bind(reducer));
    plan_.steps.emplace_back(std::move(step));
    // No step reads the list of a hash's fields, and no reply will show it now.
    std::erase_if(plan_.inputs,
                  [](const RowInput& input) { return input.source.kind == Kind::whole_hash; });
    plan_.whole_hash.reset();
    plan_.columns.clear();
    columns_.clear();
    width_ = 0;
    is_grouped_ = true;
    for (const NamedPath& key : clause.paths) name_column(key.path, add_column());
    for (const NamedReducer& reducer : clause.reducers)
      name_column(reducer_alias(reducer), add_column());
  }

  Reducer bind(const NamedReducer& named) {
    const std::optional<Reducer::Kind> kind = find_reducer(named.function);
    if (!kind) fail(request_errors::kUnknownReducer, named.function);
    Reducer reducer{.kind = kind.value_or(Reducer::Kind::count)};
    const auto words = named.arguments;
    size_t expected = reducer.kind == Reducer::Kind::count ? 0 : 1;
    if (!words.empty()) reducer.column = resolve(property_name(words[0]));
    if (reducer.kind == Reducer::Kind::first_value && words.size() >= 3 &&
        equals_ignoring_case(words[1], "BY")) {
      const std::optional<bool> is_descending = parse_descending(words.size() > 3 ? words[3] : "");
      reducer.by = SortColumn{.column = resolve(property_name(words[2])),
                              .is_descending = is_descending.value_or(false)};
      expected = is_descending ? 4 : 3;
    }
    if (reducer.kind == Reducer::Kind::quantile || reducer.kind == Reducer::Kind::random_sample) {
      constexpr double kSampleMax = 1000;
      const bool is_quantile = reducer.kind == Reducer::Kind::quantile;
      // A quantile is exact, so its third argument, the resolution, is ignored.
      expected = is_quantile && words.size() == 3 ? 3 : 2;
      reducer.amount = words.size() < 2 ? -1 : parse_double(words[1]).value_or(-1);
      if (reducer.amount < 0 || reducer.amount > (is_quantile ? 1 : kSampleMax) ||
          (!is_quantile && !parse_uint64(words[1]))) {
        fail(request_errors::kReducerArguments, named.function);
      }
    }
    if (words.size() != expected) fail(request_errors::kReducerArguments, named.function);
    return reducer;
  }

  // Finds a property. Before GROUPBY it loads a field of the schema, which the reply then shows.
  size_t resolve(std::string_view name) {
    if (error_) return 0;
    if (const auto found = columns_.find(name); found != columns_.end()) return found->second;
    std::optional<CellSource> source = is_grouped_ ? std::nullopt : sort_source(name);
    // As in RediSearch, LOAD * yields a hash's fields as strings, even the NUMERIC ones.
    if (plan_.whole_hash && (!source || is_hash_field(name))) source = stored_source(name);
    if (source) return name_column(name, add_input(std::move(*source)));
    fail(request_errors::kUnknownProperty, name);
    return 0;
  }

  void load(std::string_view path, std::string_view name) {
    if (!error_ && !columns_.contains(name)) name_column(name, add_input(shown_source(path)));
  }

  void load_all() {
    if (schema_.key_type == KeyType::json) return load("$", "$");
    if (!plan_.whole_hash) plan_.whole_hash = add_input({.kind = Kind::whole_hash});
  }

  // Returns whether the schema has this field, and the hash has it under the same name.
  [[nodiscard]] bool is_hash_field(std::string_view name) const {
    const std::optional<size_t> position = schema_.find_field(name);
    return schema_.key_type == KeyType::hash && position &&
           schema_.fields[*position].identifier == name;
  }

  // Prefers the index's copy of a value. Returns nothing for a name outside the schema.
  [[nodiscard]] std::optional<CellSource> sort_source(std::string_view name) const {
    const std::optional<size_t> position = schema_.find_field(name);
    if (!position) return special_source(name);
    const Field& field = schema_.fields[*position];
    if (field.type == FieldType::numeric && (field.sortable || !field.no_index)) {
      return CellSource{.kind = Kind::number, .position = *position};
    }
    if (field.sortable && field.type != FieldType::vector) {
      return CellSource{.kind = Kind::sort_text, .position = *position};
    }
    return shown_source(name);
  }

  [[nodiscard]] CellSource shown_source(std::string_view name) const {
    const std::optional<size_t> position = schema_.find_field(name);
    if (!position) return special_source(name).value_or(stored_source(name));
    const Field& field = schema_.fields[*position];
    if (schema_.key_type == KeyType::json) return json_source(field.identifier);
    if (field.type != FieldType::numeric) return stored_source(field.identifier);
    if (field.no_index) return {.kind = Kind::hash_number, .identifier = field.identifier};
    return {.kind = Kind::number, .position = *position};
  }

  [[nodiscard]] std::optional<CellSource> special_source(std::string_view name) const {
    for (size_t i = 0; i < plan_.query.distances.size(); ++i) {
      if (plan_.query.distances[i] == name)
        return CellSource{.kind = Kind::distance, .position = i};
    }
    if (name == "__key") return CellSource{.kind = Kind::key};
    return std::nullopt;
  }

  [[nodiscard]] CellSource stored_source(std::string_view identifier) const {
    if (schema_.key_type == KeyType::hash) {
      return {.kind = Kind::hash_text, .identifier = std::string(identifier)};
    }
    return identifier.starts_with('$') ? json_source(identifier) : CellSource();
  }

  static CellSource json_source(std::string_view path) {
    if (path == "$") return {.kind = Kind::whole_json};
    return {.kind = Kind::json_path, .identifier = std::string(path), .path = FieldPath(path)};
  }

  size_t add_input(CellSource source) {
    plan_.inputs.push_back({.source = std::move(source), .column = add_column()});
    return plan_.inputs.back().column;
  }

  size_t add_score() {
    return add_input({.kind = plan_.query.is_star ? Kind::index_score : Kind::score});
  }

  size_t add_column() {
    if (width_ == kRowColumnsMax) fail(request_errors::kTooManyColumns);
    plan_.width = std::max(plan_.width, width_ + 1);
    return width_++;
  }

  size_t name_column(std::string_view name, size_t column) {
    if (error_) return column;
    if (!columns_.emplace(name, column).second) fail(request_errors::kDuplicateProperty, name);
    plan_.columns.push_back({.name = std::string(name), .column = column});
    return column;
  }

  void fail(std::string_view text, std::string_view word = {}) {
    if (!error_) error_ = request_errors::make(text, word);
  }

  const Schema& schema_;
  const RequestOptions& options_;
  RequestPlan& plan_;
  std::map<std::string, size_t, std::less<>> columns_;  // since the last GROUPBY
  size_t width_ = 0;
  bool is_grouped_ = false;
  ExpressionNames expression_names_;
  std::optional<Error> error_;
};

}  // namespace

Status plan_search(const Schema& schema, const RequestOptions& options, RequestPlan& plan) {
  return RequestPlanner(schema, options, plan).search();
}

Status plan_aggregate(const Schema& schema, const RequestOptions& options, RequestPlan& plan) {
  return RequestPlanner(schema, options, plan).aggregate();
}

Status plan_tag_values(const Schema& schema, std::string_view field, RequestPlan& plan) {
  const std::optional<size_t> position = schema.find_field(field);
  if (!position) return request_errors::make(request_errors::kNoField);
  if (schema.fields[*position].type != FieldType::tag)
    return request_errors::make(request_errors::kNoTagField);
  plan.inputs.push_back({.source = {.kind = CellSource::Kind::tags, .position = *position}});
  plan.width = 1;
  plan.steps.emplace_back(GroupStep{.keys = {0}});
  plan.steps.emplace_back(ArrangeStep{.keys = {SortColumn()}});
  return ok();
}

}  // namespace quoris::search
