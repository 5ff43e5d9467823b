// Merge: turns the partial answers to a request into its reply, in slices.
//
// It reads no index and no store. The reply depends neither on how the documents are divided into
// parts, nor on the order of the parts, nor on the size of the slices.
#pragma once

#include <memory>
#include <vector>

#include "base/hash.h"
#include "base/result.h"
#include "resp/reply_writer.h"
#include "search/memory_account.h"
#include "search/results/cursor_table.h"
#include "search/results/partial.h"
#include "search/results/request.h"
#include "search/work.h"

namespace quoris::search {

struct MergeOptions {
  resp::Protocol protocol = resp::Protocol::resp2;
  HashSecret secret{};  // for the tables of GROUPBY, and for RANDOM_SAMPLE
  MemoryAccount* memory = nullptr;
  IndexUsage usage{};
  CursorCounts cursors{};
};

class Merge {
 public:
  Merge(const Request& request, std::vector<Partial> partials, const MergeOptions& options);
  ~Merge();
  Merge(Merge&& other) noexcept;
  Merge& operator=(Merge&& other) noexcept;

  // Returns true when the reply is complete. No call follows that, or an error.
  [[nodiscard]] Result<bool> run(Work& work);

  // Moves the reply. REQUIRES: run() has returned true, and the request has no cursor.
  void write(resp::ReplyWriter& reply);
  // For CursorTable::open(). REQUIRES: run() has returned true, and the request has a cursor.
  [[nodiscard]] CursorRows take_rows();

 private:
  class State;

  std::unique_ptr<State> state_;
};

}  // namespace quoris::search
