// StandbyOrder: lets the readers of a sharded standby see its source's writes in their order.
//
// The partitions apply the stream in parallel. So a node holds the replies to reads, and begins a
// *round*: it asks the link's holder, which answers once all partitions have applied everything
// that it had sent when the question arrived. That includes all that those replies show.
// docs/internals/following.md, "Order of reads".
//
// Limits: a node has one round open, unless it repeats the question. The holder keeps
// kQuestionsMax questions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

#include "base/fields.h"
#include "base/ids.h"
#include "server/exec/link_protocol.h"

namespace quoris::server {

class Replayer;
class Replies;
class Runtime;

// The question of a round. Its answer repeats it.
struct StandbyRound {
  NodeNumber node{0};
  BootNumber boot{0};
  uint64_t generation = 0;
  uint64_t number = 0;

  static constexpr FieldList<&StandbyRound::node, &StandbyRound::boot, &StandbyRound::generation,
                             &StandbyRound::number>
      kFields{};
};

class StandbyOrder {
 public:
  static constexpr size_t kQuestionsMax = 4'096;

  StandbyOrder(Runtime& runtime, Replies& replies) : runtime_(runtime), replies_(replies) {}

  // `replayer` is null unless this node holds the link, and knows how far the partitions are.
  [[nodiscard]] bool wants_turn(const Replayer* replayer) const;
  void run_turn(const Replayer* replayer);

  // Repeats a question that has got no answer, and fails the replies that are overdue.
  void tick();

  void on_question(std::string_view text);
  void on_answer(std::string_view text);

  // Drops the questions to an earlier holder on this node.
  void forget_questions() { questions_.clear(); }

 private:
  struct Question {
    StandbyRound round;
    std::optional<LinkPosition> awaited = {};
  };

  [[nodiscard]] bool is_in_force() const;
  [[nodiscard]] bool wants_round() const;
  [[nodiscard]] bool can_answer(const Replayer& replayer) const;
  void begin_round();

  Runtime& runtime_;
  Replies& replies_;
  std::optional<StandbyRound> open_;
  uint64_t asked_ns_ = 0;
  bool repeats_ = false;
  std::deque<Question> questions_;
};

}  // namespace quoris::server
