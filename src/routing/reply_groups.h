// ReplyGroups: on a busy node, lets the replies to one pipeline leave in one write to the socket.
//
// The responses to a pipeline come from several primaries, in several turns, and each turn would
// write what has arrived. So the first reply slot of the commands that arrived together stays open
// until their other requests have ended. To the connection this looks like a slower first request.
//
// Limits: a reply is delayed by at most the time that it has already taken, and by 50 ms, rounded
// up to a timer's millisecond. Nothing is delayed unless other connections have many open requests.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/byte_chain.h"
#include "base/env.h"
#include "base/table_sizes.h"
#include "server/connection/replies.h"

namespace quoris::server {

class ReplyGroups {
 public:
  struct Group {
    SessionId session{0};
    uint64_t first_slot = 0;
    uint64_t end = 0;  // the session's commands before this one belong to the group
    uint64_t began_ns = 0;
    uint64_t due_ns = 0;  // when the delayed first reply has to leave; 0 if none is delayed
    uint32_t open = 0;    // the requests that have not ended
    std::string first_reply = {};
  };

  using Handle = std::list<Group>::iterator;

  ReplyGroups(const Env& env, Replies& replies) : env_(env), replies_(replies) {}

  // Adds the slot of the session's running command to a group, if that is worthwhile. The result
  // must be passed to fill(). `open_requests` counts those of the whole node. A command that has
  // run on this node passes its reply as `known_reply`, because fill() will not see it. A
  // segment, which joins after its commands have run, passes the number of the last one.
  [[nodiscard]] Handle join(Session& session, SlotId slot, size_t open_requests, uint64_t now_ns,
                            const ByteChain* known_reply = nullptr,
                            std::optional<uint64_t> last_command = {});

  // Replies::fill(), now or when the group is complete.
  void fill(Handle group, SlotId slot, std::string&& reply);

  void report_tables(TableSizes& tables) const {
    tables.add("reply_groups", open_.size() + delayed_.size());
    tables.add("reply_group_clients", newest_.size());
  }

 private:
  [[nodiscard]] Handle none() { return open_.end(); }

  void delay(Handle group, std::string&& reply);
  void release(Handle group);
  void release_overdue();

  Env env_;
  Replies& replies_;
  std::list<Group> open_;
  std::list<Group> delayed_;                      // the groups whose `due_ns` is set
  std::unordered_map<SessionId, Handle> newest_;  // each session's newest group
  Handle last_joined_ = open_.end();
  bool has_timer_ = false;
};

}  // namespace quoris::server
