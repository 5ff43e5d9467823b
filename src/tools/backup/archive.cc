#include "tools/backup/archive.h"

#include <zstd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "persistence/record_file.h"
#include "rdb/crc64.h"
#include "tools/common/indexes.h"

namespace quoris::tools {

namespace {

using persistence::Record;

constexpr std::string_view kSignature = "quoris backup";
constexpr std::string_view kRecordKind = "backup";
constexpr size_t kSkippableHeaderSize = 8;

// The fields of a manifest that repeat, as quoted strings.
struct TextList {
  std::string_view name;
  std::vector<std::string> Manifest::*field;
};

constexpr auto kTextLists = std::to_array<TextList>({
    {.name = "library", .field = &Manifest::libraries},
    {.name = "user", .field = &Manifest::users},
    {.name = "deleted-user", .field = &Manifest::deleted_users},
    {.name = "setting", .field = &Manifest::settings},
    {.name = "missing-data", .field = &Manifest::missing_data},
});

std::string skippable_header(uint64_t size) {
  const uint64_t header = size << 32 | ZSTD_MAGIC_SKIPPABLE_START;
  std::string bytes;
  for (size_t i = 0; i < kSkippableHeaderSize; ++i) bytes += static_cast<char>(header >> (8 * i));
  return bytes;
}

std::string skippable_frame(std::string_view content) {
  return skippable_header(content.size()).append(content);
}

Error damaged(const std::string& what) {
  return {Errc::corrupt, "the backup is incomplete or damaged: " + what};
}

Record encode_manifest(const Manifest& manifest) {
  Record record;
  record.add("began", manifest.began_s);
  record.add("keys", manifest.keys);
  if (manifest.stream_offset > 0) record.add("stream-offset", manifest.stream_offset);
  if (manifest.stream_database > 0) record.add("stream-database", manifest.stream_database);
  for (const DbIndex db : manifest.databases) record.add("database", uint64_t{raw(db)});
  for (const TextList& list : kTextLists) {
    for (const std::string& text : manifest.*list.field)
      record.add(list.name, quote_for_display(text));
  }
  return record;
}

bool decode_manifest(const Record& record, Manifest& manifest) {
  for (const auto& [name, value] : record.fields) {
    if (name == "database") {
      const std::optional<uint64_t> number = parse_uint64(value);
      if (!number || *number > UINT16_MAX) return false;
      manifest.databases.insert(static_cast<DbIndex>(*number));
    }
    for (const TextList& list : kTextLists) {
      if (name != list.name) continue;
      const auto words = split_arguments(value);
      if (!words || words->size() != 1) return false;
      (manifest.*list.field).push_back(words->front());
    }
  }
  static_cast<void>(record.get("stream-offset", manifest.stream_offset));
  static_cast<void>(record.get("stream-database", manifest.stream_database));
  return record.get("began", manifest.began_s) && record.get("keys", manifest.keys) &&
         manifest.began_s <= UINT32_MAX;
}

ByteSource decompress_frame(const FileBytes& frame) {
  // Shared, because std::function must be copyable.
  const std::shared_ptr<ZSTD_DCtx> context(ZSTD_createDCtx(), &ZSTD_freeDCtx);
  QUORIS_ASSERT(context != nullptr);
  return [context, source = frame.source(), buffer = std::string(ZSTD_DStreamOutSize(), '\0'),
          in = ZSTD_inBuffer{}]() mutable -> Result<std::string_view> {
    ZSTD_outBuffer out{.dst = buffer.data(), .size = buffer.size(), .pos = 0};
    do {
      if (in.pos == in.size) {
        const std::string_view bytes = source().value();
        in = {.src = bytes.data(), .size = bytes.size(), .pos = 0};
      }
      const size_t left = ZSTD_decompressStream(context.get(), &out, &in);
      if (ZSTD_isError(left) != 0) return Error{Errc::corrupt, ZSTD_getErrorName(left)};
    } while (out.pos == 0 && in.size > 0);
    return std::string_view(buffer.data(), out.pos);
  };
}

uint64_t checksum_of_frame(const FileBytes& frame) {
  const ByteSource source = frame.source();
  uint64_t checksum = 0;
  for (auto bytes = source(); !bytes->empty(); bytes = source())
    checksum = rdb::crc64(*bytes, checksum);
  return checksum;
}

}  // namespace

void set_indexes(Manifest& manifest, const rdb::IndexData& data) {
  LeftOut unsupported;
  manifest.catalog = catalog_of_dump(data, unsupported);
  manifest.unsupported_indexes = unsupported.lines();
}

ArchiveWriter::ArchiveWriter(ByteSink sink)
    : sink_(std::move(sink)),
      context_(ZSTD_createCCtx(), &ZSTD_freeCCtx),
      buffer_(ZSTD_CStreamOutSize(), '\0') {
  QUORIS_ASSERT(context_ != nullptr);
}

Status ArchiveWriter::compress(std::string_view bytes, bool is_last) {
  if (!std::exchange(has_begun_, true)) {
    if (Status written = sink_(skippable_frame(kSignature)); !written) return written;
  }
  ZSTD_inBuffer in{.src = bytes.data(), .size = bytes.size(), .pos = 0};
  for (;;) {
    ZSTD_outBuffer out{.dst = buffer_.data(), .size = buffer_.size(), .pos = 0};
    const size_t left =
        ZSTD_compressStream2(context_.get(), &out, &in, is_last ? ZSTD_e_end : ZSTD_e_continue);
    if (ZSTD_isError(left) != 0) return Error{Errc::io, ZSTD_getErrorName(left)};
    if (const std::string_view piece(buffer_.data(), out.pos); !piece.empty()) {
      checksum_ = rdb::crc64(piece, checksum_);
      if (Status written = sink_(piece); !written) return written;
    }
    if (is_last ? left == 0 : in.pos == in.size) return ok();
  }
}

Status ArchiveWriter::finish(const Manifest& manifest) {
  if (Status written = compress({}, true); !written) return written;
  Record record = encode_manifest(manifest);
  record.add("crc64", checksum_);
  return sink_(skippable_frame(persistence::record_text(kRecordKind, record)));
}

Result<Archive> Archive::open_compressed(FileBytes file) {
  std::string_view bytes = file.bytes;
  const std::string signature = skippable_frame(kSignature);
  if (!bytes.starts_with(signature)) {
    if (signature.starts_with(bytes)) return damaged("it is empty");
    return Error{Errc::corrupt,
                 "this is not a backup from `quoris backup`; `quoris import` reads Redis's files"};
  }
  bytes.remove_prefix(signature.size());
  // The manifest is printable text, so the last magic number is that of its frame.
  const size_t size = bytes.rfind(signature.substr(0, sizeof(uint32_t)));
  if (size == std::string_view::npos) return damaged("its key data is truncated");
  const std::string_view text = bytes.substr(std::min(size + kSkippableHeaderSize, bytes.size()));
  if (!bytes.substr(size).starts_with(skippable_header(text.size()))) {
    return damaged("it doesn't end with a manifest");
  }
  const Result<Record> record = persistence::parse_record(kRecordKind, text);
  if (!record) return record.error();
  Archive archive;
  archive.frame_ = {.bytes = bytes.substr(0, size), .page_out = file.page_out};
  uint64_t checksum = 0;
  if (!record->get("crc64", checksum) || !decode_manifest(*record, archive.manifest_)) {
    return damaged("its manifest is malformed");
  }
  if (checksum != checksum_of_frame(archive.frame_))
    return damaged("its keys have the wrong checksum");
  return archive;
}

Result<Archive> Archive::open(FileBytes file) {
  Result<Archive> archive = open_compressed(file);
  if (!archive) return archive;
  // Whoever reads the keys reports a dump that is damaged.
  if (const Result<rdb::IndexData> indexes = indexes_of_dump(archive->dump())) {
    set_indexes(archive->manifest_, *indexes);
  }
  return archive;
}

ByteSource Archive::dump() const { return decompress_frame(frame_); }

KeySource Archive::keys() const {
  return [this](const KeyVisitor& visit) {
    return read(make_seekable([this] { return decompress_frame(frame_); }), visit);
  };
}

Status Archive::validate_values() const {
  return read(nullptr, [](SourceKey&& key) -> Status {
    if (key.outline.left_out.empty()) return ok();
    return Error{Errc::unsupported, "this release can't load " + key.outline.left_out};
  });
}

Status Archive::read(const SeekableSource& seek, const KeyVisitor& visit) const {
  Status visited = ok();
  const Result<DumpSummary> dump = read_dump(decompress_frame(frame_), seek, [&](SourceKey&& key) {
    return visited = visit(std::move(key));
  });
  if (!visited) return visited;
  if (!dump) return damaged(dump.error().message);
  if (dump->keys != manifest_.keys) return damaged("the number of keys differs from the manifest");
  return ok();
}

}  // namespace quoris::tools
