// BackupSource: the server or cluster that is backed up, and the addresses at which it answers.
#pragma once

#include <functional>
#include <optional>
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

  // Returns the cluster id and the node ids; none for a Redis.
  [[nodiscard]] std::vector<std::string> identities() const;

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

  // Reads the clock and restored_from() again.
  [[nodiscard]] Status refresh(Client& server);

  // The source's time. Only if it tells none, this machine's.
  [[nodiscard]] int64_t now_ms() const;

  // The name of the state from which the source was restored, or an empty string.
  [[nodiscard]] const std::string& restored_from() const { return restored_from_; }

  // The position of its replication stream at the last reading. Without a stream, no id.
  [[nodiscard]] const std::string& stream_id() const { return stream_id_; }

  [[nodiscard]] uint64_t stream_offset() const { return stream_offset_; }

  // The source is another one than before, and was restored from the backup's newest state.
  [[nodiscard]] bool is_continuation() const { return is_continuation_; }

  void try_last(HostPort address);

  // Accepts only the source of an earlier run. Its members are fallbacks, unless --from differs.
  void resume(const KnownMembers& earlier);

  // Called for a full copy that has a new history and no keys. A Redis has no lasting identity, so
  // it then counts as another server, unless --new-source has just accepted it.
  [[nodiscard]] Status check_empty_history();

  // A full copy has been stored.
  void note_copy() { is_accepted_ = is_continuation_ = false; }

  [[nodiscard]] const KnownMembers& known() const { return known_; }

  Client::Options client;
  // Returns the name of the backup's newest state.
  std::function<std::string()> newest_state = [] { return std::string(); };

 private:
  [[nodiscard]] Status read_metadata_of(Client& server, Manifest& manifest);
  [[nodiscard]] Status read_clock(Client& server);
  [[nodiscard]] Status read_stream(Client& server, const resp::Value& replication);
  [[nodiscard]] Status read_members(Client& server);
  [[nodiscard]] Status check_identity(Client& server, const resp::Value& nodes);
  [[nodiscard]] bool is_fallback(const HostPort& address) const;

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  std::set<std::string> members_;  // all ids that this run has seen
  KnownMembers known_;
  std::optional<int64_t> clock_lead_us_;  // of the source's clock over the monotonic one
  std::string restored_from_;
  std::string stream_id_;
  uint64_t stream_offset_ = 0;
  bool is_accepted_ = false;  // as another source, since the last full copy
  bool is_continuation_ = false;
};

// Fails if the download has failed, or could not be restored.
[[nodiscard]] Status add_to_manifest(const Download& download, Manifest& manifest);

}  // namespace quoris::tools
