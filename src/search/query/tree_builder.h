// TreeBuilder: gives the parts of a query their meaning under a schema.
//
// A field that is unknown, of another type or not indexed matches nothing. Errors go to the reader.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/query/parser.h"
#include "search/query/reader.h"
#include "search/query/tree.h"
#include "search/text/analyzer.h"

namespace quoris::search::matching {

// A stop word has no node, and drops out of the operators around it.
using Operand = std::optional<NodeIndex>;

class TreeBuilder {
 public:
  TreeBuilder(Reader& reader, const QueryOptions& options, const Schema& schema);

  [[nodiscard]] std::optional<size_t> find_field(std::string_view name, FieldType type) const;
  // Returns the named TEXT fields that `outer` also allows.
  [[nodiscard]] FieldMask narrow(const FieldMask& outer, const std::vector<std::string>& names);

  [[nodiscard]] NodeIndex everything();
  // The token is a word, a parameter, a phrase or a pattern.
  [[nodiscard]] Operand text(const Token& token, const FieldMask& fields);
  [[nodiscard]] Operand fuzzy(const Token& token, uint8_t edits, const FieldMask& fields);
  // The token says whether the value is a pattern.
  [[nodiscard]] Operand tag(std::optional<size_t> field, const Token& token, const TermText& value);
  [[nodiscard]] NodeIndex range(std::string_view name, Bound min, Bound max);
  [[nodiscard]] NodeIndex circle(std::string_view name, command::geo::Place centre, double radius,
                                 std::string_view unit);
  [[nodiscard]] NodeIndex missing(std::string_view name);
  [[nodiscard]] Operand combine(NodeKind kind, const std::vector<Operand>& operands);
  void set_attribute(Operand operand, std::string_view name, std::string_view value);

  [[nodiscard]] NodeIndex vector_range(std::string_view name, std::string_view blob, double radius);
  void set_nearest(std::string_view name, std::string_view blob, uint64_t k);
  void set_nearest_option(std::string_view name, std::string_view value);

  // Applies FILTER, GEOFILTER and INKEYS. REQUIRES: the root is the last node that was made.
  [[nodiscard]] Result<Query> finish(Operand root);

 private:
  NodeIndex add(Node node);
  template <class Build>
  [[nodiscard]] Operand either_spelling(const TermText& value, const Build& build);
  [[nodiscard]] Operand pieces(std::string_view value, std::optional<PatternShape> shape,
                               const FieldMask& fields);
  [[nodiscard]] Operand word(std::string_view spelling, bool stems, const FieldMask& fields);
  [[nodiscard]] bool is_dropped(std::string_view folded) const;
  void require_index_empty(const FieldMask& fields);
  [[nodiscard]] Operand in_sequence(const std::vector<Operand>& words);
  [[nodiscard]] Operand phrase(const Token& token, const FieldMask& fields);
  [[nodiscard]] NodeIndex pattern(PatternShape shape, Term term, const FieldMask& fields);
  [[nodiscard]] bool has_stemmed_field(const FieldMask& fields) const;
  VectorClause& add_vector(std::string_view name, std::string_view blob);
  void set_vector_option(VectorClause& clause, std::string_view name, std::string_view value);
  [[nodiscard]] double number(std::string_view name, std::string_view value);
  void add_filters(NodeIndex root);
  void inherit();
  [[nodiscard]] std::vector<std::string> list_distances();

  Reader& reader_;
  const QueryOptions& options_;
  const Schema& schema_;
  Stemmer stemmer_;
  QueryTree tree_;
  size_t named_fields_ = 0;
};

}  // namespace quoris::search::matching
