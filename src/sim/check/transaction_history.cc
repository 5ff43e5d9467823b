#include "sim/check/transaction_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <span>
#include <tuple>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "sim/check/dependency_graph.h"

namespace quoris::sim {

namespace {

// Finds the transaction that appended an element, and checks what reads show against that.
class ElementOrigins {
 public:
  using Element = TransactionHistory::Element;
  using Step = TransactionHistory::Step;

  explicit ElementOrigins(const TransactionHistory& history) : history_(history) {
    for (size_t id = 0; id < history.transactions.size(); ++id) {
      for (const Step& step : history.transactions[id].steps) {
        if (step.kind != Step::Kind::append) continue;
        origins_[step.elements[0]] = {.writer = id, .list = step.list};
      }
    }
  }

  // REQUIRES: some transaction has appended it.
  [[nodiscard]] size_t writer_of(Element element) const { return origins_.at(element).writer; }

  // Returns the violation, or an empty string.
  [[nodiscard]] std::string check(size_t list, std::span<const Element> elements) {
    const std::string& name = history_.lists[list].name;
    std::unordered_set<Element> seen;
    for (const Element element : elements) {
      const auto found = origins_.find(element);
      if (found == origins_.end()) {
        return fmt::format("{} shows element {}, which nobody appended", name, element);
      }
      Origin& origin = found->second;
      if (origin.list == TransactionHistory::kUnknownList) origin.list = list;
      const auto violation = [&](std::string_view anomaly) {
        return fmt::format("{}: {} shows element {} of {}", anomaly, name, element,
                           history_.describe(origin.writer));
      };
      if (origin.list != list) return violation("wrong list");
      if (!seen.insert(element).second) return violation("duplicate");
      if (history_.transactions[origin.writer].outcome == Outcome::refused) {
        return violation("aborted read");
      }
    }
    return {};
  }

 private:
  struct Origin {
    size_t writer = 0;
    size_t list = 0;
  };

  const TransactionHistory& history_;
  std::unordered_map<Element, Origin> origins_;
};

class SerializabilityCheck {
 public:
  SerializabilityCheck(const TransactionHistory& history, const std::set<size_t>& ignored)
      : history_(history), ignored_(ignored), origins_(history), graph_(count()) {}

  [[nodiscard]] std::string run();

 private:
  using Element = TransactionHistory::Element;
  using Route = TransactionHistory::Route;
  using Step = TransactionHistory::Step;
  using Transaction = TransactionHistory::Transaction;
  using Moments = std::vector<DependencyGraph::Moment>;

  static constexpr size_t kNone = DependencyGraph::kNone;

  struct Position {
    size_t list = 0;
    size_t index = 0;
  };

  // The lengths of a list before and after a step, or all steps of a transaction.
  struct Lengths {
    size_t before = 0;
    size_t after = 0;
  };

  // The newest transactions of a connection that have run on one list, on a whole partition, or as
  // barriers.
  struct Lane {
    size_t acknowledged = kNone;
    size_t uncertain = kNone;
  };

  struct Connection {
    Lane barriers;
    std::map<std::pair<size_t, size_t>, Lane> lanes;  // by partition and list; kNone: all lists
  };

  [[nodiscard]] size_t count() const { return history_.transactions.size(); }

  void index_final_elements();
  [[nodiscard]] std::optional<Lengths> lengths_of(const Step& step, size_t list) const;
  [[nodiscard]] std::string describe_misfit(size_t id, const Step& step) const;
  [[nodiscard]] std::string add_dependencies(size_t id);
  [[nodiscard]] std::string add_dependencies(size_t id, size_t list, Lengths lengths);
  void follow(const Lane& lane, size_t id, bool is_barrier);
  [[nodiscard]] std::set<size_t> lanes_of(const Transaction& transaction) const;
  void add_connection_order();
  void add_real_time_order();
  void add_finality();
  [[nodiscard]] std::string describe_cycle(std::span<const DependencyGraph::Link> cycle) const;

