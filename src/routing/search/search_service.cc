#include "routing/search/search_service.h"

#include <list>
#include <utility>
#include <variant>

#include "access/user.h"
#include "routing/search/catalog_cache.h"
#include "routing/search/part_server.h"
#include "routing/search/search_run.h"
#include "routing/shared_data.h"
#include "server/connection/session.h"

namespace quoris::server {

namespace {

// A plan may outlive the node, but a query holds memory of the engine. So the service owns it.
class SearchPlan final : public Plan {
 public:
  explicit SearchPlan(std::list<SearchRun>& runs) : runs_(runs), run_(runs.begin()) {}

  Step start(const PlanContext& context) override { return pass_on(run_->start(context)); }

  Step next(const PlanContext& context, Responses responses) override {
    return pass_on(run_->next(context, responses));
  }

  [[nodiscard]] bool holds_connection() const override { return !has_replied_; }

  void cancel() override {
    run_->cancel_jobs();
    runs_.erase(run_);
  }

 private:
  Step pass_on(Step any) {
    has_replied_ = std::holds_alternative<step::Reply>(any);
    if (has_replied_) cancel();
    return any;
  }

  std::list<SearchRun>& runs_;
  std::list<SearchRun>::iterator run_;
  bool has_replied_ = false;
};

}  // namespace

struct SearchService::State {
  explicit State(const SearchNode& node)
      : catalogs(node.runtime, node.storage), server(node, catalogs), waits(node.runtime) {}

  void start(const SearchNode& node, Session& session, std::vector<QueuedCommand> commands,
             SearchRun::Options options) {
    runs.emplace_front(node, catalogs, waits, session, std::move(commands), options);
    const Recording recording{options.is_exec ? Recording::Kind::exec : Recording::Kind::none};
    node.shared.router().driver().run(session, std::make_unique<SearchPlan>(runs), {},
                                      WriteRank::plain, recording);
  }

  CatalogCache catalogs;
  PartServer server;
  JobWaits waits;
  std::list<SearchRun> runs;  // at most one per connection
};

SearchService::SearchService(const SearchNode& node)
    : node_(node), state_(std::make_unique<State>(node)) {}

SearchService::~SearchService() = default;

void SearchService::start_query(Session& session, const command::Command& command,
                                std::span<const std::string_view> arguments, bool is_local) {
  std::vector<QueuedCommand> commands;
  commands.emplace_back(command, arguments);
  state_->start(node_, session, std::move(commands), {.is_local = is_local});
}

bool SearchService::may_start_queue(Session& session) const {
  bool may_start = !session.is_watching() && !session.policy.has_fixed_routes;
  // The user's rules may have changed since the commands were queued.
  session.transaction()->for_each([&](const command::Command& command, auto arguments) {
    may_start = may_start && (session.bound_by == nullptr ||
                              session.bound_by->check(command, arguments).is_allowed());
  });
  return may_start;
}

void SearchService::start_queue(Session& session) {
  std::vector<QueuedCommand> commands = std::exchange(session.transaction()->queue, {});
  session.end_transaction();
  session.unwatch();
  state_->start(node_, session, std::move(commands), {.is_exec = true});
}

void SearchService::serve(NodeNumber origin, std::span<const PartitionIndex> partitions,
                          std::string_view request, std::string& reply) {
  if (const auto part = decode_fields<SearchPartRequest>(request)) {
    reply = encode_search_answer(state_->server.serve(origin, partitions, *part));
  }
}

void SearchService::receive(const member::Notification& notification) {
  const auto name = decode_fields<SearchJobName>(notification.text);
  if (name && notification.subject == kSearchJobEnded) state_->waits.on_ended(*name);
  if (name && notification.subject == kSearchJobCancelled) state_->server.cancel(*name);
}

void SearchService::on_applied(std::span<const store::Mutation> mutations) {
  state_->server.batches().on_applied(mutations);
}

void SearchService::run() {
  state_->catalogs.run();
  state_->server.drop_idle_jobs();
}

void SearchService::report_tables(TableSizes& tables) const {
  tables.add("search_runs", state_->runs.size());
  tables.add("search_job_waits", state_->waits.size());
  tables.add("search_jobs", state_->server.jobs());
}

}  // namespace quoris::server
