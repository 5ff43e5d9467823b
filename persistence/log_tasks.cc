#include "persistence/log_tasks.h"

#include "base/planted.h"
#include "persistence/paths.h"

namespace quoris::persistence {

namespace {

Status write_bytes(Segment& segment, LogPosition at, const LogBuffer::Pieces& bytes) {
  if (bytes.views.empty()) return ok();
  return segment.files.writing->write_at(segment_offset(segment.head.begin, at), bytes.views);
}

Status begin_and_write(Disk& disk, const WriteTask& task) {
  Segment& segment = *task.segment;
  if (!task.prepared_path.empty()) {
    if (Status begun = write_segment_head(*segment.files.writing, segment.head); !begun)
      return begun;
    if (Status renamed = disk.rename(task.prepared_path, segment.path); !renamed) return renamed;
  }
  return write_bytes(segment, task.at, task.bytes);
}

Status open_for_writing(Disk& disk, const std::string& path, std::unique_ptr<File>& handle) {
  Result<std::unique_ptr<File>> file = disk.open(path, Disk::Open::write);
  if (!file) return file.error();
  handle = std::move(file).value();
  return ok();
}

}  // namespace

Status open_segment(Disk& disk, const std::string& path, SegmentFiles& files) {
  for (std::unique_ptr<File>& handle : files.syncing) {
    if (Status opened = open_for_writing(disk, path, handle); !opened) return opened;
  }
  return open_for_writing(disk, path, files.writing);
}

Status create_segment(Disk& disk, const std::string& path, SegmentFiles& files) {
  if (Status removed = disk.remove(path); !removed) return removed;
  if (const auto made = disk.open(path, Disk::Open::create); !made) return made.error();
  return open_segment(disk, path, files);
}

Status WriteTask::run(Disk& disk) const {
  if (has_failed == nullptr) return begin_and_write(disk, *this);
  if (*has_failed && !QUORIS_PLANTED("log: a write follows a failed one")) {
    return Error{Errc::io, "cannot write " + segment->path + ": an earlier write has failed"};
  }
  Status written = begin_and_write(disk, *this);
  *has_failed = !written;
  return written;
}

Status SyncTask::run(Disk& disk) const {
  const size_t index = QUORIS_PLANTED("log: fsyncs in flight share a descriptor") ? 0 : descriptor;
  for (const SegmentPtr& segment : segments) {
    std::unique_ptr<File>& file = segment->files.syncing[index];
    if (QUORIS_PLANTED("log: a descriptor is opened after the write")) {
      if (Status opened = open_for_writing(disk, segment->path, file); !opened) return opened;
    }
    if (Status synced = file->sync(); !synced) return synced;
  }
  if (QUORIS_PLANTED("persistence: a segment's directory is not synced")) return ok();
  return directory.empty() ? ok() : disk.sync_directory(directory);
}

Status RewriteTask::run(Disk& disk) const {
  if (trimmed != nullptr) static_cast<void>(trimmed->files.writing->truncate(trim_at));
  const std::string path = join(directory, kRewrittenSegmentName);
  if (Status made = create_segment(disk, path, segment->files); !made) return made;
  if (Status begun = write_segment_head(*segment->files.writing, segment->head); !begun)
    return begun;
  if (Status written = write_bytes(*segment, segment->head.begin, bytes); !written) return written;
  if (Status synced = segment->files.syncing.front()->sync(); !synced) return synced;
  if (Status renamed = disk.rename(path, segment->path); !renamed) return renamed;
  for (const std::string& each : replaced) {
    if (Status removed = disk.remove(each); !removed) return removed;
  }
  if (QUORIS_PLANTED("persistence: a segment's directory is not synced")) return ok();
  return disk.sync_directory(directory);
}

}  // namespace quoris::persistence
