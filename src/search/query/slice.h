// Slice: what one call of a matcher works on.
#pragma once

#include "base/ids.h"
#include "search/index/index.h"
#include "search/query/scope.h"
#include "search/work.h"

namespace quoris::search::matching {

[[nodiscard]] inline bool is_in_slots(const Scope& scope, const Document& document) {
  return scope.slots.empty() || scope.slots[raw(document.slot())];
}

// Ignores expiry.
[[nodiscard]] inline bool is_in_scope(const Scope& scope, const Document& document) {
  return is_in_slots(scope, document) && !scope.excluded_keys.contains(document.key());
}

// Returns null unless the document is visible.
[[nodiscard]] inline const Document* find_visible(const Index& index, const Scope& scope,
                                                  DocId doc) {
  const Document* document = index.documents().find(doc);
  if (document == nullptr || !is_in_scope(scope, *document)) return nullptr;
  return document->due().key_ms > scope.now_ms ? document : nullptr;
}

struct Slice {
  const Index& index;
  const Scope& scope;
  Work& work;

  [[nodiscard]] const DocumentTable& documents() const { return index.documents(); }

  [[nodiscard]] const Document* visible(DocId doc) const {
    constexpr size_t kSteps = 3;
    work.spend(kSteps);
    return find_visible(index, scope, doc);
  }

  [[nodiscard]] bool sees_everything() const {
    return scope.slots.empty() && scope.excluded_keys.empty() &&
           documents().due_keys().earliest_ms() > scope.now_ms;
  }
};

}  // namespace quoris::search::matching
