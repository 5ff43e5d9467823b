#include "tools/continuous/members_file.h"

#include "base/field_codec.h"
#include "persistence/paths.h"
#include "tools/export/export.h"

namespace quoris::tools::continuous {

namespace {

std::string read_file_or_nothing(Disk& disk, const std::string& path) {
  constexpr size_t kMembersFileBytesMax = size_t{1} << 20;
  const auto file = disk.open(path, Disk::Open::read);
  if (!file) return {};
  std::string bytes(kMembersFileBytesMax, '\0');
  const Result<size_t> size = (*file)->read_at(0, bytes);
  if (!size) return {};
  bytes.resize(*size);
  return bytes;
}

}  // namespace

KnownMembers read_members_file(Disk& disk, const std::string& directory) {
  const std::string bytes =
      read_file_or_nothing(disk, persistence::join(directory, kMembersFileName));
  KnownMembers members = decode_fields<KnownMembers>(bytes).value_or(KnownMembers());
  members.cluster_id = read_file_or_nothing(disk, persistence::join(directory, kSourceFileName));
  return members;
}

Status write_members_file(Disk& disk, const std::string& directory, const KnownMembers& members) {
  const auto write = [&](std::string_view name, const std::string& bytes) {
    return write_whole_file(disk, persistence::join(directory, name),
                            [&bytes](const ByteSink& sink) { return sink(bytes); });
  };
  const Status written = write(kMembersFileName, encode_fields(members));
  return written ? write(kSourceFileName, members.cluster_id) : written;
}

}  // namespace quoris::tools::continuous
