// LocalApplier: applies the source's stream on a standalone node.
//
// It runs the commands where they were parsed, with no connection in between, and reads only their
// errors. A group of commands and its bytes in the journal are one change. So the data is always at
// the journal's end, also after a crash, and a promotion has nothing left to apply.
//
// A command that is refused for a while (maxmemory, a full disk) holds up all later ones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "resp/request_reader.h"
#include "server/exec/dispatcher.h"
#include "sites/replicaof/applier.h"
#include "sites/replicaof/command_feed.h"
#include "sites/replicaof/stored_stream.h"

namespace quoris::server {

class LocalApplier {
 public:
  // `is_halted` may be set by the feed's callback, and by on_refused and on_lost, which are called
  // within the turn here. The command that caused it then doesn't count as applied.
  LocalApplier(const LinkParts& parts, StoredStream& stream, CommandFeed& feed,
               Applier::Events events, const bool& is_halted);

  [[nodiscard]] bool has_work() const;

  // Applies commands for about a millisecond. REQUIRES: a turn runs, but no command.
  void run(Session* session);

  [[nodiscard]] uint64_t offset() const { return applied_; }

  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  void run_group(Session& session);
  // These return false if the command has not taken effect.
  [[nodiscard]] bool take(const Planned& planned);
  [[nodiscard]] bool run_parcel(Session& session, const Parcel& parcel);
  [[nodiscard]] bool call(const Planned& planned);
  [[nodiscard]] bool admits(uint32_t flags);
  void pause(std::string problem);
  void commit(uint64_t offset, uint64_t database);
  [[nodiscard]] std::string take_from_piece(size_t at, size_t count);
  void skip_if_too_large(JournalRequest& append) const;

  LinkParts parts_;
  StoredStream& stream_;
  CommandFeed& feed_;
  Applier::Events events_;
  const bool& is_halted_;
  std::string piece_;           // it ends at stream_.taken()
  resp::RequestReader reader_;  // the commands of piece_ that are left
  std::vector<Planned> group_;
  std::optional<Parcel> parcel_;  // what the first of those commands has completed
  ByteChain replies_;
  uint64_t applied_;
  std::string problem_;
  LinkTimer pause_;
  LinkTimer progress_;
};

}  // namespace quoris::server
