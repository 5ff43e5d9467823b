// AppendHistory: checks that operations on a few append-only logs are strictly serializable.
//
// Each operation appends its own token to some logs, or reads some logs whole. The longest read of
// a log gives the order of its appends, so no search is needed: the history is valid if the graph
// of dependencies, real-time order and connection order has no cycle.
//
// An append with an unknown outcome counts if a read shows it. It keeps its place among the appends
// of its connection, but a later read of that connection may miss it. If the node has answered
// -UNCERTAIN, the append precedes every later operation through that process or never shows. All
// logs must therefore be in one partition.
// Pure.
// Sources: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
// Observations" (2020).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/check/dependency_graph.h"
#include "sim/history.h"

namespace quoris::sim {

class AppendHistory {
 public:
  // A log is the concatenation of its tokens.
  static constexpr size_t kTokenBytes = 5;

  struct Append {
    size_t log = 0;
    std::optional<size_t> length = {};  // of the log in bytes afterwards, if the reply tells it
  };

  struct Read {
    size_t log = 0;
    std::string content;
  };

  struct Entry {
    const void* client = nullptr;  // only compared; null: no order but that of time
    uint64_t connection = 0;
    Outcome outcome = Outcome::unknown;
    bool is_final = false;  // the unknown outcome is an -UNCERTAIN at QUORUM or above
    size_t node = 0;
    uint64_t life = 0;  // of the node's process
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
    std::vector<Append> appends = {};
    std::vector<Read> reads = {};  // only if the outcome is ok
  };

  explicit AppendHistory(size_t logs = 1) : logs_(logs) {}

  // Returns the operation's id. REQUIRES: a connection's operations are added in the order sent.
  size_t add(Entry entry);

  [[nodiscard]] Entry& at(size_t id) { return entries_[id]; }

  [[nodiscard]] static std::string token_of(size_t id);

  // The ids of the tokens in a log; anything else in it gives an id that no operation has.
  [[nodiscard]] static std::vector<size_t> ids_in(std::string_view content);

  // No read shows a token twice, a refused one or an unknown one. This holds even if data was lost.
  // Returns the violation, or an empty string.
  [[nodiscard]] std::string check_at_most_once() const;

  // Returns the violation, or an empty string. REQUIRES: check_at_most_once() has found none.
  [[nodiscard]] std::string check_order() const;

 private:
  using Graph = DependencyGraph;

  [[nodiscard]] std::string_view longest_read(size_t log) const;
  [[nodiscard]] std::string check_tokens(size_t log, std::string_view content) const;
  [[nodiscard]] std::string check_positions(size_t log) const;
  [[nodiscard]] std::vector<bool> find_effective() const;
  void add_dependencies(size_t log, const std::vector<bool>& is_effective, Graph& graph) const;
  void add_connection_order(const std::vector<bool>& is_effective, Graph& graph) const;
  void add_real_time_order(Graph& graph) const;
  void add_finality(Graph& graph) const;
  [[nodiscard]] std::string describe(size_t id) const;

  size_t logs_;
  std::vector<Entry> entries_;
};

}  // namespace quoris::sim