  const TransactionHistory& history_;
  const std::set<size_t>& ignored_;
  ElementOrigins origins_;
  DependencyGraph graph_;
  std::unordered_map<Element, Position> positions_;  // in the final lists that are not ignored
  std::vector<bool> has_run_;                        // by transaction
};

void SerializabilityCheck::index_final_elements() {
  for (const Transaction& transaction : history_.transactions) {
    has_run_.push_back(transaction.outcome == Outcome::ok);
  }
  for (size_t list = 0; list < history_.lists.size(); ++list) {
    if (ignored_.contains(list)) continue;
    const std::vector<Element>& elements = history_.lists[list].final_elements;
    for (size_t index = 0; index < elements.size(); ++index) {
      positions_[elements[index]] = {.list = list, .index = index};
      has_run_[origins_.writer_of(elements[index])] = true;
    }
  }
}

// Returns nothing if the step does not fit the final contents of the list.
std::optional<SerializabilityCheck::Lengths> SerializabilityCheck::lengths_of(const Step& step,
                                                                              size_t list) const {
  const std::vector<Element>& order = history_.lists[list].final_elements;
  if (step.kind == Step::Kind::read_all || step.kind == Step::Kind::read_length) {
    const size_t length = step.length.value_or(step.elements.size());
    if (length > order.size()) return std::nullopt;
    if (!std::equal(step.elements.begin(), step.elements.end(), order.begin())) return std::nullopt;
    return Lengths{.before = length, .after = length};
  }
  if (step.elements.empty()) return Lengths{};
  const auto found = positions_.find(step.elements[0]);
  if (found == positions_.end()) return std::nullopt;
  const size_t after = found->second.index + 1;
  if (step.length.value_or(after) != after) return std::nullopt;
  return Lengths{.before = step.kind == Step::Kind::append ? after - 1 : after, .after = after};
}

std::string SerializabilityCheck::describe_misfit(size_t id, const Step& step) const {
  std::string_view anomaly = "incompatible order";
  if (step.kind == Step::Kind::append && !positions_.contains(step.elements[0])) {
    const bool is_acknowledged = history_.transactions[id].outcome == Outcome::ok;
    anomaly = is_acknowledged ? "lost append" : "partial transaction";
  }
  if (step.list == TransactionHistory::kUnknownList) {
    return fmt::format("{}: no list has all of {}", anomaly, history_.describe(id));
  }
  const TransactionHistory::List& list = history_.lists[step.list];
  return fmt::format("{}: {} does not fit the final contents of {}: {}", anomaly,
                     history_.describe(id), list.name, fmt::join(list.final_elements, " "));
}

std::string SerializabilityCheck::add_dependencies(size_t id) {
  const Transaction& transaction = history_.transactions[id];
  std::map<size_t, Lengths> lists;
  for (const Step& step : transaction.steps) {
    if (step.kind != Step::Kind::append && transaction.outcome != Outcome::ok) continue;
    size_t list = step.list;
    if (list == TransactionHistory::kUnknownList) {
      const auto found = positions_.find(step.elements[0]);
      if (found == positions_.end() && ignored_.empty()) return describe_misfit(id, step);
      if (found == positions_.end()) continue;
      list = found->second.list;
    }
    if (ignored_.contains(list)) continue;
    const std::optional<Lengths> lengths = lengths_of(step, list);
    if (!lengths) return describe_misfit(id, step);
    const auto [known, is_first] = lists.try_emplace(list, *lengths);
    if (!is_first && std::exchange(known->second.after, lengths->after) != lengths->before) {
      return fmt::format("not isolated: {} changes between the steps of {}",
                         history_.lists[list].name, history_.describe(id));
    }
  }
  for (const auto& [list, lengths] : lists) {
    if (std::string wrong = add_dependencies(id, list, lengths); !wrong.empty()) return wrong;
  }
  return {};
}

std::string SerializabilityCheck::add_dependencies(size_t id, size_t list, Lengths lengths) {
  const std::string& name = history_.lists[list].name;
  const std::vector<Element>& order = history_.lists[list].final_elements;
  const bool appends = lengths.after > lengths.before;
  const size_t previous =
      lengths.before > 0 ? origins_.writer_of(order[lengths.before - 1]) : kNone;
  graph_.add_edge(previous, id, {.kind = appends ? "ww" : "wr", .key = name});
  if (appends || lengths.after == order.size()) return {};
  const size_t next = origins_.writer_of(order[lengths.after]);
  if (next == previous) {
    return fmt::format("intermediate read: {} sees a part of the appends to {} by {}",
                       history_.describe(id), name, history_.describe(next));
  }
  graph_.add_edge(id, next, {.kind = "rw", .key = name});
  return {};
}

// A read may miss an uncertain write of its connection, unless a barrier waits for the outcome.
void SerializabilityCheck::follow(const Lane& lane, size_t id, bool is_barrier) {
  constexpr DependencyGraph::Reason kReason = {.kind = "connection", .key = {}};
  graph_.add_edge(lane.acknowledged, id, kReason);
  if (lane.uncertain == kNone) return;
  const std::vector<Step>& steps = history_.transactions[id].steps;
  if (std::ranges::count(steps, Step::Kind::append, &Step::kind) > 0 ||
      (is_barrier && history_.transactions[lane.uncertain].is_final)) {
    graph_.add_edge(lane.uncertain, id, kReason);
  }
}

// Returns the lists on which a transaction is ordered, or kNone for its whole partition.
std::set<size_t> SerializabilityCheck::lanes_of(const Transaction& transaction) const {
  if (transaction.route != Route::partition || history_.orders_partitions) return {kNone};
  std::set<size_t> lists;
  for (const Step& step : transaction.steps) lists.insert(step.list);
  return lists;
}

void SerializabilityCheck::add_connection_order() {
  std::map<uint64_t, Connection> connections;
  for (size_t id = 0; id < count(); ++id) {
    const Transaction& transaction = history_.transactions[id];
    if (!has_run_[id] || transaction.connection == 0) continue;
    Connection& connection = connections[transaction.connection];
    const bool is_barrier = transaction.route == Route::sequencer || transaction.is_strict;
    const bool is_acknowledged = transaction.outcome == Outcome::ok;
    const auto enter = [&](Lane& lane) {
      (is_acknowledged ? lane.acknowledged : lane.uncertain) = id;
    };
    const std::set<size_t> lists = lanes_of(transaction);
    follow(connection.barriers, id, true);
    for (const auto& [place, lane] : connection.lanes) {
      const auto [partition, list] = place;
      if (is_barrier || transaction.route == Route::redirected) {
        follow(lane, id, true);
      } else if (partition == transaction.partition &&
                 (list == kNone || lists.contains(list) || lists.contains(kNone))) {
        follow(lane, id, false);
      }
    }
    if (!is_barrier) {
      for (const size_t list : lists) enter(connection.lanes[{transaction.partition, list}]);
      continue;
    }
    if (is_acknowledged) connection.lanes.clear();
    enter(connection.barriers);
  }
}

void SerializabilityCheck::add_real_time_order() {
  Moments ends;
  Moments starts;
  for (size_t id = 0; id < count(); ++id) {
    const Transaction& transaction = history_.transactions[id];
    if (has_run_[id]) starts.push_back({.operation = id, .at_us = transaction.sent_us});
    if (transaction.outcome != Outcome::ok) continue;
    ends.push_back({.operation = id, .at_us = transaction.ended_us});
  }
  graph_.add_time_order(std::move(ends), starts, {.kind = "real time", .key = {}});
}

void SerializabilityCheck::add_finality() {
  struct Requests {
    Moments failures;
    Moments successes;
  };

  std::map<std::tuple<size_t, uint64_t, size_t>, Requests> targets;  // by node, life and partition
  for (size_t id = 0; id < count(); ++id) {
    const Transaction& transaction = history_.transactions[id];
    if (!has_run_[id] || transaction.route == Route::script) continue;
    const size_t partition = transaction.route == Route::partition ? transaction.partition : kNone;
    Requests& requests = targets[{transaction.node, transaction.life, partition}];
    if (transaction.outcome == Outcome::ok) {
      requests.successes.push_back({.operation = id, .at_us = transaction.sent_us});
    } else if (transaction.is_final) {
      requests.failures.push_back({.operation = id, .at_us = transaction.ended_us});
    }
  }
  for (const auto& [target, requests] : targets) {
    graph_.add_time_order(requests.failures, requests.successes, {.kind = "finality", .key = {}});
  }
}

std::string SerializabilityCheck::describe_cycle(
    std::span<const DependencyGraph::Link> cycle) const {
  std::string text = fmt::format("cycle of {} transactions:", cycle.size());
  for (const DependencyGraph::Link& link : cycle) {
    text += fmt::format("\n    {}\n      precedes ({}{}{})", history_.describe(link.operation),
                        link.reason.kind, link.reason.key.empty() ? "" : " on ", link.reason.key);
  }
  return text + fmt::format(" T{}", cycle.front().operation);
}

std::string SerializabilityCheck::run() {
  index_final_elements();
  for (size_t id = 0; id < count(); ++id) {
    if (!has_run_[id]) continue;
    if (std::string wrong = add_dependencies(id); !wrong.empty()) return wrong;
  }
  add_connection_order();
  add_real_time_order();
  add_finality();
  const std::vector<DependencyGraph::Link> cycle = graph_.find_cycle();
  return cycle.empty() ? std::string() : describe_cycle(cycle);
}

std::string describe_list_step(const TransactionHistory::Step& step, std::string_view list) {
  using Kind = TransactionHistory::Step::Kind;
  const std::string last = step.elements.empty() ? "none" : std::to_string(step.elements.back());
  switch (step.kind) {
    case Kind::append:
      return fmt::format("append {} to {}{}", last, list,
                         step.length ? fmt::format(" as number {}", *step.length) : "");
    case Kind::read_all:
      return fmt::format("read {}: {} elements up to {}", list, step.elements.size(), last);
    case Kind::read_last:
      return fmt::format("last of {}: {}", list, last);
    case Kind::read_length:
      break;
  }
  return fmt::format("length of {}: {}", list, step.length.value_or(0));
}

}  // namespace

std::string TransactionHistory::check_origins() const {
  ElementOrigins origins(*this);
  for (size_t list = 0; list < lists.size(); ++list) {
    std::string wrong = origins.check(list, lists[list].final_elements);
    if (!wrong.empty()) return wrong;
  }
  for (size_t id = 0; id < transactions.size(); ++id) {
    for (const Step& step : transactions[id].steps) {
      if (step.kind == Step::Kind::append) continue;
      const std::vector<Element>& order = lists[step.list].final_elements;
      if (std::ranges::mismatch(step.elements, order).in1 == step.elements.end()) continue;
      const std::string wrong = origins.check(step.list, step.elements);
      if (!wrong.empty()) return fmt::format("{}, read by {}", wrong, describe(id));
    }
  }
  return {};
}

std::string TransactionHistory::check_order(const std::set<size_t>& ignored) const {
  return SerializabilityCheck(*this, ignored).run();
}

std::string TransactionHistory::describe(size_t id) const {
  constexpr size_t kShownStepsMax = 8;
  const Transaction& transaction = transactions[id];
  std::vector<std::string> steps;
  for (const Step& step : transaction.steps) {
    if (step.kind != Step::Kind::append && transaction.outcome != Outcome::ok) continue;
    if (steps.size() == kShownStepsMax) {
      steps.emplace_back("and more");
      break;
    }
    steps.push_back(
        describe_list_step(step, step.list == kUnknownList ? "?" : lists[step.list].name));
  }
  std::string route = fmt::format("partition {}", transaction.partition);
  if (transaction.route == Route::script) route = "script at " + route;
  if (transaction.route == Route::redirected) route = "script redirected by " + route;
  if (transaction.route == Route::sequencer) route = "sequencer";
  if (transaction.is_strict) route += ", strict";
  return fmt::format("T{} [{}] ({}, node {}, connection {}, {} to {} us, {})", id,
                     fmt::join(steps, ", "), route, transaction.node + 1, transaction.connection,
                     transaction.sent_us, transaction.ended_us,
                     transaction.is_final ? "UNCERTAIN" : name_of(transaction.outcome));
}

}  // namespace quoris::sim
