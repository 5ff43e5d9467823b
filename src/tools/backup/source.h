// BackupSource: the server or cluster that is backed up, and the addresses at which it answers.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "tools/backup/backup.h"
#include "tools/common/download.h"

namespace quoris::tools {

class BackupSource {
 public:
  BackupSource(const BackupEnvironment& environment, const BackupOptions& options);

  // Starts `manifest` afresh with all but the keys. Returns the address that has answered.
  [[nodiscard]] Result<HostPort> read_metadata(
      Manifest& manifest, const std::function<void()>& on_wait = [] {});

  void try_last(HostPort address);

  Client::Options client;

 private:
  [[nodiscard]] Status read_members(Client& server);

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  std::set<std::string> members_;
};

// Fails if the download has failed, or could not be restored.
[[nodiscard]] Status add_to_manifest(const Download& download, Manifest& manifest);

}  // namespace quoris::tools
