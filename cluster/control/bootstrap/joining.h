// The two sides of JOIN. A new node asks any member, which proposes AddMember and, once that is
// applied, answers with the new node's number and the map.
#pragma once

#include <map>
#include <set>

#include "base/log_limiter.h"
#include "cluster/control/peer_directory.h"
#include "cluster/control/proposal_result.h"

namespace quoris::control {

// The new node's side.
class Joiner {
 public:
  // The cluster's map once this node is admitted and has saved its number; until then nothing.
  // An error means that it could not save the number and has to exit.
  using Progress = Result<std::optional<topology::ClusterMap>>;

  Joiner(const Context& context, Self& self, bus::Links& links)
      : context_(context), self_(self), links_(links), channel_(links) {}

  [[nodiscard]] uint64_t due_us() const { return due_us_; }

  void ask_soon() { due_us_ = 0; }

  void ask();
  // Logs nothing about seeds without a cluster if `may_bootstrap`: SeedBootstrap reports those.
  [[nodiscard]] Progress on_answer(const bus::Sender& from, const JoinAnswer& answer,
                                   bool may_bootstrap);

  void on_link_down(bus::PeerId peer) { arriving_maps_.erase(peer); }

  // Called when a member says that another node with this name is connected. If that lasts, this
  // node stops asking, or it would replace that node during its next restart.
  void on_name_in_use(NodeNumber refuser);

  // False if the last refusal gave the same reason, so that each is logged once.
  [[nodiscard]] bool is_new_refusal(const std::string& why) {
    return std::exchange(last_refusal_, why) != why;
  }

 private:
  [[nodiscard]] Progress accept_map(const bus::Sender& from, std::string_view encoded_map);
  void warn_if_unanswered();

  const Context& context_;
  Self& self_;
  bus::Links& links_;
  bus::Channel<ControlMessages> channel_;
  std::optional<uint64_t> unanswered_since_us_;
  uint64_t due_us_ = 0;
  std::string last_refusal_;
  std::map<NodeNumber, uint32_t> name_refusals_;  // by member
  uint64_t first_name_refusal_us_ = 0;
  bool is_duplicate_ = false;
  std::map<bus::PeerId, std::string> arriving_maps_;  // the pieces received so far
};

// The member's side.
class JoinHandler {
 public:
  JoinHandler(const Context& context, Self& self, bus::Links& links, ProposeChange propose)
      : context_(context),
        self_(self),
        links_(links),
        channel_(links),
        propose_(std::move(propose)) {}

  void on_request(const bus::Sender& from, const JoinRequest& request);

 private:
  void answer(bus::PeerId guest, const ProposalResult& result);
  void refuse(bus::PeerId guest, const JoinAnswer& refusal);
  void send_map(bus::PeerId guest, NodeNumber number);

  const Context& context_;
  Self& self_;
  bus::Links& links_;
  bus::Channel<ControlMessages> channel_;
  ProposeChange propose_;
  std::set<std::string> joining_;  // identities whose AddMember is pending
  LogLimiter refused_;             // by new node and reason
};

}  // namespace quoris::control
