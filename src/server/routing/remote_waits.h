// RemoteWaits: blocking commands (BLPOP and its like) on keys that are a partition's, be it of
// another node.
//
// Such a command is asked at the primary. If it finds nothing there, the client waits here, and the
// primary remembers for which node a key is waited for; when the key is filled it says so.
//
// Clients that would take the same elements stand in one line. Only the first of a line asks again,
// and the next one when the first has left it: so they are served in the order of their arrival at
// this node. A client whose time is up while it asks is answered when the answer has come, or an
// element that was taken for it would be lost.
//
// A primary's word can get lost with a link or with the primary, so each line looks at its key now
// and then. A look takes nothing, so it can't end as uncertain. Consumers of a stream's group have
// to run their command for it. Lines with CLAIM do so more often, because no primary reports that
// an entry has become idle.
//
// Limits: one command per session. A primary remembers kInterestsMax keys; others are found filled
// by the next look.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "cluster/member/contract/request.h"
#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/connection/session.h"
#include "server/exec/wait_again.h"
#include "server/routing/remote_request.h"
#include "store/writer.h"

namespace quoris::server {

class Connections;
class Exec;
class Router;
class Runtime;
class SharedData;

class RemoteWaits final : public store::KeyWaiters {
 public:
  RemoteWaits(Runtime& runtime, Connections& connections, Exec& exec, SharedData& shared,
              Router& router)
      : runtime_(runtime),
        connections_(connections),
        exec_(exec),
        shared_(shared),
        router_(router) {}

  // --- where the client is ----------------------------------------------------------------------
  // REQUIRES: the session is not blocked.
  void ask(Session& session, PartitionIndex partition, const command::Command& command,
           std::span<const std::string_view> arguments);

  // A primary says that the key was filled.
  void wake(std::string_view key);

  // The session waits, and a primary may be taking an element for it at this moment.
  [[nodiscard]] bool asks(SessionId id) const {
    const auto found = waits_.find(id);
    return found != waits_.end() && found->second.may_take();
  }

  // Ends the session's wait when the primary has answered, unless it gives an element: that would
  // be lost. False: nothing was asked, and the wait can end at once.
  [[nodiscard]] bool end_when_answered(SessionId id, UnblockReason reason);

  // Ends all waits with an error, because this node is isolated. A wait for which a primary may be
  // taking an element ends when that request does.
  void fail_all();

  // The session is going away.
  void forget(SessionId id);

  // --- where the keys are -----------------------------------------------------------------------
  void note_interest(NodeNumber node, DbIndex db, std::span<const std::string_view> keys);

  // --- KeyWaiters
  void key_filled(DbIndex db, std::string_view key) override;

  void dbs_swapped(DbIndex /*a*/, DbIndex /*b*/) override {}  // not in a cluster

 private:
  static constexpr size_t kInterestsMax = 100'000;

  // What the clients of one line have in common, beside a key.
  struct WaitQueue {
    uint8_t type = 0;
    std::string group;  // of a stream's consumers
    std::string claim;  // their min-idle-time, see WaitAgain::claim()

    auto operator<=>(const WaitQueue&) const = default;
  };

  struct Wait {
    uint64_t ticket = 0;  // order of arrival
    PartitionIndex partition{0};
    std::vector<std::string> words;  // of the command
    std::vector<size_t> keys;        // which of them
    WaitAgain again;
    uint8_t type = 0;                  // of the values that it waits for
    std::deque<std::string> filled;    // keys that it is to ask for, in the order of filling
    std::deque<std::string> unseen{};  // keys that it is to look at, behind those
    bool is_read = false;
    bool is_muted = false;
    bool asks = false;
    bool only_looks = false;
    std::string asked{};                  // the key that it asks for, or did last
    std::optional<UnblockReason> over{};  // it ends so when what it asks is answered
    std::string reply;                    // what it waited for

    [[nodiscard]] bool awaits(std::string_view key) const;

    [[nodiscard]] bool may_take() const { return asks && !only_looks; }

    [[nodiscard]] bool is_for_stream() const { return type == raw(store::Type::stream); }

    // True if it reads a stream without a group. It takes nothing from others, so it has no line.
    [[nodiscard]] bool is_reader() const { return is_for_stream() && again.group().empty(); }

    [[nodiscard]] WaitQueue queue() const {
      return {
          .type = type, .group = std::string(again.group()), .claim = std::string(again.claim())};
    }

    void note_filled(std::string_view key);
    void note_unseen(std::string_view key);
  };

  using Waits = std::map<SessionId, Wait>;

  void begin(SlotId slot, Wait wait, const BlockingAnswer& answer);
  [[nodiscard]] static std::vector<std::string_view> words_for(const Wait& wait,
                                                               const std::string& key);
  void ask_again(SessionId id);
  void on_answer(SessionId id, uint64_t ticket, member::Outcome outcome, std::string&& reply);
  void serve(SessionId id, std::string&& reply);
  void end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason);
  void look_again_later();
  void retry_claims_later();
  void look_again(bool claims_only = false);
  // Lets the first of the line ask for the key. Tickets up to `behind` are passed over.
  void wake_queue(std::string_view key, const WaitQueue& queue, uint64_t behind = 0);
  void end_after(uint64_t timeout_us, SessionId id, uint64_t ticket);

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  Router& router_;
  Waits waits_;
  uint64_t last_ticket_ = 0;
  bool looks_again_ = false;
  bool retries_claims_ = false;
  // Commands whose first answer is under way, by ticket. They note which of their words were
  // filled meanwhile, because what a primary says of a key may overtake its answer.
  std::map<uint64_t, Wait> beginning_;
  std::map<std::pair<DbIndex, std::string>, std::set<NodeNumber>> interests_;
};

}  // namespace quoris::server
