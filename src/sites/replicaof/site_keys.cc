#include "sites/replicaof/site_keys.h"

#include <algorithm>

#include "cluster/member/member.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/link_marker_key.h"

namespace quoris::server {

bool holds_keys(Storage& storage) {
  return std::ranges::any_of(storage.store().created(), [&storage](DbIndex db) {
    store::Keyspace& keyspace = storage.store().db(db);
    return storage.holds_client_keys(db) && keyspace.size() > store::link_markers_in(keyspace);
  });
}

bool do_peers_report_keys(Runtime& runtime) {
  const member::Member* const cluster = runtime.cluster();
  return cluster != nullptr &&
         std::ranges::any_of(cluster->map().members, [cluster](const topology::Member& member) {
           return member.number != cluster->number() && member.state == topology::MemberState::up &&
                  cluster->details(member.number).keys.value_or(0) > 0;
         });
}

}  // namespace quoris::server
