#include "server/exec/search/search_calls.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "command/errors.h"
#include "search/admission.h"
#include "search/engine/errors.h"
#include "search/results/cursor_table.h"
#include "search/schema/schema.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/exec/key_use.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

class SearchCalls::Call final : public search::Host {
 public:
  Call(SearchCalls& calls, Caller& caller, const command::Command& command,
       command::DataContext& context)
      : calls_(calls), caller_(caller), command_(command), context_(context) {
    context_.set_search(this);
  }

  ~Call() override {
    context_.set_search(nullptr);
    if (slice_) calls_.storage_.indexing().end_slice(*slice_);
  }

  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  search::Engine& engine() override { return calls_.storage_.indexing().engine(); }

  [[nodiscard]] search::QuerySettings query_settings() const override {
    return query_settings_of(calls_.runtime_.values());
  }

  std::string refusal(const search::Schema& schema, search::KeyAccess use) override {
    if (QUORIS_PLANTED("search: a query ignores key patterns")) return {};
    return calls_.exec_.rights().prefix_refusal(
        caller_, command_, context_.arguments(), schema.prefixes,
        use == search::KeyAccess::read ? access::reads_key : access::writes_key);
  }

  bool may_read(const search::Schema& schema) override {
    return caller_.bound_by == nullptr ||
           caller_.bound_by->may_use_prefixes(command_, context_.arguments(), schema.prefixes,
                                              access::reads_key);
  }

  search::CursorCaller cursor_caller() override {
    return cursor_caller_of(calls_.storage_, caller_, monotonic_ms());
  }

  int64_t monotonic_ms() override {
    return static_cast<int64_t>(calls_.exec_.dispatcher().clock_ns() / kNsPerMs);
  }

  [[nodiscard]] bool may_pause() const override {
    const Session* const session = caller_.session();
    if (session == nullptr || caller_.in_exec() || caller_.is_in_partition) return false;
    // TRACE writes its lines right behind the reply.
    return session->last_command == nullptr || !session->last_command->has(command::traces);
  }

  bool has_timed_out() override { return calls_.waits_.has_timed_out(caller_.address()); }

  search::Work& slice() override {
    if (!slice_) slice_ = calls_.storage_.indexing().begin_slice();
    return *slice_;
  }

  std::unique_ptr<search::PausedCommand>& paused() override { return state_; }

 private:
  SearchCalls& calls_;
  Caller& caller_;
  const command::Command& command_;
  command::DataContext& context_;
  std::optional<search::Work> slice_;
  std::unique_ptr<search::PausedCommand> state_;
};

search::QuerySettings query_settings_of(const SettingValues& values) {
  return {.dialect = values.search_default_dialect,
          .timeout_ms = values.search_timeout_ms,
          .search_results_max = values.search_max_search_results,
          .aggregate_results_max = values.search_max_aggregate_results};
}

search::CursorCaller cursor_caller_of(Storage& storage, const Caller& caller,
                                      int64_t monotonic_ms) {
  MemoryIncidents& incidents = storage.memory_incidents();
  auto on_shed = [&incidents, client = incidents.client_of(caller)](size_t bytes) {
    incidents.report(MemoryAction::refused, client, "ft.cursor",
                     fmt::format("its cursor of {} bytes was dropped", bytes));
  };
  return {.user = caller.bound_by == nullptr ? std::string_view() : caller.bound_by->name(),
          .monotonic_ms = monotonic_ms,
          .on_shed = std::move(on_shed)};
}

void SearchCalls::run(Caller& caller, const command::Command& command,
                      command::DataContext& context) {
  if (command.spec->group != command::CommandGroup::search) {
    if (is_large_document(command, context.arguments()) && !admit(caller, command, context)) return;
    return run_handler(command, context);
  }
  const uint64_t errors = context.reply().errors();
  const uint64_t reported = exec_.transaction_memory().refusals;
  run_search_command(caller, command, context);
  if (context.reply().errors() == errors || context.reply().last_error_code() != "OOM") return;
  if (exec_.transaction_memory().refusals != reported) return;
  storage_.memory_incidents().report(MemoryAction::refused, caller, command.full_name,
                                     kSearchRefusalReason);
}

bool SearchCalls::is_large_document(const command::Command& command,
                                    std::span<const std::string_view> arguments) const {
  return command.has(command::denyoom) && concerns_search(command.spec->group) &&
         storage_.indexing().is_used() && total_length(arguments) > search::kLargeDocumentBytes;
}

bool SearchCalls::admit(Caller& caller, const command::Command& command,
                        command::DataContext& context) {
  TransactionMemory& transaction = exec_.transaction_memory();
  if (context.is_replayed()) return true;
  if (search::admit_documents(storage_.indexing().engine(), command.spec->name, context))
    return true;
  ++transaction.refusals;
  storage_.memory_incidents().report(MemoryAction::refused, caller, command.full_name,
                                     "the document's index entries do not fit");
  return false;
}

void SearchCalls::run_search_command(Caller& caller, const command::Command& command,
                                     command::DataContext& context) {
  Call call(*this, caller, command, context);
  const uint64_t began_ns = exec_.dispatcher().clock_ns();
  const auto elapsed_ns = [&] { return runtime_.env().clock.monotonic_ns() - began_ns; };
  if (!call.may_pause() || !context.runs_again()) {
    run_handler(command, context);
    if (call.paused() == nullptr) return;
    return pause(*caller.session(), {.request = {command, context.arguments()},
                                     .state = std::move(call.paused()),
                                     .spent_ns = elapsed_ns()});
  }
  // A full sync may have begun since the last slice.
  for (const GateAction action : {GateAction::run_command, GateAction::client_read}) {
    if (runtime_.gate().refuses(action))
      return context.reply().error(runtime_.gate().error(action));
  }
  Paused& query = paused_.at(caller.session()->id());
  call.paused() = std::move(query.state);
  run_handler(command, context);
  if (call.paused() == nullptr) return;
  query.state = std::move(call.paused());
  const uint64_t took_ns = elapsed_ns();
  query.spent_ns += took_ns;
  runtime_.stats().commands[command.index].nanoseconds += took_ns;
  context.wait({.keys = {}});
}

void SearchCalls::pause(Session& session, Paused paused) {
  const auto on_end = [](resp::ReplyWriter& reply, UnblockReason reason) {
    if (reason == UnblockReason::ready) return;
    reply.error(reason == UnblockReason::client_timeout ? search::engine_errors::kTimeout
                                                        : command::errors::kUnblocked);
  };
  connections_.clients().block(session, 0, on_end, paused.request.memory());
  session.blocked().is_for_work = true;
  session.blocked().release = [this, id = session.id()] { paused_.erase(id); };
  paused_.emplace(session.id(), std::move(paused));
  loop_.add() = [this, id = session.id()] { resume(id); };
}

void SearchCalls::resume(SessionId id) {
  const auto found = paused_.find(id);
  if (found == paused_.end()) return;
  Clients& clients = connections_.clients();
  Session& session = *clients.find(id);
  const Paused& query = found->second;
  std::vector<std::string_view> words;
  query.request.arguments(words);
  // The client is gone, or its user was deleted.
  if (session.drops_output() || session.blocked().is_last) {
    clients.unblock(session, UnblockReason::client_unblock);
  } else if (exec_.dispatcher().run_again(session, {.command = *query.request.command,
                                                    .arguments = words,
                                                    .sent = words,
                                                    .spent_ns = query.spent_ns})) {
    clients.unblock(session, UnblockReason::ready);
  } else {
    loop_.add() = [this, id] { resume(id); };
  }
}

}  // namespace quoris::server
