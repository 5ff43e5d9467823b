// The steps of a query at its client's node: resolving the index, and writing the reply.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "search/results/merge.h"

namespace quoris::search {

class Catalog;
class Engine;

// Returns the index that words[1] names, or the error that the command words[0] gives without it.
[[nodiscard]] Result<std::shared_ptr<const Schema>> resolve_index(
    const Catalog& catalog, std::span<const std::string_view> words);

class Answer {
 public:
  // The engine outlives the answer.
  Answer(Engine& engine, const Request& request, std::vector<Partial> partials,
         resp::Protocol protocol);

  // Merges a slice, and returns true when the reply is complete.
  [[nodiscard]] Result<bool> run(Work& work) { return merge_.run(work); }

  // Writes the reply or an error, and opens the request's cursor, whose id derives from `random`.
  // REQUIRES: run() has returned true.
  void write(const CursorCaller& caller, uint64_t random, resp::ReplyWriter& reply);

 private:
  Engine* engine_;
  bool has_cursor_;
  Merge merge_;
};

}  // namespace quoris::search
