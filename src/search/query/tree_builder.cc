#include "search/query/tree_builder.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <utility>

#include "base/text.h"
#include "command/geo/geo_commands.h"
#include "search/limits.h"
#include "search/query/errors.h"

namespace quoris::search::matching {
namespace {

// As in RediSearch, a shorter prefix, suffix or infix matches nothing.
constexpr size_t kAffixBytesMin = 2;
constexpr size_t kPatternBytesMax = 1024;
// Each can hold a distance for every document.
constexpr size_t kVectorClausesMax = 256;
// It keeps products of weights, and scores, finite.
constexpr double kWeightMax = 1e100;

// Some functions recurse over the tree. One level of nesting makes at most three nodes.
constexpr size_t kTreeHeightMax = 4 * kDepthMax;

std::optional<PatternShape> affix_shape(bool has_star_before, bool has_star_after) {
  if (!has_star_before && !has_star_after) return std::nullopt;
  if (!has_star_before) return PatternShape{.kind = PatternKind::prefix};
  return PatternShape{.kind = has_star_after ? PatternKind::infix : PatternKind::suffix};
}

std::optional<PatternShape> pattern_shape(const Token& token) {
  if (token.kind == TokenKind::wildcard) return PatternShape{.kind = PatternKind::wildcard};
  return affix_shape(token.has_star_before, token.has_star_after);
}

bool is_affix(std::optional<PatternShape> shape) {
  return shape && shape->kind != PatternKind::wildcard && shape->kind != PatternKind::fuzzy;
}

// Returns true if a parent of this kind means the same with the node's children as its own.
bool merges_into(NodeKind parent, const Node& node) {
  return node.kind == parent && node.weight == 1 &&
         (parent == NodeKind::any_of || (parent == NodeKind::all_of && !node.has_positions));
}

Node scored_leaf(Term term, const FieldMask& fields) {
  Node node{.fields = fields, .has_score = true, .has_positions = term.space == TermSpace::words};
  node.terms.push_back(std::move(term));
  return node;
}

}  // namespace

TreeBuilder::TreeBuilder(Reader& reader, const QueryOptions& options, const Schema& schema)
    : reader_(reader),
      options_(options),
      schema_(schema),
      stemmer_(options.language.value_or(schema.language)) {}

std::optional<size_t> TreeBuilder::find_field(std::string_view name, FieldType type) const {
  const auto field = schema_.find_field(name);
  if (!field || schema_.fields[*field].type != type || schema_.fields[*field].no_index) return {};
  return field;
}

FieldMask TreeBuilder::narrow(const FieldMask& outer, const std::vector<std::string>& names) {
  FieldMask fields(schema_.fields.size());
  named_fields_ += names.size();
  if (named_fields_ > kQueryNodesMax) {
    reader_.fail_limit(kQueryNodesMax, "field names");
    return fields;
  }
  for (const std::string& name : names) {
    const auto field = find_field(name, FieldType::text);
    if (field && (outer.empty() || outer[*field])) fields[*field] = true;
  }
  return fields;
}

NodeIndex TreeBuilder::everything() { return add({.kind = NodeKind::everything}); }

template <class Build>
Operand TreeBuilder::either_spelling(const TermText& value, const Build& build) {
  const Operand literal = build(value.literal);
  if (value.unescaped == value.literal) return literal;
  return combine(NodeKind::any_of, {literal, build(value.unescaped)});
}

Operand TreeBuilder::text(const Token& token, const FieldMask& fields) {
  const auto shape = pattern_shape(token);
  if (!shape && token.kind == TokenKind::quoted) return phrase(token, fields);
  return either_spelling(reader_.text_of(token),
                         [&](std::string_view value) { return pieces(value, shape, fields); });
}

Operand TreeBuilder::fuzzy(const Token& token, uint8_t edits, const FieldMask& fields) {
  const PatternShape shape{.kind = PatternKind::fuzzy, .edits = edits};
  return either_spelling(reader_.text_of(token),
                         [&](std::string_view value) { return pieces(value, shape, fields); });
}

Operand TreeBuilder::tag(std::optional<size_t> field, const Token& token, const TermText& value) {
  if (!field) return add({});
  const Field& definition = schema_.fields[*field];
  const auto shape = pattern_shape(token);
  if (!shape && value.literal.empty() && !definition.index_empty) {
    reader_.fail(errors::kNeedsIndexEmpty);
  }
  return either_spelling(value, [&](const std::string& spelling) {
    Term term{.space = tag_space(*field),
              .text = definition.case_sensitive ? spelling : fold_case(spelling)};
    if (is_affix(shape) && term.text.size() < kAffixBytesMin) return add({});
    return shape ? pattern(*shape, std::move(term), {}) : add(scored_leaf(std::move(term), {}));
  });
}

NodeIndex TreeBuilder::range(std::string_view name, Bound min, Bound max) {
  const auto field = find_field(name, FieldType::numeric);
  if (!field || min.value > max.value) return add({});
  return add({.kind = NodeKind::range,
              .field = *field,
              .range = {min.value, max.value, min.is_excluded, max.is_excluded}});
}

NodeIndex TreeBuilder::circle(std::string_view name, command::geo::Place centre, double radius,
                              std::string_view unit) {
  namespace geo = command::geo;
  const auto metres = command::metres_of_unit(unit);
  if (!metres) reader_.fail(errors::kGeoUnit);
  if (std::abs(centre.longitude) > geo::kLongitudeMax ||
      std::abs(centre.latitude) > geo::kLatitudeMax) {
    reader_.fail(errors::kGeoPlace);
  }
  if (radius <= 0) reader_.fail(errors::kGeoRadius);
  const auto field = find_field(name, FieldType::geo);
  if (!field || !metres) return add({});
  constexpr double kAroundTheEarth = 40'000'000;
  return add({.kind = NodeKind::circle,
              .field = *field,
              .circle = {.centre = centre, .radius = std::min(radius * *metres, kAroundTheEarth)}});
}

NodeIndex TreeBuilder::missing(std::string_view name) {
  const auto field = schema_.find_field(name);
  if (!field) return add({});
  if (!schema_.fields[*field].index_missing) reader_.fail(errors::needs_index_missing(name));
  return add({.terms = {Term{.space = missing_space(*field)}}});
}

Operand TreeBuilder::combine(NodeKind kind, const std::vector<Operand>& operands) {
  const bool is_unary = kind == NodeKind::negation || kind == NodeKind::optional;
  Node node{.kind = kind, .slop = options_.slop, .in_order = options_.in_order};
  for (const Operand& operand : operands) {
    if (!operand) continue;
    node.children.push_back(*operand);
    if (tree_.nodes[*operand].has_score) node.has_score = kind != NodeKind::negation;
    if (tree_.nodes[*operand].has_positions) node.has_positions = !is_unary;
  }
  if (node.children.empty()) return std::nullopt;
  if (node.children.size() == 1 && !is_unary) return node.children[0];
  Node& first = tree_.nodes[node.children[0]];
  const bool merges = merges_into(kind, first) && !reader_.error();
  if (merges) --first.height;
  for (const NodeIndex child : node.children) {
    node.height = std::max(node.height, tree_.nodes[child].height);
  }
  if (++node.height > kTreeHeightMax) reader_.fail_limit(kDepthMax, "levels of nesting");
  if (merges) {
    first.children.insert(first.children.end(), node.children.begin() + 1, node.children.end());
    node.children = std::exchange(first, Node()).children;
  }
  return add(std::move(node));
}

void TreeBuilder::set_attribute(Operand operand, std::string_view name, std::string_view value) {
  Node dropped;
  Node& node = operand ? tree_.nodes[*operand] : dropped;
  if (equals_ignoring_case(name, "weight")) {
    node.weight = std::min(number(name, value), kWeightMax);
  } else if (equals_ignoring_case(name, "slop")) {
    node.slop = parse_int64(value).value_or(INT64_MIN);
    if (node.slop < -1) reader_.fail(errors::invalid_value(value, name));
  } else if (equals_ignoring_case(name, "inorder")) {
    node.in_order = equals_ignoring_case(value, "true") || value == "1";
    if (!node.in_order && !equals_ignoring_case(value, "false") && value != "0") {
      reader_.fail(errors::invalid_value(value, name));
    }
  } else if (node.kind == NodeKind::vector_range) {
    set_vector_option(tree_.vectors[node.vector], name, value);
  } else {
    reader_.fail(errors::unsupported_attribute(name), Errc::unsupported);
  }
}

NodeIndex TreeBuilder::vector_range(std::string_view name, std::string_view blob, double radius) {
  if (radius < 0) reader_.fail(errors::kNegativeRadius);
  add_vector(name, blob).query.radius = radius;
  return add({.kind = NodeKind::vector_range, .vector = tree_.vectors.size() - 1});
}

void TreeBuilder::set_nearest(std::string_view name, std::string_view blob, uint64_t k) {
  if (k > kResultsMax) reader_.fail_limit(kResultsMax, "nearest neighbors");
  tree_.nearest = tree_.vectors.size();
  VectorClause& clause = add_vector(name, blob);
  clause.query.k = k;
  clause.distance_name.append("__").append(name).append("_score");
}

void TreeBuilder::set_nearest_option(std::string_view name, std::string_view value) {
  set_vector_option(tree_.vectors[*tree_.nearest], name, value);
}

Result<Query> TreeBuilder::finish(Operand root) {
  const bool is_star = root && tree_.nodes[*root].kind == NodeKind::everything && !tree_.nearest;
  add_filters(root ? *root : add({}));
  Query query{.distances = list_distances(), .is_star = is_star};
  if (reader_.error()) return *reader_.error();
  inherit();
  if (tree_.nearest) query.nearest = tree_.vectors[*tree_.nearest].query.k;
  query.needs_statistics = tree_.weight_max > 0;
  tree_.memory += tree_.nodes.capacity() * sizeof(Node) + reader_.bytes();
  query.tree = std::make_shared<const QueryTree>(std::move(tree_));
  return query;
}

NodeIndex TreeBuilder::add(Node node) {
  if (tree_.nodes.size() == kQueryNodesMax) {
    reader_.fail_limit(kQueryNodesMax, "terms and operators");
  } else {
    tree_.memory += node.terms.capacity() * sizeof(Term) + node.fields.size() / 8;
    tree_.nodes.push_back(std::move(node));
  }
  return tree_.root();
}

// A word with blanks or punctuation outside ASCII is the phrase of its pieces. Its stars and its
// inflection stay at its ends.
Operand TreeBuilder::pieces(std::string_view value, std::optional<PatternShape> shape,
                            const FieldMask& fields) {
  const bool stems = !shape && !options_.verbatim && has_stemmed_field(fields);
  const bool is_empty = value.empty();
  std::string_view piece = take_word_piece(value);
  std::string_view next = take_word_piece(value);
  if (next.empty()) {
    if (!shape) return piece.empty() && !is_empty ? Operand() : word(piece, stems, fields);
    if (is_affix(shape) && piece.size() < kAffixBytesMin) return add({});
    return pattern(*shape, {.text = fold_word(piece)}, fields);
  }
  std::vector<Operand> words;
  for (; !piece.empty() && !reader_.error(); piece = std::exchange(next, take_word_piece(value))) {
    reader_.count_token();
    std::optional<PatternShape> own = shape;
    if (is_affix(shape)) {
      own = affix_shape(words.empty() && shape->kind != PatternKind::prefix,
                        next.empty() && shape->kind != PatternKind::suffix);
    } else if (is_dropped(fold_word(piece))) {
      continue;
    }
    words.push_back(own ? pattern(*own, {.text = fold_word(piece)}, fields)
                        : word(piece, stems && next.empty(), fields));
  }
  return in_sequence(words);
}

bool TreeBuilder::is_dropped(std::string_view folded) const {
  return !options_.keeps_stop_words && !folded.empty() && is_stop_word(schema_, folded);
}

// As in RediSearch, one of the named fields suffices, and a query that names none passes.
void TreeBuilder::require_index_empty(const FieldMask& fields) {
  bool has_field = false;
  for (size_t i = 0; i < fields.size(); ++i) {
    if (fields[i] && schema_.fields[i].index_empty) return;
    has_field = has_field || fields[i];
  }
  if (has_field) reader_.fail(errors::kNeedsIndexEmpty);
}

// A word matches itself, the other words with its stem, and that stem as a word.
Operand TreeBuilder::word(std::string_view spelling, bool stems, const FieldMask& fields) {
  std::string folded = fold_word(spelling);
  if (is_dropped(folded)) return std::nullopt;
  if (folded.empty()) require_index_empty(fields);
  Node node = scored_leaf({.text = std::move(folded)}, fields);
  if (auto dotless = dotless_term(schema_, spelling))
    node.terms.push_back({.text = std::move(*dotless)});
  if (stems) {
    std::string stem(stemmer_.stem(node.terms[0].text));
    node.terms.reserve(3);
    if (stem != node.terms[0].text) node.terms.push_back({.text = stem});
    node.terms.push_back({.space = TermSpace::stems, .text = std::move(stem)});
  }
  return add(std::move(node));
}

Operand TreeBuilder::phrase(const Token& token, const FieldMask& fields) {
  if (token.text.empty()) {
    if (options_.dialect == 1) reader_.fail_at(token);
    return word("", false, fields);
  }
  // A stop word may also be a piece of a longer word, such as "it" before a curly apostrophe.
  std::string_view rest = token.text;
  const bool refuses_stop_word = options_.dialect == 1 && take_word_piece(rest) == token.text;
  std::vector<Operand> words;
  std::string each;
  for (Tokenizer tokenizer(token.text); !reader_.error() && tokenizer.next(each);) {
    reader_.count_token();
    if (const Operand kept = word(tokenizer.spelling(), false, fields)) {
      words.push_back(kept);
    } else if (refuses_stop_word && words.empty()) {
      // redis-om expects this error, and explains it to its user.
      reader_.fail(errors::syntax(token.begin + 1, each));
    }
  }
  return words.empty() ? add({}) : in_sequence(words);
}

Operand TreeBuilder::in_sequence(const std::vector<Operand>& words) {
  const Operand all = combine(NodeKind::all_of, words);
  if (!all) return all;
  tree_.nodes[*all].slop = 0;
  tree_.nodes[*all].in_order = true;
  tree_.nodes[*all].is_phrase = true;
  return all;
}

NodeIndex TreeBuilder::pattern(PatternShape shape, Term term, const FieldMask& fields) {
  if (!is_affix(shape) && term.text.size() > kPatternBytesMax) {
    reader_.fail_limit(kPatternBytesMax, "bytes in a wildcard or fuzzy word");
  }
  Node node = scored_leaf(std::move(term), fields);
  node.kind = NodeKind::pattern;
  node.pattern = shape;
  return add(std::move(node));
}

bool TreeBuilder::has_stemmed_field(const FieldMask& fields) const {
  for (size_t i = 0; i < fields.size(); ++i) {
    if (fields[i] && !schema_.fields[i].no_stem) return true;
  }
  return fields.empty();
}

VectorClause& TreeBuilder::add_vector(std::string_view name, std::string_view blob) {
  if (tree_.vectors.size() == kVectorClausesMax) reader_.fail_limit(kVectorClausesMax, "vectors");
  VectorClause& clause = tree_.vectors.emplace_back();
  clause.field = find_field(name, FieldType::vector);
  if (!clause.field) return clause;
  if (auto vector = make_query_vector(schema_.fields[*clause.field].vector, blob)) {
    clause.query.vector = std::move(*vector);
  } else {
    reader_.fail(vector.error().message);
  }
  return clause;
}

void TreeBuilder::set_vector_option(VectorClause& clause, std::string_view name,
                                    std::string_view value) {
  const auto is = [&](std::string_view option) { return equals_ignoring_case(name, option); };
  const bool is_range = clause.query.radius.has_value();
  const bool is_flat =
      clause.field && schema_.fields[*clause.field].vector.algorithm == VectorAlgorithm::flat;
  if (is("AS") || is("YIELD_DISTANCE_AS")) {
    if (value.empty()) reader_.fail(errors::invalid_value(value, name));
    clause.distance_name = unescape(value);
  } else if (is("EF_RUNTIME") && !is_flat && !is_range) {
    clause.query.ef = parse_uint64(value).value_or(0);
    if (clause.query.ef == 0) reader_.fail(errors::invalid_value(value, name));
  } else if (is("EPSILON") && !is_flat && is_range) {
    clause.query.epsilon = number(name, value);
  } else if (!is("HYBRID_POLICY") && !is("BATCH_SIZE")) {
    reader_.fail(errors::invalid_vector_option(name));
  }
}

// Parses a finite number that is not negative.
double TreeBuilder::number(std::string_view name, std::string_view value) {
  const double parsed = parse_double(value).value_or(-1);
  if (parsed < 0 || std::isinf(parsed)) reader_.fail(errors::invalid_value(value, name));
  return parsed;
}

void TreeBuilder::add_filters(NodeIndex root) {
  if (options_.filters.empty() && options_.geo_filters.empty() && !options_.in_keys) return;
  std::vector<Operand> operands{root};
  for (const NumericFilter& filter : options_.filters) {
    const auto min = parse_bound(filter.min);
    const auto max = parse_bound(filter.max);
    if (!min || !max) reader_.fail(errors::invalid_value(min ? filter.max : filter.min, "FILTER"));
    if (reader_.error()) return;
    operands.emplace_back(range(filter.field, *min, *max));
  }
  for (const GeoFilter& filter : options_.geo_filters) {
    operands.emplace_back(circle(filter.field,
                                 {.longitude = filter.longitude, .latitude = filter.latitude},
                                 filter.radius, filter.unit));
  }
  if (options_.in_keys) {
    if (options_.in_keys->size() > kQueryNodesMax)
      return reader_.fail_limit(kQueryNodesMax, "keys");
    tree_.keys = *options_.in_keys;
    std::ranges::sort(tree_.keys);
    for (const std::string& key : tree_.keys) tree_.memory += sizeof(std::string) + key.size();
    operands.emplace_back(add({.kind = NodeKind::keys}));
  }
  tree_.nodes[*combine(NodeKind::all_of, operands)].has_positions = false;
}

// Passes weights, and the need for scores and positions, from the root to the leaves.
void TreeBuilder::inherit() {
  for (size_t i = tree_.nodes.size(); i-- > 0;) {
    const Node& node = tree_.nodes[i];
    if (node.has_score && node.children.empty()) {
      tree_.weight_max = std::max(tree_.weight_max, node.weight);
    }
    for (const NodeIndex index : node.children) {
      Node& child = tree_.nodes[index];
      child.weight = std::min(child.weight * node.weight, kWeightMax);
      child.has_score = child.has_score && node.has_score;
      child.is_compared = child.has_positions && (node.is_compared || node.compares_positions());
    }
  }
}

std::vector<std::string> TreeBuilder::list_distances() {
  if (tree_.nearest) tree_.distances.push_back(*tree_.nearest);
  for (size_t i = 0; i < tree_.vectors.size(); ++i) {
    if (i != tree_.nearest && !tree_.vectors[i].distance_name.empty()) tree_.distances.push_back(i);
  }
  std::vector<std::string> names;
  for (const size_t clause : tree_.distances) {
    const std::string& name = tree_.vectors[clause].distance_name;
    if (schema_.find_field(name)) reader_.fail(errors::name_in_schema(name));
    if (std::ranges::find(names, name) != names.end()) reader_.fail(errors::name_repeated(name));
    names.push_back(name);
  }
  return names;
}

}  // namespace quoris::search::matching
