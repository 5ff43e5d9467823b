#include "persistence/reserve.h"

#include <algorithm>
#include <cstring>

#include "base/xoshiro.h"
#include "persistence/paths.h"

namespace quoris::persistence {
namespace {

constexpr uint64_t kManifestRoomBytes = uint64_t{16} << 10;
constexpr size_t kReservePieceBytes = size_t{256} << 10;

std::string reserve_path(const std::string& directory) { return join(directory, "quoris.reserve"); }

}  // namespace

void create_reserve(Disk& disk, const std::string& directory) {
  const std::string path = reserve_path(directory);
  if (disk.open(path, Disk::Open::read)) return;
  const auto file = disk.open(path, Disk::Open::create);
  const std::string bytes(kManifestRoomBytes, '.');
  const std::string_view piece = bytes;
  if (file && !(*file)->write_at(0, {&piece, 1})) remove_reserve(disk, directory);
}

void remove_reserve(Disk& disk, const std::string& directory) {
  static_cast<void>(disk.remove(reserve_path(directory)));
}

uint64_t reserved_bytes(Disk& disk, const std::string& directory) {
  const auto file = disk.open(reserve_path(directory), Disk::Open::read);
  if (!file) return 0;
  const Result<uint64_t> size = (*file)->size();
  return size && *size > kManifestRoomBytes ? *size - kManifestRoomBytes : 0;
}

Status grow_reserve(Disk& disk, const std::string& directory, uint64_t bytes) {
  create_reserve(disk, directory);
  const auto file = disk.open(reserve_path(directory), Disk::Open::write);
  if (!file) return file.error();
  uint64_t done = reserved_bytes(disk, directory);
  // Random bytes take space even on a file system that compresses.
  XoshiroState state{done, bytes, 1, 2};
  std::string noise(kReservePieceBytes, '\0');
  while (done < bytes) {
    for (size_t i = 0; i < noise.size(); i += sizeof(uint64_t)) {
      const uint64_t word = next_xoshiro(state);
      std::memcpy(&noise[i], &word, sizeof(word));
    }
    const std::string_view piece = std::string_view(noise).substr(0, bytes - done);
    Status written = (*file)->write_at(kManifestRoomBytes + done, {&piece, 1});
    if (!written) return written;
    done += piece.size();
  }
  return (*file)->sync();
}

bool release_reserve(Disk& disk, const std::string& directory) {
  if (reserved_bytes(disk, directory) == 0) return false;
  const auto file = disk.open(reserve_path(directory), Disk::Open::write);
  return file && (*file)->truncate(kManifestRoomBytes);
}

}  // namespace quoris::persistence
