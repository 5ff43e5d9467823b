#include "sim/check/append_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "base/assert.h"

namespace quoris::sim {

// Edges mean "takes effect before". The first vertices are the operations.
class AppendHistory::Graph {
 public:
  static constexpr size_t kNone = ~size_t{0};

  explicit Graph(size_t vertices) : successors_(vertices) {}

  [[nodiscard]] size_t add_vertex() {
    successors_.emplace_back();
    return successors_.size() - 1;
  }

  // Does nothing if `from` is kNone.
  void add_edge(size_t from, size_t to) {
    if (from != kNone) successors_[from].push_back(to);
  }

  // The vertices of a cycle in order; empty if there is none.
  [[nodiscard]] std::vector<size_t> find_cycle() const {
    const size_t start = vertex_on_cycle();
    if (start == kNone) return {};
    // Breadth first, for the shortest cycle through that vertex.
    std::vector<size_t> parent(successors_.size(), kNone);
    std::vector<size_t> queue = {start};
    for (size_t i = 0; parent[start] == kNone; ++i) {
      for (const size_t next : successors_[queue[i]]) {
        if (parent[next] != kNone) continue;
        parent[next] = queue[i];
        queue.push_back(next);
      }
    }
    std::vector<size_t> cycle = {parent[start]};
    while (cycle.back() != start) cycle.push_back(parent[cycle.back()]);
    std::ranges::reverse(cycle);
    return cycle;
  }

 private:
  // Depth first: an edge to a vertex on the current path closes a cycle.
  [[nodiscard]] size_t vertex_on_cycle() const {
    std::vector<size_t> edges_taken(successors_.size(), 0);
    std::vector<bool> is_on_path(successors_.size(), false);
    for (size_t root = 0; root < successors_.size(); ++root) {
      for (std::vector<size_t> path = {root}; !path.empty();) {
        const size_t vertex = path.back();
        is_on_path[vertex] = edges_taken[vertex] < successors_[vertex].size();
        if (!is_on_path[vertex]) {
          path.pop_back();
          continue;
        }
        const size_t next = successors_[vertex][edges_taken[vertex]++];
        if (is_on_path[next]) return next;
        path.push_back(next);
      }
    }
    return kNone;
  }

