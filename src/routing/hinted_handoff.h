// HintedHandoff: serves clients at ANY and ONE without the primary
// (docs/internals/repair.md, "Hints").
//
// A blind write (command::BlindWrite) becomes a hint: always at ANY, and at ONE while the primary
// is unreachable. It runs on the hint database, from which cluster/data delivers it. A delete waits
// briefly for the primary to report how many keys existed. A write that needs memory is refused if
// a replica's node has reported that it is full. While the primary is unreachable, reads at ANY and
// ONE are answered from this node's hints and replicas. Everything else goes to the primary.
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

class Driver;
class Exec;
class Runtime;
class Session;
class Storage;

class HintedHandoff {
 public:
  using Arguments = std::span<const std::string_view>;

  HintedHandoff(Runtime& runtime, Storage& storage, Driver& driver, Exec& exec,
                member::Replication& replication)
      : runtime_(runtime),
        storage_(storage),
        driver_(driver),
        exec_(exec),
        replication_(replication) {}

  // Returns true if the command can be served without its primary.
  [[nodiscard]] bool prepare(const Session& session, const command::Command& command,
                             Arguments arguments);
  // Serves the command, replying now or later. REQUIRES: prepare() has just accepted it.
  void run(Session& session, const command::Command& command, Arguments arguments,
           resp::ReplyWriter& reply);

 private:
  [[nodiscard]] bool prepare_write(const Session& session, const command::Command& command,
                                   Arguments arguments);
  [[nodiscard]] bool prepare_read(const Session& session, const command::Command& command,
                                  Arguments arguments);
  void write(Session& session, const command::Command& command, Arguments arguments,
             resp::ReplyWriter& reply);
  void put(Session& session, const command::Command& command, Arguments arguments,
           resp::ReplyWriter& reply);
  void remove(Session& session, const command::Command& command, Arguments arguments,
              resp::ReplyWriter& reply);
  void read(Session& session, const command::Command& command, Arguments arguments,
            resp::ReplyWriter& reply);

  [[nodiscard]] PartitionIndex partition_of(std::string_view key) const;
  [[nodiscard]] bool is_any_away(const std::vector<std::string_view>& keys) const;
  // Returns true if using one of the keys here would overtake a request of the connection.
  [[nodiscard]] bool would_overtake(const Session& session,
                                    const std::vector<std::string_view>& keys) const;
  // True if one of the keys has a replica on a node whose memory is full.
  [[nodiscard]] bool is_any_full(const std::vector<std::string_view>& keys) const;
  // Returns the database to read the key from locally: that of its hint, or of a complete replica.
  [[nodiscard]] std::optional<DbIndex> seen_in(const Session& session, std::string_view key) const;
  [[nodiscard]] bool is_seen(const Session& session, std::string_view key) const;
  // Runs the command on database `db` on behalf of the session.
  void run_in(DbIndex db, Session& session, const command::Command& command, Arguments arguments,
              resp::ReplyWriter& reply);

  Runtime& runtime_;
  Storage& storage_;
  Driver& driver_;
  Exec& exec_;
  member::Replication& replication_;

  // --- the prepared command
  std::vector<std::string_view> keys_;
  std::vector<DbIndex> databases_;  // from which a read takes each key
};

}  // namespace quoris::server
