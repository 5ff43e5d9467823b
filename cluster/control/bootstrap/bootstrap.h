// Bootstrap: makes this node a member. It resumes as the member that the data directory names,
// creates a cluster, or joins one. Every error that it returns means that the process must exit.
#pragma once

#include "cluster/control/bootstrap/forming.h"
#include "cluster/control/bootstrap/joining.h"
#include "cluster/control/bootstrap/seed_bootstrap.h"
#include "cluster/control/start_config.h"
#include "cluster/raft/raft_storage.h"

namespace quoris::control {

// Returns the error with which Bootstrap::load() would refuse `config`. Only reads, so a node may
// be running in the directory. Damaged files pass, because a member refills from its peers.
[[nodiscard]] Status check_start(Disk& disk, const std::string& directory,
                                 const StartConfig& config);

class Bootstrap {
 public:
  // Holds the state to start Raft with, if the call has given this node its number and a map.
  using Progress = Result<std::optional<raft::StoredState>>;

  Bootstrap(const Context& context, Self& self, topology::ClusterMap& map, bus::Links& links,
            PeerDirectory& peers, Forming& forming, StartConfig config)
      : context_(context),
        self_(self),
        map_(map),
        peers_(peers),
        forming_(forming),
        config_(std::move(config)),
        seeds_(context, self, links, config_.bootstraps_with_seeds),
        joiner_(context, self, links) {}

  // Reads the data directory, saves the new boot number, and opens Raft's files as `storage`.
  [[nodiscard]] Progress load(raft::StorageOwner& owner,
                              std::unique_ptr<raft::RaftStorage>& storage);
  // Sends JOIN to the seeds, and creates the cluster if they have chosen this node to do so.
  [[nodiscard]] Progress ask_seeds(raft::RaftStorage& storage);
  [[nodiscard]] Progress on_join_answer(const bus::Sender& from, const JoinAnswer& answer);
  // `is_trusted` is false if the refusal comes from a peer that has not proved the secret.
  [[nodiscard]] Status on_refused(const bus::RefusalReport& report, bool is_trusted);

  [[nodiscard]] uint64_t due_us() const { return joiner_.due_us(); }

  [[nodiscard]] SeedBootstrap& seeds() { return seeds_; }

  [[nodiscard]] Joiner& joiner() { return joiner_; }

 private:
  [[nodiscard]] Progress store_new_cluster(raft::RaftStorage& storage,
                                           const raft::SnapshotPtr& first);

  const Context& context_;
  Self& self_;
  topology::ClusterMap& map_;
  PeerDirectory& peers_;
  Forming& forming_;
  StartConfig config_;
  SeedBootstrap seeds_;
  Joiner joiner_;
  raft::StoredState stored_;  // held until the node has joined
};

}  // namespace quoris::control
