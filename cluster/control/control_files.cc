// Control: the files that it keeps, as the node's file watch sees them.
#include "base/planted.h"
#include "cluster/control/control.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"

namespace quoris::control {

Result<std::string_view> Control::rewrite_lost_files(bool is_damaged) {
  if (phase_ != Phase::member || QUORIS_PLANTED("files: Raft's files are not rewritten")) {
    return std::string_view();
  }
  const std::string_view lost = storage_->find_lost_file();
  if (!lost.empty() || is_damaged) {
    raft_->persist_all();
    pump_soon();
  }
  Disk& disk = context_.env.disk;
  const bool lacks_node_file = disk.is_lost(persistence::join(self_.directory, kNodeFileName), 1);
  if (!lacks_node_file && !is_damaged) return lost;
  if (const Status saved = self_.save(disk); !saved) return saved.error();
  return lacks_node_file ? kNodeFileName : lost;
}

bool Control::persist_map(LogIndex version) {
  if (raft_ == nullptr || storage_ == nullptr) return false;
  if (storage_->durable_commit() >= version) return true;
  if (raft_->has_commit_to_note() && raft_->committed_entry().index >= version) {
    raft_->note_commit();
    pump_soon();
  }
  return false;
}

std::vector<persistence::StoredFile> Control::stored_files() const {
  if (phase_ != Phase::member) return {};
  std::vector<persistence::StoredFile> files = storage_->stored_files();
  files.push_back({.name = kNodeFileName, .check = &persistence::is_intact_record});
  return files;
}

}  // namespace quoris::control
