// Site: the masters that together hold all keys of a server, a Quoris cluster or a Redis Cluster.
//
// Only a Redis Cluster has several, because any Quoris node serves all keys. There, a call that
// fails or is redirected is repeated with a new slot table, which any known node may supply.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/common/client.h"

namespace quoris::tools {

class Site {
 public:
  // Gets a node, and the positions of the keys that this node serves, in ascending order.
  using ShardVisitor = std::function<Status(Client&, std::span<const size_t>)>;

  // `entry` outlives this. It is the only master until discover() has found a Redis Cluster.
  explicit Site(Client& entry) : entry_(entry), masters_{&entry} {}

  [[nodiscard]] Status discover();

  // Like discover(), but a Redis Cluster of one shard is still reached at the given address.
  // A sharded Quoris cluster is asked for relaxed order.
  [[nodiscard]] Status discover_if_sharded();

  // Reads the slot table again, if there is one.
  [[nodiscard]] Status refresh();

  // Repeats `attempt` after a refresh() while it fails with Errc::io.
  [[nodiscard]] Status retry(const std::function<Status()>& attempt);

  // See Client::select().
  [[nodiscard]] Status select(DbIndex db);

  // These visitors get clients with the database selected. A visit that fails with Errc::io may be
  // repeated, at another node too.
  [[nodiscard]] Status for_each_shard(std::span<const std::string_view> keys,
                                      const ShardVisitor& visit);
  [[nodiscard]] Status with_key(std::string_view key, const std::function<Status(Client&)>& visit);
  [[nodiscard]] Status for_each_master(const std::function<Status(Client&)>& visit);

  // Sends the command once for each key. The replies may be permanent errors of the server's.
  [[nodiscard]] Result<std::vector<resp::Value>> call_each(std::vector<std::string_view> command,
                                                           std::span<const std::string_view> keys);

  // Includes masters without slots, which may be importing their first. Clients live as long as
  // the site, but refresh() changes the list.
  [[nodiscard]] std::vector<Client*> masters() const { return masters_; }

  [[nodiscard]] Client& owner_of(std::string_view key) const;

  [[nodiscard]] bool is_redis_cluster() const { return !slots_.empty(); }

  // Counts failed calls and changes of the slot table. After either, a scan may have missed keys.
  [[nodiscard]] uint64_t disturbances() const;

  // Why a call is being repeated; empty if none is.
  [[nodiscard]] const std::string& problem() const {
    return problem_.empty() ? entry_.problem() : problem_;
  }

 private:
  [[nodiscard]] Client& node_at(const HostPort& address, Client::Mode mode = Client::Mode::shard);
  [[nodiscard]] Status read_slots(Client& node);
  [[nodiscard]] Status add_empty_masters(const Client& node, std::string_view table,
                                         const std::set<std::string>& ids,
                                         std::vector<Client*>& masters);
  [[nodiscard]] Status follow_redirects(std::span<const std::string_view> keys,
                                        std::vector<Client*>& nodes);
  [[nodiscard]] Status visit_nodes(std::vector<Client*>& nodes, const ShardVisitor& visit);

  Client& entry_;
  std::map<std::pair<HostPort, Client::Mode>, Client> nodes_;
  std::vector<Client*> masters_;
  std::vector<Client*> slots_;
  std::vector<Client*> known_;  // replicas too
  std::set<std::string> known_ids_;
  DbIndex db_{0};
  uint64_t table_changes_ = 0;
  std::string problem_;
};

[[nodiscard]] bool describes_redis_cluster(const resp::Value& info);

// Fails if the server is one of several shards of a Redis Cluster.
[[nodiscard]] Status refuse_one_shard(Client& server);

}  // namespace quoris::tools
