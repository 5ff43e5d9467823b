// HintedHandoff: what this node does for clients at ANY and ONE in the place of primaries.
//
// At ANY a node takes blind writes itself: SET without conditions, SETEX, PSETEX, MSET, DEL,
// UNLINK. At ONE it does so once the primary can't be reached. They run on a database of their own,
// from which cluster/data gives them to the primaries (hint_delivery.h). Removals wait for a moment
// to learn from the primary how many keys there were. While a primary can't be reached, reads at
// ANY and ONE are answered from what this node owes and from its copies. All that has to see what
// it changes takes the usual way, and so does what this node can't know. Writes that need memory
// are refused where a copy's node has said that it is full.
// docs/protocol.md, "Owed writes".
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "command/table.h"
#include "resp/reply_writer.h"

namespace quoris::member {
class Replication;
}

namespace quoris::server {

class Connections;
class Exec;
class Runtime;
class Session;
class Storage;

class HintedHandoff {
 public:
  using Arguments = std::span<const std::string_view>;

  HintedHandoff(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
                member::Replication& replication)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        exec_(exec),
        replication_(replication) {}

  // False: the command is none for this node alone, and nothing was done. Else its reply is
  // written, or comes later. REQUIRES: it is about data.
  [[nodiscard]] bool run(Session& session, const command::Command& command, Arguments arguments,
                         resp::ReplyWriter& reply);

 private:
  [[nodiscard]] bool write(Session& session, const command::Command& command, Arguments arguments,
                           resp::ReplyWriter& reply);
  void put(Session& session, const command::Command& command, Arguments arguments,
           resp::ReplyWriter& reply);
  void remove(Session& session, const command::Command& command, Arguments arguments,
              resp::ReplyWriter& reply);
  [[nodiscard]] bool read(Session& session, const command::Command& command, Arguments arguments,
                          resp::ReplyWriter& reply);

  [[nodiscard]] PartitionIndex partition_of(std::string_view key) const;
  [[nodiscard]] bool is_any_away(const std::vector<std::string_view>& keys) const;
  // The connection has requests about one of them under way.
  [[nodiscard]] bool is_any_open(const Session& session,
                                 const std::vector<std::string_view>& keys) const;
  // An owed write of one of them would pass such a request.
  [[nodiscard]] bool would_pass(const Session& session,
                                const std::vector<std::string_view>& keys) const;
  // One of them has a copy on a node whose memory is full.
  [[nodiscard]] bool is_any_full(const std::vector<std::string_view>& keys) const;
  // Where this node sees the key. Nothing: it has no copy that could tell.
  [[nodiscard]] std::optional<DbIndex> seen_in(std::string_view key) const;
  [[nodiscard]] bool is_seen(std::string_view key) const;
  // Runs the command on that database, as one of the session's.
  void run_in(DbIndex db, Session& session, const command::Command& command, Arguments arguments,
              resp::ReplyWriter& reply);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  member::Replication& replication_;
};

}  // namespace quoris::server
