// QuerySet: the queries on all keys that the runs of a batch have made, with each node's answer.
// Both are opaque here. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <vector>

namespace quoris::data {

class QuerySet {
 public:
  // Returns no answers for a query that is still to be requested. REQUIRES: none is awaited.
  [[nodiscard]] std::span<const std::string> find_or_add(std::string query);

  // Returns the queries that lack answers, and counts them as requested from `nodes` nodes.
  [[nodiscard]] std::vector<std::string> take_request(size_t nodes);
  // Adds one node's answers. Returns false if they do not fit the request.
  [[nodiscard]] bool on_answers(size_t node, std::vector<std::string> answers);

  [[nodiscard]] bool needs_request() const { return !missing_.empty(); }

  [[nodiscard]] bool empty() const { return answers_.empty(); }

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  using Answers = std::map<std::string, std::vector<std::string>>;

  Answers answers_;
  std::vector<Answers::iterator> missing_;
  std::vector<Answers::iterator> requested_;
  size_t bytes_ = 0;
};

}  // namespace quoris::data
