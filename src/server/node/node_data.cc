// Node: its data: from the start until it is served, and who may change it.
#include "cluster/member/member.h"
#include "server/admin/monitoring/keyspace_figures.h"
#include "server/node/node.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

void Node::prepare(persistence::Recovery::Options& recovery) {
  if (cluster_ != nullptr) cluster_->set_loading(true);
  if (shared_data_) shared_data_->watch(recovery);
}

void Node::data_is_ready() {
  refresh_time();
  has_loaded_ = true;
  if (shared_data_) {
    if (shared_data_->is_wanted()) {
      share_data();
    } else {
      is_merging_ = shared_data_->has_found_copies();
    }
    cluster_->set_keys(held_keys(*this));
    cluster_->set_loading(false);
  }
  if (!is_merging_) tell_ready();
  // It may take as long as until other members are there.
  edge_.on_serving();
}

void Node::tell_ready() { log_.write(LogLevel::notice, "Ready to accept connections"); }

void Node::share_data() {
  shared_data_->begin();
  serves_shared_data_ = true;
  notifications_.name_one_database();
  tracking_.follow_others();
  is_merging_ = cluster_->map().is_merging();
}

// Members that have answered from their own keys may begin to bring them together while they run,
// and all of them see in the map when that is over.
void Node::look_for_merge() {
  if (!shared_data_ || !has_loaded_ || sealed_) return;
  if (!serves_shared_data_) {
    if (stopping_ || !shared_data_->is_wanted()) return;
    // What clients have begun was about other data.
    for (Session* session : clients_.all()) session->close_now();
    share_data();
    outbox_.end_turn();
    if (!is_merging_) tell_ready();
  } else if (is_merging_ && !cluster_->map().is_merging()) {
    is_merging_ = false;
    shared_data_->handover().end();
    tell_ready();
  }
}

// Expiry, eviction and defragmentation by themselves: not while the data is loaded, nor when its
// changes can't be kept.
bool Node::may_change_data() const {
  if (is_loading() || sealed_) return false;
  return !durability_.log_fails();
}

}  // namespace quoris::server
