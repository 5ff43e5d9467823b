#include "cluster/data/transactions/query_set.h"

#include <utility>

namespace quoris::data {

std::span<const std::string> QuerySet::find_or_add(std::string query) {
  const auto [found, is_new] = answers_.try_emplace(std::move(query));
  if (is_new) {
    missing_.push_back(found);
    bytes_ += found->first.size();
  }
  return found->second;
}

std::vector<std::string> QuerySet::take_request(size_t nodes) {
  requested_ = std::exchange(missing_, {});
  std::vector<std::string> queries;
  queries.reserve(requested_.size());
  for (const Answers::iterator& one : requested_) {
    queries.push_back(one->first);
    one->second.resize(nodes);
  }
  return queries;
}

bool QuerySet::on_answers(size_t node, std::vector<std::string> answers) {
  if (answers.size() != requested_.size()) return false;
  for (size_t i = 0; i < answers.size(); ++i) {
    bytes_ += answers[i].size();
    requested_[i]->second[node] = std::move(answers[i]);
  }
  return true;
}

}  // namespace quoris::data
