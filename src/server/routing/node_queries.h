// NodeQueries: what several nodes are asked at once, until all have answered or the time is up.
//
// Nodes ask and answer in passing (member::Notification): so one answers as well that leads
// nothing, or hears no majority. What is said may get lost, and a node may be gone.
// An answer begins with the number of the node that gives it (base/field_codec.h).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/member/replication.h"

namespace quoris::server {

class Runtime;

class NodeQueries {
 public:
  // Gets the answers that came, each node's once.
  using Ended = std::function<void(const std::vector<std::string>& answers)>;

  NodeQueries(Runtime& runtime, member::Replication& replication)
      : runtime_(runtime), replication_(replication) {}

  // Longer: a slow node is shown with what it has. Shorter: less waiting for one that is gone.
  static constexpr uint64_t kAnswerTimeUs = 500'000;

  // The members that can answer: those that are not down and know of inquiries.
  [[nodiscard]] std::vector<NodeNumber> answering_nodes() const;

  // `subject`: the word's. `ended` is never called from within this.
  void ask(member::Notification::Kind kind, std::string_view subject,
           const std::vector<NodeNumber>& nodes, Ended ended,
           uint64_t answer_time_us = kAnswerTimeUs);

  // --- from other nodes, and from this one
  void answer(const member::Notification& question, const std::string& answer);
  void on_answer(const member::Notification& notification);

 private:
  struct Open {
    size_t nodes = 0;
    std::vector<NodeNumber> heard;
    std::vector<std::string> answers;
    Ended ended;
  };

  void end(uint64_t number);

  Runtime& runtime_;
  member::Replication& replication_;
  std::map<uint64_t, Open> open_;
  uint64_t last_ = 0;
};

}  // namespace quoris::server
