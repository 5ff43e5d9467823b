#include "tools/continuous/members_file.h"

#include "base/field_codec.h"
#include "persistence/paths.h"
#include "tools/export/export.h"

namespace quoris::tools::continuous {

KnownMembers read_members_file(Disk& disk, const std::string& directory) {
  constexpr size_t kMembersFileBytesMax = size_t{1} << 20;
  const auto file = disk.open(persistence::join(directory, kMembersFileName), Disk::Open::read);
  if (!file) return {};
  std::string bytes(kMembersFileBytesMax, '\0');
  const Result<size_t> size = (*file)->read_at(0, bytes);
  if (!size) return {};
  bytes.resize(*size);
  return decode_fields<KnownMembers>(bytes).value_or(KnownMembers());
}

Status write_members_file(Disk& disk, const std::string& directory, const KnownMembers& members) {
  return write_whole_file(
      disk, persistence::join(directory, kMembersFileName),
      [&members](const ByteSink& sink) { return sink(encode_fields(members)); });
}

}  // namespace quoris::tools::continuous
