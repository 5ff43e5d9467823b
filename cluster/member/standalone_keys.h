// StandaloneKeys: the keys that this node had of its own before the cluster kept its data together.
//
// They lie aside in a database that no command sees. Slice by slice the server gives them to the
// primaries of the cluster as whole writes (cluster/data/whole_writes.h) under their own versions,
// and removes here what was taken (server/routing/key_merge.h). What is given twice is taken once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "store/outbox.h"
#include "store/store.h"
#include "store/version.h"

namespace quoris::member {

class Member;

// A node that runs alone, and members of older builds, stamp writes without a number, so two of
// them may have one version for two writes. Of these the lower node number's is to win, and each
// needs a version of its own.
[[nodiscard]] store::Version version_in_cluster(store::Version version, NodeNumber owner);

class StandaloneKeys {
 public:
  // All outlive this.
  StandaloneKeys(const Member& member, store::Store& store, store::Outbox& outbox)
      : member_(member), store_(store), outbox_(outbox) {}

  // Puts aside what stands in database 0: from now on that is a partition. `now_ms`: see
  // data_time.h. REQUIRES: the map shares data, and the node has no copies yet.
  void move_to_standalone_db(int64_t now_ms);

  [[nodiscard]] uint64_t size() const;

  // Keys of one partition.
  struct Share {
    PartitionIndex partition{0};
    std::string writes;  // take() takes them there
    std::vector<std::string> keys;
  };

  // Returns the keys behind those of the last call; behind the last key it begins again.
  [[nodiscard]] std::vector<Share> next_slice();
  // Removes keys here that their primary has taken.
  void remove(const std::vector<std::string>& keys, int64_t now_ms);

  // Takes what another member had of its own. False: it makes no sense.
  [[nodiscard]] bool take(PartitionIndex partition, std::string_view writes);

 private:
  [[nodiscard]] uint16_t partitions() const;
  [[nodiscard]] DbIndex standalone_db() const;

  const Member& member_;
  store::Store& store_;
  store::Outbox& outbox_;
  uint64_t cursor_ = 0;  // of the walk through them
};

}  // namespace quoris::member
