// SearchCalls: runs the handlers of search commands, and continues the queries that have paused.
//
// A paused query blocks its session, so a pipeline keeps its order, and a client has at most one.
// In a cluster a plan runs the slices instead (routing/search/).
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "command/data_context.h"
#include "command/table.h"
#include "search/host.h"
#include "server/connection/transaction.h"

namespace quoris::server {

class Caller;
class Connections;
class Exec;
class Runtime;
class Session;
class Storage;

// Returns the name under which a caller keeps cursors. Users who may do everything share one.
[[nodiscard]] std::string_view cursor_owner(const Caller& caller);

class SearchCalls {
 public:
  SearchCalls(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec)
      : runtime_(runtime), storage_(storage), connections_(connections), exec_(exec) {}

  void run(Caller& caller, const command::Command& command, command::DataContext& context);

  // Gives the paused queries a slice each, in rotation, until the turn's budget is spent.
  void resume();

  [[nodiscard]] size_t paused() const { return paused_.size(); }

 private:
  class Call;

  struct Paused {
    QueuedCommand request;
    std::unique_ptr<search::PausedCommand> state{};
    uint64_t spent_ns = 0;
  };

  void pause(Session& session, Paused paused);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  std::map<SessionId, Paused> paused_;
  SessionId last_resumed_{};
};

}  // namespace quoris::server
