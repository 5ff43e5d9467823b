// SearchCalls: runs the handlers of search commands, and continues the queries that have paused.
// It also admits large writes to hashes and JSON documents.
//
// A paused query blocks its session, so a pipeline keeps its order, and a client has at most one.
// In a cluster a query is a plan instead (routing/search/).
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "command/data_context.h"
#include "command/table.h"
#include "search/host.h"
#include "server/connection/transaction.h"
#include "server/exec/search/index_waits.h"
#include "server/exec/search/query_loop.h"

namespace quoris::server {

class Caller;
class Connections;
class Exec;
class Runtime;
class Session;
class Storage;
struct SettingValues;

inline constexpr std::string_view kSearchRefusalReason = "the query or its index does not fit";

[[nodiscard]] search::QuerySettings query_settings_of(const SettingValues& values);

// Users who may do everything share their cursors.
[[nodiscard]] search::CursorCaller cursor_caller_of(Storage& storage, const Caller& caller,
                                                    int64_t monotonic_ms);

// Returns true for the groups whose commands SearchCalls::run() must run.
[[nodiscard]] constexpr bool concerns_search(command::CommandGroup group) {
  using command::CommandGroup;
  return group == CommandGroup::search || group == CommandGroup::hash ||
         group == CommandGroup::module;
}

class SearchCalls {
 public:
  SearchCalls(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec)
      : runtime_(runtime), storage_(storage), connections_(connections), exec_(exec) {}

  void run(Caller& caller, const command::Command& command, command::DataContext& context);

  // Returns true for a write that may be refused because its index entries don't fit.
  [[nodiscard]] bool is_large_document(const command::Command& command,
                                       std::span<const std::string_view> arguments) const;

  [[nodiscard]] QueryLoop& loop() { return loop_; }

  [[nodiscard]] size_t paused() const { return loop_.size(); }

  [[nodiscard]] IndexWaits& waits() { return waits_; }

 private:
  class Call;

  struct Paused {
    QueuedCommand request;
    std::unique_ptr<search::PausedCommand> state{};
    uint64_t spent_ns = 0;
  };

  void run_search_command(Caller& caller, const command::Command& command,
                          command::DataContext& context);
  [[nodiscard]] bool admit(Caller& caller, const command::Command& command,
                           command::DataContext& context);
  void pause(Session& session, Paused paused);
  void resume(SessionId id);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  IndexWaits waits_{runtime_, storage_};
  std::map<SessionId, Paused> paused_;
  QueryLoop loop_;
};

}  // namespace quoris::server
