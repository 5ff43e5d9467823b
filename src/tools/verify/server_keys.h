// ServerKeys: reads the keys of a server, a Quoris cluster or a Redis Cluster.
//
// Small values are read by pipelined DUMPs, and large ones in pages (paged_values.h).
// Errc::unsupported means that the user may not read.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/client.h"
#include "tools/verify/fingerprint.h"

namespace quoris::tools {

struct KeyRead {
  std::string_view name;
  std::optional<uint64_t> size =
      std::nullopt;  // an estimate; if there is none, the server is asked
  Fingerprint* out = nullptr;
};

class ServerKeys {
 public:
  using PageVisitor = std::function<Status(std::vector<std::string>& names)>;

  explicit ServerKeys(Client& client) : client_(client), shards_{&client} {}

  // Finds the shards of a Redis Cluster, and returns the databases that may have keys.
  [[nodiscard]] Result<std::set<DbIndex>> discover();

  // A database that the server lacks reads as empty.
  [[nodiscard]] Status select(DbIndex db);

  // May visit a key twice. The visitor may select another database.
  [[nodiscard]] Status scan(DbIndex db, const PageVisitor& visit);

  [[nodiscard]] Status read(std::span<const KeyRead> keys);

  // Removes the names of the keys that exist.
  [[nodiscard]] Status keep_missing(std::vector<std::string>& names);

  [[nodiscard]] Client& shard_of(std::string_view key) const;

 private:
  [[nodiscard]] Status discover_shards();
  [[nodiscard]] Status read_shard(Client& shard, std::vector<KeyRead>& keys);
  [[nodiscard]] Status read_large(Client& shard, const KeyRead& key);
  [[nodiscard]] Status read_expiry(Client& shard, std::span<const KeyRead> keys);

  Client& client_;
  std::list<Client> primaries_;  // of a Redis Cluster
  std::vector<Client*> shards_;
  std::vector<Client*> slots_;
  bool has_database_ = true;
  bool has_pexpiretime_ = true;
};

}  // namespace quoris::tools
