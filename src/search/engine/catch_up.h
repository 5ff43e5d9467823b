// CatchUp: follows the work that the indexes had at one moment, until it is done.
//
// Later writes and definitions don't prolong it. An index that fails or is dropped counts as done.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quoris::search {

class Engine;
class IndexSet;
class LiveIndex;

class CatchUp {
 public:
  explicit CatchUp(Engine& engine);

  // Returns true once the builds are complete, and the marked keys are indexed.
  [[nodiscard]] bool has_documents();
  // Returns true once few of their vectors are unlinked. REQUIRES: has_documents().
  [[nodiscard]] bool has_graphs();

 private:
  struct Goal {
    std::string name{};
    uint64_t serial = 0;
    uint64_t count = 0;  // of indexed marks, or of linked vectors
  };

  [[nodiscard]] LiveIndex* index_of(const Goal& goal) const;

  const IndexSet& indexes_;
  std::vector<Goal> documents_;
  std::vector<Goal> graphs_;
};

}  // namespace quoris::search
