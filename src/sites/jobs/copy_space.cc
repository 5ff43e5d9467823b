#include "sites/jobs/copy_space.h"

#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

std::string copy_directory(Runtime& runtime, Storage& storage) {
  const persistence::DataDirectory* const directory = storage.durability().directory();
  return directory != nullptr ? directory->path() : runtime.values().data_dir;
}

Status CopySpace::append(persistence::SpillFile& file, std::string_view bytes) {
  constexpr uint64_t kCheckBytes = uint64_t{1} << 20;
  unchecked_bytes_ += bytes.size();
  if (unchecked_bytes_ >= kCheckBytes) {
    unchecked_bytes_ = 0;
    const Result<uint64_t> free = disk_.free_bytes(directory_);
    if (free && *free < taken_bytes_) {
      return Error{Errc::no_space,
                   "the copy needs more than half of the free space in " + directory_};
    }
  }
  taken_bytes_ += bytes.size();
  return file.append(bytes);
}

}  // namespace quoris::server