  std::vector<std::vector<size_t>> successors_;
};

size_t AppendHistory::add(Entry entry) {
  entries_.push_back(std::move(entry));
  return entries_.size() - 1;
}

std::string AppendHistory::token_of(size_t id) {
  std::string token = fmt::format("{:4};", id);
  QUORIS_ASSERT(token.size() == kTokenBytes);
  return token;
}

std::vector<size_t> AppendHistory::ids_in(std::string_view content) {
  std::vector<size_t> ids;
  for (size_t at = 0; at < content.size(); at += kTokenBytes) {
    std::string_view token = content.substr(at, kTokenBytes);
    size_t id = Graph::kNone;
    if (token.size() == kTokenBytes && token.back() == ';') {
      token.remove_prefix(token.find_first_not_of(' '));
      std::from_chars(token.data(), token.data() + token.size(), id);
    }
    ids.push_back(id);
  }
  return ids;
}

std::string_view AppendHistory::longest_read(size_t log) const {
  std::string_view longest;
  for (const Entry& entry : entries_) {
    for (const Read& read : entry.reads) {
      if (read.log == log && read.content.size() > longest.size()) longest = read.content;
    }
  }
  return longest;
}

std::string AppendHistory::check_at_most_once() const {
  for (size_t log = 0; log < logs_; ++log) {
    const std::string_view longest = longest_read(log);
    if (std::string wrong = check_tokens(log, longest); !wrong.empty()) return wrong;
    for (const Entry& entry : entries_) {
      for (const Read& read : entry.reads) {
        if (read.log != log || longest.starts_with(read.content)) continue;
        if (std::string wrong = check_tokens(log, read.content); !wrong.empty()) return wrong;
      }
    }
  }
  return {};
}

std::string AppendHistory::check_tokens(size_t log, std::string_view content) const {
  std::vector<bool> is_seen(entries_.size(), false);
  for (const size_t id : ids_in(content)) {
    if (id >= entries_.size() || std::ranges::count(entries_[id].appends, log, &Append::log) == 0) {
      return fmt::format("log {} holds what nobody appended to it: {}", log, content);
    }
    if (entries_[id].outcome == Outcome::refused) return describe(id) + " has taken effect";
    if (is_seen[id]) return describe(id) + " has taken effect twice";
    is_seen[id] = true;
  }
  return {};
}

std::string AppendHistory::check_positions(size_t log) const {
  const std::string_view longest = longest_read(log);
  for (size_t id = 0; id < entries_.size(); ++id) {
    for (const Read& read : entries_[id].reads) {
      if (read.log != log || longest.starts_with(read.content)) continue;
      return describe(id) + " shows appends that were lost or reordered";
    }
    for (const Append& append : entries_[id].appends) {
      if (append.log != log || !append.length) continue;
      const size_t at = longest.find(token_of(id));
      if (at == std::string_view::npos ? *append.length > longest.size()
                                       : *append.length == at + kTokenBytes) {
        continue;
      }
      return describe(id) + " is not at the position that its reply gave";
    }
  }
  return {};
}

std::vector<bool> AppendHistory::find_effective() const {
  std::vector<bool> is_effective;
  is_effective.reserve(entries_.size());
  for (const Entry& entry : entries_) is_effective.push_back(entry.outcome == Outcome::ok);
  for (size_t log = 0; log < logs_; ++log) {
    for (const size_t id : ids_in(longest_read(log))) is_effective[id] = true;
  }
  return is_effective;
}

void AppendHistory::add_dependencies(size_t log, const std::vector<bool>& is_effective,
                                     Graph& graph) const {
  std::vector<size_t> order = ids_in(longest_read(log));
  std::vector<bool> is_seen(entries_.size(), false);
  for (const size_t id : order) is_seen[id] = true;
  // One more vertex precedes all appends that no read shows.
  order.push_back(graph.add_vertex());
  for (size_t i = 1; i < order.size(); ++i) graph.add_edge(order[i - 1], order[i]);
  for (size_t id = 0; id < entries_.size(); ++id) {
    for (const Read& read : entries_[id].reads) {
      if (read.log != log) continue;
      const size_t count = read.content.size() / kTokenBytes;
      if (count > 0) graph.add_edge(order[count - 1], id);
      graph.add_edge(id, order[count]);
    }
    const bool appends = std::ranges::count(entries_[id].appends, log, &Append::log) > 0;
    if (appends && is_effective[id] && !is_seen[id]) graph.add_edge(order.back(), id);
  }
}

void AppendHistory::add_connection_order(const std::vector<bool>& is_effective,
                                         Graph& graph) const {
  struct Last {
    size_t answered = Graph::kNone;
    size_t append = Graph::kNone;
  };

  std::map<std::pair<const void*, uint64_t>, Last> connections;
  for (size_t id = 0; id < entries_.size(); ++id) {
    const Entry& entry = entries_[id];
    if (!is_effective[id] || entry.client == nullptr) continue;
    Last& last = connections[{entry.client, entry.connection}];
    graph.add_edge(last.answered, id);
    if (!entry.appends.empty()) graph.add_edge(std::exchange(last.append, id), id);
    if (entry.outcome == Outcome::ok) last.answered = id;
  }
}

// A chain of one vertex for each reply keeps the number of edges linear.
void AppendHistory::add_real_time_order(Graph& graph) const {
  std::map<uint64_t, size_t> replies;  // vertices, by time
  for (size_t id = 0; id < entries_.size(); ++id) {
    if (entries_[id].outcome != Outcome::ok) continue;
    const auto [reply, is_new] = replies.try_emplace(entries_[id].ended_us);
    if (is_new) reply->second = graph.add_vertex();
    graph.add_edge(id, reply->second);
  }
  size_t previous = Graph::kNone;
  for (const auto& reply : replies) {
    graph.add_edge(std::exchange(previous, reply.second), reply.second);
  }
  for (size_t id = 0; id < entries_.size(); ++id) {
    const auto later = replies.lower_bound(entries_[id].sent_us);
    if (later != replies.begin()) graph.add_edge(std::prev(later)->second, id);
  }
}

void AppendHistory::add_finality(Graph& graph) const {
  for (size_t id = 0; id < entries_.size(); ++id) {
    const Entry& failed = entries_[id];
    if (!failed.is_final) continue;
    for (size_t later = 0; later < entries_.size(); ++later) {
      const Entry& entry = entries_[later];
      if (entry.outcome == Outcome::ok && entry.node == failed.node && entry.life == failed.life &&
          entry.sent_us > failed.ended_us) {
        graph.add_edge(id, later);
      }
    }
  }
}

std::string AppendHistory::check_order() const {
  constexpr size_t kShownMax = 6;
  const std::vector<bool> is_effective = find_effective();
  Graph graph(entries_.size());
  for (size_t log = 0; log < logs_; ++log) {
    if (std::string wrong = check_positions(log); !wrong.empty()) return wrong;
    add_dependencies(log, is_effective, graph);
  }
  add_connection_order(is_effective, graph);
  add_real_time_order(graph);
  add_finality(graph);
  std::vector<size_t> cycle = graph.find_cycle();
  if (cycle.empty()) return {};
  std::erase_if(cycle, [this](size_t vertex) { return vertex >= entries_.size(); });
  std::string text =
      fmt::format("each of {} operations must precede the next, in a cycle:", cycle.size());
  for (size_t i = 0; i < cycle.size(); ++i) {
    if (i < kShownMax / 2 || i + kShownMax / 2 >= cycle.size()) text += " " + describe(cycle[i]);
  }
  return text;
}

std::string AppendHistory::describe(size_t id) const {
  const Entry& entry = entries_[id];
  std::string text = fmt::format("operation {} (", id);
  for (const Append& append : entry.appends) text += fmt::format("append to log {}, ", append.log);
  for (const Read& read : entry.reads) {
    text +=
        fmt::format("read of {} tokens in log {}, ", read.content.size() / kTokenBytes, read.log);
  }
  return text + fmt::format("node {}, {} to {} us, {})", entry.node + 1, entry.sent_us,
                            entry.ended_us, entry.is_final ? "UNCERTAIN" : name_of(entry.outcome));
}

}  // namespace quoris::sim
