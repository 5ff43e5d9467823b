#include "search/query/probe.h"

#include <algorithm>

namespace quoris::search::matching {
namespace {

constexpr size_t kProbedNodesMax = 32;
// Fewer matches are listed in about the time of a walk.
constexpr size_t kProbedMatchesMin = 8192;
constexpr size_t kSamples = 64;
constexpr size_t kPassedSamplesMin = 4;
constexpr double kGoldenSection = 0.6180339887498949;

bool can_probe(const Node& node) {
  return node.kind != NodeKind::pattern && node.kind != NodeKind::vector_range &&
         node.kind != NodeKind::keys && !node.compares_positions();
}

}  // namespace

std::optional<size_t> estimate_for_probing(const Slice& slice, Sources& sources) {
  const QueryTree& tree = sources.tree();
  const DocumentTable& documents = slice.documents();
  if (tree.nodes.back().kind == NodeKind::everything) return documents.size();
  const size_t bound = std::min(sources[tree.root()].estimate, documents.size());
  if (bound < kProbedMatchesMin || tree.nodes.size() > kProbedNodesMax ||
      !std::ranges::all_of(tree.nodes, can_probe)) {
    return std::nullopt;
  }
  const DocId first = documents.next(1);
  const auto span = static_cast<double>(documents.last_id() - first);
  size_t passed = 0;
  double fraction = 0;  // unlike a fixed stride, it doesn't follow a period in the data
  for (size_t i = 0; i < kSamples; ++i) {
    fraction += fraction + kGoldenSection < 1 ? kGoldenSection : kGoldenSection - 1;
    const DocId doc = documents.next(first + static_cast<DocId>(fraction * span));
    if (doc != kEndOfDocs && probe(sources, tree.root(), doc, slice.work)) ++passed;
  }
  if (passed < kPassedSamplesMin) return std::nullopt;
  return std::min(bound, documents.size() * passed / kSamples);
}

bool probe(Sources& sources, NodeIndex index, DocId doc, Work& work) {
  const Node& node = sources.tree().nodes[index];
  Source& source = sources[index];
  const auto passes = [&](NodeIndex child) { return probe(sources, child, doc, work); };
  switch (node.kind) {
    case NodeKind::terms:
      return std::ranges::any_of(source.terms, [&](TermSource& term) {
        return term.cursor.seek(doc, work) == doc && occurs_in(term.cursor, node.fields, work);
      });
    case NodeKind::range:
    case NodeKind::circle:
      return source.range->contains(doc, work);
    case NodeKind::all_of:
      return std::ranges::all_of(source.children, passes);
    case NodeKind::any_of:
      return std::ranges::any_of(source.children, passes);
    case NodeKind::negation:
      return !passes(source.children[0]);
    default:
      QUORIS_ASSERT(can_probe(node));
      return true;
  }
}

}  // namespace quoris::search::matching
