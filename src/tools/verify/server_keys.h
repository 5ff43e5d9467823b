// ServerKeys: reads the keys of a server, a Quoris cluster or a Redis Cluster.
//
// Small values are read by pipelined DUMPs, and large ones in pages (paged_values.h).
// Errc::unsupported means that the user may not read.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/site.h"
#include "tools/verify/fingerprint.h"

namespace quoris::tools {

struct KeyRead {
  std::string_view name;
  std::optional<uint64_t> size =
      std::nullopt;  // an estimate; if there is none, the server is asked
  Fingerprint* out = nullptr;
  // If set, it gets the value in RDB form, and `out` tells only whether the key exists and when it
  // expires. It stays empty for a large value that has pages, whose type `out` then names.
  std::string* payload = nullptr;
};

class ServerKeys {
 public:
  using PageVisitor = std::function<Status(std::vector<std::string>& names)>;

  // With `tries_mget`, small strings are read by MGET, which costs a server far less than DUMP.
  explicit ServerKeys(Site& site, bool tries_mget = false) : site_(site), tries_mget_(tries_mget) {}

  // Finds the shards of a Redis Cluster, and returns the databases that may have keys.
  [[nodiscard]] Result<std::set<DbIndex>> discover();

  // A database that the server lacks reads as empty.
  [[nodiscard]] Status select(DbIndex db);

  // May visit a key twice, and miss keys if the site is disturbed. The visitor may select another
  // database. A `type` selects keys, and needs Redis 6.
  [[nodiscard]] Status scan(DbIndex db, const PageVisitor& visit, std::string_view type = {});

  // Sets the sizes that are missing.
  [[nodiscard]] Status estimate_sizes(std::span<KeyRead> keys);

  [[nodiscard]] Status read(std::span<KeyRead> keys);

  // Removes the names of the keys that exist.
  [[nodiscard]] Status keep_missing(std::vector<std::string>& names);

  [[nodiscard]] Site& site() const { return site_; }

  // Returns false once the server has refused PEXPIRETIME.
  [[nodiscard]] bool has_exact_times() const { return has_pexpiretime_; }

 private:
  [[nodiscard]] Status read_shard(Client& shard, std::vector<KeyRead>& keys);
  [[nodiscard]] Status read_small(Client& shard, std::vector<KeyRead> keys);
  [[nodiscard]] Status read_large(Client& shard, const KeyRead& key);
  [[nodiscard]] Status read_expiry(Client& shard, std::span<const KeyRead> keys);

  Site& site_;
  bool tries_mget_;
  bool has_database_ = true;
  bool has_pexpiretime_ = true;
};

}  // namespace quoris::tools
