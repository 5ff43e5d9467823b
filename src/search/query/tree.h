// QueryTree: a parsed query, with its fields resolved, its parameters filled in and its words
// folded and stemmed. It depends on the schema, but not on the documents.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "command/geo/geohash.h"
#include "search/index/range_cursor.h"
#include "search/index/term_dictionary.h"
#include "search/query/term_pattern.h"
#include "search/vector/nearest.h"

namespace quoris::search {
namespace matching {

// A position in QueryTree::nodes.
using NodeIndex = size_t;

// One flag for each field of the schema. An empty mask allows all fields.
using FieldMask = std::vector<bool>;

enum class NodeKind : uint8_t {
  everything,
  terms,         // any of `terms`; without terms, the node matches nothing
  pattern,       // any term that fits `pattern`; terms[0] has the space and the pattern's text
  range,         // `field` has a number in `range`
  circle,        // `field` has a place in `circle`
  vector_range,  // QueryTree::vectors[vector]
  keys,          // QueryTree::keys
  all_of,
  any_of,
  negation,
  optional,  // matches everything, and adds its child's score
};

struct Term {
  TermSpace space = TermSpace::words;
  std::string text{};
};

struct Node {
  NodeKind kind = NodeKind::terms;
  std::vector<NodeIndex> children{};
  std::vector<Term> terms{};
  PatternShape pattern{};
  FieldMask fields{};
  size_t field = 0;
  NumberRange range{};
  command::geo::Shape circle{};
  size_t vector = 0;

  // all_of: how many other words may lie between the children's, or negative for any number.
  int64_t slop = -1;
  bool in_order = false;
  // Only in a phrase does a repeated word need a second occurrence.
  bool is_phrase = false;

  // In a finished tree it includes the weights of the node's ancestors.
  double weight = 1;
  bool has_score = false;
  bool has_positions = false;
  // An ancestor compares this node's positions.
  bool is_compared = false;
  uint16_t height = 0;  // 0 for a leaf

  [[nodiscard]] bool compares_positions() const {
    return kind == NodeKind::all_of && has_positions && (slop >= 0 || in_order);
  }
};

// A KNN or VECTOR_RANGE.
struct VectorClause {
  std::optional<size_t> field{};  // nothing if the schema has no such vector field
  NearestQuery query{};
  std::string distance_name{};  // empty if rows don't show the distance
};

}  // namespace matching

struct QueryTree {
  // Children come before their parent, and the root is last.
  std::vector<matching::Node> nodes{};
  std::vector<matching::VectorClause> vectors{};
  // Positions in `vectors`: the KNN, whose filter is the root, and those of Query::distances.
  std::optional<size_t> nearest{};
  std::vector<size_t> distances{};
  std::vector<std::string> keys{};
  double weight_max = 0;  // of a scored leaf
  size_t memory = 0;

  [[nodiscard]] matching::NodeIndex root() const { return nodes.size() - 1; }
};

}  // namespace quoris::search
