// RoleFile: quoris.role, in which a standalone node keeps its role as one of two sites.
//
// Without it, a restart would follow the configuration: a demoted node would take writes again, and
// a promoted one would follow its former source. The file exists once the node has taken part in
// FAILOVER, has followed Quoris, or has refused a source that lost its data. Any other node that
// follows Redis forgets REPLICAOF, as Redis does.
#pragma once

#include <optional>
#include <string>

#include "base/disk.h"
#include "base/result.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {

class Runtime;
class Storage;

// Fails if `directory` is a standalone standby's. A cluster formed from it would accept writes.
[[nodiscard]] Status check_not_standby(Disk& disk, const std::string& directory);

class RoleFile {
 public:
  RoleFile(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Replaces the setting `replicaof`, unless an operator has changed it. Returns the stored source,
  // if it applies. Called once, at the start.
  [[nodiscard]] Result<std::optional<SourceSetting>> load();

  [[nodiscard]] bool exists() const { return !stored_.empty(); }

  void note_config_rewrite();

  // The role is durable when this returns. It blocks only if the role has changed.
  [[nodiscard]] Status store(const std::optional<SourceSetting>& source);

 private:
  Runtime& runtime_;
  Storage& storage_;
  std::string configured_;  // `replicaof` at the start, or at the last CONFIG REWRITE
  std::string peer_;        // the last source
  std::string stored_;      // the file's text
};

}  // namespace quoris::server
