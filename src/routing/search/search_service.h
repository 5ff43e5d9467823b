// SearchService: search in a cluster, outside scripts and transactions that write.
//
// It holds the queries of this node's clients (search_run.h), and the jobs that this node runs as a
// primary (part_server.h). docs/internals/search.md, "Queries in a cluster".
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "command/table.h"

namespace quoris::member {
struct Notification;
}

namespace quoris::store {
struct Mutation;
}

namespace quoris::server {

class Exec;
class Runtime;
class Session;
class SharedData;
class Storage;

struct SearchNode {
  Runtime& runtime;
  Storage& storage;
  Exec& exec;
  SharedData& shared;
};

class SearchService {
 public:
  explicit SearchService(const SearchNode& node);
  ~SearchService();

  // `is_local`: the query has taken Route::local_replica.
  void start_query(Session& session, const command::Command& command,
                   std::span<const std::string_view> arguments, bool is_local);
  // Returns false if an EXEC of queries alone needs the sequencer.
  [[nodiscard]] bool may_start_queue(Session& session) const;
  // REQUIRES: may_start_queue().
  void start_queue(Session& session);

  // Answers a SearchPartRequest. REQUIRES: this node serves the partitions as their primary.
  void serve(NodeNumber origin, std::span<const PartitionIndex> partitions,
             std::string_view request, std::string& reply);
  void receive(const member::Notification& notification);
  void on_applied(std::span<const store::Mutation> mutations);

  // Called once per turn.
  void run();
  void report_tables(TableSizes& tables) const;

 private:
  struct State;

  SearchNode node_;
  std::unique_ptr<State> state_;
};

}  // namespace quoris::server
