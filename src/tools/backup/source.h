// BackupSource: the server or cluster that is backed up, and the addresses at which it answers.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/fields.h"
#include "tools/backup/backup.h"
#include "tools/common/download.h"

namespace quoris::tools {

// The members that the source has listed last.
struct KnownMembers {
  std::vector<std::string> from = {};  // the addresses of --from that led to them
  std::vector<std::string> ids = {};
  std::vector<std::string> addresses = {};
  std::string cluster_id =
      {};  // empty if unknown; not in kFields, so that stored files without it open

  bool operator==(const KnownMembers&) const = default;

  static constexpr FieldList<&KnownMembers::from, &KnownMembers::ids, &KnownMembers::addresses>
      kFields{};
};

class BackupSource {
 public:
  BackupSource(const BackupEnvironment& environment, const BackupOptions& options);

  // Starts `manifest` afresh with all but the keys. Returns the address that has answered.
  [[nodiscard]] Result<HostPort> read_metadata(
      Manifest& manifest, const std::function<void()>& on_wait = [] {});

  void try_last(HostPort address);

  // Accepts only the source of an earlier run. Its members are fallbacks, unless --from differs.
  void resume(const KnownMembers& earlier);

  // Called for a full copy that has a new history and no keys. A Redis has no lasting identity, so
  // it then counts as another server, unless --new-source has just accepted it.
  [[nodiscard]] Status check_empty_history();

  // A full copy has been stored.
  void note_copy() { is_accepted_ = false; }

  [[nodiscard]] const KnownMembers& known() const { return known_; }

  Client::Options client;

 private:
  [[nodiscard]] Status read_metadata_of(Client& server, Manifest& manifest);
  [[nodiscard]] Status read_members(Client& server);
  [[nodiscard]] Status check_identity(Client& server, const resp::Value& nodes);
  [[nodiscard]] bool is_fallback(const HostPort& address) const;

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  std::set<std::string> members_;  // all ids that this run has seen
  KnownMembers known_;
  bool is_accepted_ = false;  // by --new-source, since the last full copy
};

// Fails if the download has failed, or could not be restored.
[[nodiscard]] Status add_to_manifest(const Download& download, Manifest& manifest);

}  // namespace quoris::tools
