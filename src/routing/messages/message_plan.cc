#include "routing/messages/message_plan.h"

#include <vector>

#include "server/connection/backpressure.h"
#include "server/connection/session.h"
#include "server/exec/exec.h"

namespace quoris::server {

namespace {

class MessagePlan final : public Plan {
 public:
  MessagePlan(Exec& exec, Backpressure& backpressure, Session& session, QueuedCommand message)
      : exec_(exec), backpressure_(backpressure), session_(session), message_(std::move(message)) {}

  [[nodiscard]] bool holds_connection() const override { return false; }

  Step start(const PlanContext& /*context*/) override { return step::AwaitWrites{}; }

  Step next(const PlanContext& /*context*/, Responses /*responses*/) override {
    std::vector<std::string_view> arguments;
    message_.arguments(arguments);
    ByteChain bytes;
    resp::ReplyWriter writer(bytes, session_.protocol);
    --session_.commands_executed;  // it was counted when it was routed
    exec_.dispatcher().begin_batch();
    exec_.dispatcher().call_queued(session_, *message_.command, arguments, writer);
    backpressure_.after_publishing(session_);
    step::Reply reply;
    bytes.copy_to(reply.bytes);
    return reply;
  }

 private:
  Exec& exec_;
  Backpressure& backpressure_;
  Session& session_;
  QueuedCommand message_;
};

}  // namespace

std::unique_ptr<Plan> plan_message(Exec& exec, Backpressure& backpressure, Session& session,
                                   const command::Command& command,
                                   std::span<const std::string_view> arguments) {
  return std::make_unique<MessagePlan>(exec, backpressure, session,
                                       QueuedCommand(command, arguments));
}

}  // namespace quoris::server
