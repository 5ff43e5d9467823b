// TransactionHistory: checks that transactions on lists in any partitions are strictly
// serializable.
//
// A transaction appends unique elements and reads lists: whole, their length, or their last
// element. The final contents of a list give the order of its appends, so no search is needed. The
// history is valid if every read fits that order and these edges form no cycle:
//  - ww, wr, rw: an append follows an append, a read follows an append, an append follows a read.
//  - real time: a transaction was acknowledged before another was sent.
//  - connection: the requests of a connection on one list run in the order sent. A script is also
//    ordered with all requests to its partition, and a transaction across partitions is a barrier
//    for all of them. `Route` has the exception. With `strict-order` every request is a barrier.
//  - finality: after -UNCERTAIN a transaction precedes all that its process later sends to the same
//    partition, or never runs. The sequencer counts as a partition of its own.
//
// A transaction with an unknown outcome counts if any list shows it, and then all its lists must.
// Pure. Takes O(n log n) for n steps and elements read.
// Sources: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
// Observations" (2020); Adya, "Weak Consistency" (1999).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/history.h"

namespace quoris::sim {

struct TransactionHistory {
  using Element = uint64_t;

  // The list of an append by a script that finds its keys and whose reply never came.
  static constexpr size_t kUnknownList = ~size_t{0};

  struct List {
    std::string name;
    std::vector<Element> final_elements = {};  // after all transactions have ended
  };

  struct Step {
    enum class Kind : uint8_t { append, read_all, read_last, read_length };

    Kind kind = Kind::append;
    size_t list = 0;
    std::vector<Element> elements = {};  // the one appended, or those read
    std::optional<size_t> length = {};   // the reply of an append or of read_length
  };

  enum class Route : uint8_t {
    partition,  // runs at its partition
    script,     // a script that stays in its partition: it runs there or at the sequencer
    // A script that leaves its partition, which its node may not expect. It follows all earlier
    // requests of its connection, but later requests to other partitions may overtake it.
    redirected,
    sequencer,  // a barrier in its connection
  };

  struct Transaction {
    uint64_t connection = 0;  // unique among all clients; 0: none
    Route route = Route::partition;
    size_t partition = 0;    // to which it is sent, unless it goes to the sequencer
    bool is_strict = false;  // its connection has `strict-order`
    Outcome outcome = Outcome::unknown;
    bool is_final = false;  // the unknown outcome is an -UNCERTAIN at QUORUM or above
    size_t node = 0;
    uint64_t life = 0;  // of the node's process
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
    std::vector<Step> steps = {};  // reads count only if the outcome is ok
  };

  std::vector<List> lists;
  std::vector<Transaction> transactions;  // those of a connection in the order sent
  bool orders_partitions =
      false;  // plain commands on different lists of a partition keep their order

  // No list shows an element twice, one of a refused transaction, or one that nobody appended to
  // it. This holds even if data was lost. Returns the violation, or an empty string.
  [[nodiscard]] std::string check_origins() const;

  // Checks the history without the steps on `ignored` lists. Returns the violation, or an empty
  // string. REQUIRES: check_origins() has found none.
  [[nodiscard]] std::string check_order(const std::set<size_t>& ignored = {}) const;

  // "T7 [append 12 to a, read b: 3 elements up to 9] (node 1, 10 to 20 us, ok)".
  [[nodiscard]] std::string describe(size_t id) const;
};

}  // namespace quoris::sim
