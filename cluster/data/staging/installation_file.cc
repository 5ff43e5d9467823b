#include "cluster/data/staging/installation_file.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "base/field_codec.h"
#include "base/hash.h"
#include "persistence/spill_file.h"

namespace quoris::data {

namespace {

struct InstallationHeader {
  static constexpr size_t kEncodedBytes = 40;

  StagedKind kind = StagedKind::writes;
  uint64_t size = 0;
  uint64_t checksum = 0;

  static constexpr FieldList<&InstallationHeader::kind, &InstallationHeader::size,
                             &InstallationHeader::checksum>
      kFields{};

  [[nodiscard]] std::string encoded() const {
    std::string bytes = encode_fields(*this);
    append_fields(bytes, hash_bytes(bytes, {}));
    bytes.resize(kEncodedBytes);
    return bytes;
  }
};

}  // namespace

InstallationWriter::InstallationWriter(StagingArea& area, std::shared_ptr<void> permit)
    : area_(area), permit_(std::move(permit)), name_(area.next_file_name()) {}

Status InstallationWriter::append(const StagedBatch& batch) {
  Disk& disk = *area_.parts().disk;
  const Result<uint64_t> free = disk.free_bytes(area_.parts().directory);
  if (free && *free < size_ + 2 * batch.bytes.size() + persistence::SpillFile::kDiskReserveBytes) {
    return Error{Errc::no_space, "no disk space for " + area_.path_of(name_)};
  }
  if (file_ == nullptr) {
    auto file = disk.open(area_.path_of(name_), Disk::Open::create);
    if (!file) return file.error();
    file_ = std::move(file).value();
  }
  const InstallationHeader header{
      .kind = batch.kind, .size = batch.bytes.size(), .checksum = hash_bytes(batch.bytes, {})};
  const std::string encoded = header.encoded();
  const std::array<std::string_view, 2> pieces = {encoded, batch.bytes};
  return file_->write_at(std::exchange(size_, size_ + encoded.size() + header.size), pieces);
}

std::optional<Status> InstallationWriter::sync() {
  if (synced_ == nullptr) {
    synced_ = std::make_shared<std::optional<Status>>();
    area_.sync(std::move(file_), synced_);
  }
  return *synced_;
}

Result<InstallationRecord> read_installation_record(Disk& disk, const std::string& path,
                                                    uint64_t offset, bool removals_only) {
  const auto damaged = [&] {
    return Error{Errc::corrupt, fmt::format("{} is damaged at offset {}", path, offset)};
  };
  const auto file = disk.open(path, Disk::Open::read);
  if (!file) return file.error();
  std::string encoded(InstallationHeader::kEncodedBytes, '\0');
  if (const auto count = (*file)->read_at(offset, encoded); !count) return count.error();
  InstallationHeader header;
  if (!FieldReader(encoded).get(header) || header.encoded() != encoded) return damaged();
  const uint64_t begin = offset + encoded.size();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.error();
  if (begin > *size || header.size > *size - begin) return damaged();
  InstallationRecord record{.batch = {.kind = header.kind, .bytes = {}},
                            .next = begin + header.size};
  if (removals_only && header.kind != StagedKind::removals) return record;
  record.batch.bytes.resize(header.size);
  if (const auto count = (*file)->read_at(begin, record.batch.bytes); !count) return count.error();
  if (hash_bytes(record.batch.bytes, {}) != header.checksum) return damaged();
  return record;
}

}  // namespace quoris::data
