// DeepPage: gets a page from several parts in two rounds, so that no skipped document is copied.
//
// In the first round each hit's record is a reference: its key, its revision, and its scores and
// distances. The second sends the page's references to all parts, and each returns its rows.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "search/aggregate/pipeline.h"
#include "search/results/partial.h"
#include "search/results/request.h"

namespace quoris::search {

class HitReader;

// Returns true if the skipped documents would cost more than a second round.
[[nodiscard]] bool is_deep_page(const Request& request);

// Appends the cells of a hit's reference.
void read_reference(const RequestPlan& plan, HitReader& reader, RowContext& context,
                    CellRow& cells);

class DeepPage {
 public:
  // `partials` answer JobOptions::only_references.
  DeepPage(const Request& request, std::vector<Partial> partials, MemoryAccount* memory);
  DeepPage(const DeepPage&) = delete;
  DeepPage& operator=(const DeepPage&) = delete;

  // Finds the page in slices. Returns true at the end, or an error if its keys are too large.
  [[nodiscard]] Result<bool> run(Work& work) { return pipeline_.run(work); }

  // For JobOptions::page. It is empty if the page is.
  [[nodiscard]] const std::string& references() const { return references_; }

  // Prepares the second round's answers for the merge. Returns false if a document has changed.
  [[nodiscard]] bool complete(std::vector<Partial>& partials) const;

 private:
  uint64_t total_ = 0;
  uint64_t skipped_;
  std::string references_;
  Pipeline pipeline_;
};

}  // namespace quoris::search
