#include "cluster/member/expiring_files.h"

#include <memory>

#include "base/units.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/data/replica/discarded_writes.h"
#include "persistence/cut_tail.h"
#include "persistence/paths.h"

namespace quoris::member {
namespace {

// A new file is noticed, and so expires, at most this fraction of the retention late.
constexpr uint64_t kListingsPerRetention = 20;

}  // namespace

void ExpiringFiles::tick(const Situation& situation) {
  expire_set_aside(situation);
  if (has_job_) return;
  note_listing(situation.now_ns);
  std::vector<std::string> due;
  for (const auto& [name, seen] : discarded_) {
    if (situation.now_ns - seen.since_ns >= situation.retention_ns) due.push_back(name);
  }
  if (!due.empty() && situation.is_data_safe()) return remove_discarded(std::move(due));
  if (situation.now_ns - listed_ns_ < situation.retention_ns / kListingsPerRetention) return;
  listed_ns_ = situation.now_ns;
  list_discarded();
}

void ExpiringFiles::expire_set_aside(const Situation& situation) {
  const bool is_old = situation.now_ns - started_ns_ >= situation.retention_ns;
  if (is_set_aside_gone_ || !(is_old || situation.is_disk_short) || !situation.is_data_safe())
    return;
  is_set_aside_gone_ = true;
  if (!control::delete_set_aside(disk_, directory_)) return;
  log_.write(LogLevel::notice,
             "cluster: deleting the files in {}, because {} and all replicas are in sync",
             control::kSetAsideName, is_old ? "restore-retention is over" : "the disk is short");
}

void ExpiringFiles::note_listing(uint64_t now_ns) {
  std::erase_if(discarded_, [this](const auto& file) {
    const auto listed = listing_.find(file.first);
    return listed == listing_.end() || listed->second != file.second.bytes;
  });
  for (const auto& [name, bytes] : listing_) {
    discarded_.try_emplace(name, Sighting{.bytes = bytes, .since_ns = now_ns});
  }
}

void ExpiringFiles::list_discarded() {
  has_job_ = true;
  // Shared with the job, which may outlive this object.
  const auto sizes = std::make_shared<Sizes>();
  disk_.submit(
      [&disk = disk_, directory = directory_, sizes]() -> Status {
        const auto names = disk.list(directory);
        if (!names) return names.error();
        for (const std::string& name : *names) {
          if (!data::is_discarded_file(name) && !persistence::parse_cut_name(name)) continue;
          const auto file = disk.open(persistence::join(directory, name), Disk::Open::read);
          const Result<uint64_t> size = file ? (*file)->size() : Result<uint64_t>(file.error());
          (*sizes)[name] = size ? *size : 0;
        }
        return ok();
      },
      [self = self_.ref(), sizes](const Status& status) {
        ExpiringFiles* const files = self.get();
        if (files == nullptr) return;
        files->has_job_ = false;
        if (status) files->listing_ = std::move(*sizes);
      });
}

// The next listing finds a file again that could not be removed.
void ExpiringFiles::remove_discarded(std::vector<std::string> names) {
  for (const std::string& name : names) {
    listing_.erase(name);
    discarded_.erase(name);
    log_.write(LogLevel::notice,
               "deleting {}, because restore-retention is over and no write is missing", name);
  }
  has_job_ = true;
  disk_.submit(
      [&disk = disk_, directory = directory_, names = std::move(names)]() -> Status {
        for (const std::string& name : names) {
          static_cast<void>(disk.remove(persistence::join(directory, name)));
        }
        return disk.sync_directory(directory);
      },
      [self = self_.ref()](const Status& /*status*/) {
        if (ExpiringFiles* const files = self.get()) files->has_job_ = false;
      });
}

}  // namespace quoris::member
