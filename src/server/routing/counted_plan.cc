#include "server/routing/counted_plan.h"

#include <utility>
#include <variant>

#include "server/exec/command_reporter.h"
#include "server/routing/remote_request.h"

namespace quoris::server {
namespace {

class CountedPlan final : public Plan {
 public:
  CountedPlan(std::unique_ptr<Plan> plan, CommandReporter& reporter,
              const command::Command& command, std::span<const std::string_view> arguments)
      : plan_(std::move(plan)), reporter_(reporter), command_(command), arguments_(arguments) {}

  Step start(const PlanContext& context) override {
    Step first = plan_->start(context);
    const command::Split split = command_.spec->split;
    is_split_ = requests_in(first).size() != 1 || split == command::Split::scan ||
                split == command::Split::random_key;
    if (is_split_) {
      reporter_.report_call({.command = command_.index});
      reporter_.report_to_monitors(context.client, arguments_);
    }
    mark_parts(first);
    return first;
  }

  Step next(const PlanContext& context, Responses responses) override {
    Step following = plan_->next(context, responses);
    mark_parts(following);
    return following;
  }

  [[nodiscard]] bool holds_connection() const override { return plan_->holds_connection(); }

  void cancel() override { plan_->cancel(); }

 private:
  static std::span<Request> requests_in(Step& any) {
    if (auto* const send = std::get_if<step::Send>(&any)) return send->requests;
    if (auto* const read = std::get_if<step::SendSplitRead>(&any)) return read->requests;
    return {};
  }

  void mark_parts(Step& any) const {
    if (!is_split_) return;
    for (Request& request : requests_in(any)) mark_as_part(request.command.content);
  }

  std::unique_ptr<Plan> plan_;
  CommandReporter& reporter_;
  const command::Command& command_;
  std::span<const std::string_view> arguments_;
  bool is_split_ = false;
};

}  // namespace

std::unique_ptr<Plan> count_once(std::unique_ptr<Plan> plan, CommandReporter& reporter,
                                 const command::Command& command,
                                 std::span<const std::string_view> arguments) {
  if (command.spec->split == command::Split::by_key && arguments.size() == 2) return plan;
  return std::make_unique<CountedPlan>(std::move(plan), reporter, command, arguments);
}

}  // namespace quoris::server
