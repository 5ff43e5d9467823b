#include "sim/check/append_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "base/assert.h"

namespace quoris::sim {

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

void AppendHistory::add_real_time_order(Graph& graph) const {
  std::vector<Graph::Moment> ends;
  std::vector<Graph::Moment> starts;
  for (size_t id = 0; id < entries_.size(); ++id) {
    const Entry& entry = entries_[id];
    starts.push_back({.operation = id, .at_us = entry.sent_us});
    if (entry.outcome == Outcome::ok) ends.push_back({.operation = id, .at_us = entry.ended_us});
  }
  graph.add_time_order(std::move(ends), starts);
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
  const std::vector<Graph::Link> cycle = graph.find_cycle();
  if (cycle.empty()) return {};
  std::string text =
      fmt::format("each of {} operations must precede the next, in a cycle:", cycle.size());
  for (size_t i = 0; i < cycle.size(); ++i) {
    if (i < kShownMax / 2 || i + kShownMax / 2 >= cycle.size()) {
      text += " " + describe(cycle[i].operation);
    }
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
