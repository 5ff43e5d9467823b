// RoleFile: quoris.role, in which a standalone node keeps its role as one of two sites.
//
// Without it, a restart would follow the configuration: a demoted node would take writes again, and
// a promoted one would follow its former source. The file exists once the node has been given a
// source by REPLICAOF, has taken part in FAILOVER, has followed Quoris, or has refused a source
// that lost its data.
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

  // Returns true if the role comes from REPLICAOF, and its source is not known to be Quoris.
  [[nodiscard]] bool is_plain() const { return is_plain_; }

  // Applies from the next store().
  void set_plain(bool is_plain) { is_plain_ = is_plain; }

  void note_config_rewrite();

  // The role is durable when this returns. It blocks only if the role has changed.
  [[nodiscard]] Status store(const std::optional<SourceSetting>& source);

 private:
  Runtime& runtime_;
  Storage& storage_;
  std::string configured_;  // `replicaof` at the start, or at the last CONFIG REWRITE
  std::string peer_;        // the last source
  std::string stored_;      // the file's text
  bool is_plain_ = false;
};

}  // namespace quoris::server
