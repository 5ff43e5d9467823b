// Archive: the file that `quoris backup` writes. It is a zstd stream (RFC 8878) of three frames:
//
//   signature   skippable: "quoris backup"
//   keys        compressed: a dump.rdb, which is all that `zstd -d` extracts
//   manifest    skippable: a record (persistence/record_file.h) with a checksum, the CRC-64 of
//               the second frame, and the fields of Manifest
//
// The manifest comes last and must end the file, so no prefix of an archive is one. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/common/sinks.h"
#include "tools/keys/source_key.h"

struct ZSTD_CCtx_s;

namespace quoris::tools {

// The archive's name in a backup directory.
inline constexpr std::string_view kArchiveName = "quoris-backup.zst";

// A file that is mapped while `owner` lives.
struct TemporaryFile {
  FileBytes file = {};
  std::shared_ptr<void> owner = nullptr;
};

// Keeps what the producer writes in a temporary file.
using Spooler = std::function<Result<TemporaryFile>(const Producer&)>;

struct Manifest {
  uint64_t began_s = 0;  // Unix time
  uint64_t keys = 0;
  std::set<DbIndex> databases = {};             // those with keys
  std::vector<std::string> libraries = {};      // their code
  std::vector<std::string> users = {};          // lines of ACL LIST; empty after --data-only
  std::vector<std::string> deleted_users = {};  // names, the oldest first
  std::vector<std::string> settings = {};       // "NAME VALUE"
  std::vector<std::string> missing_data = {};   // what the source, a standby, had skipped
  // For the base of a continuous backup: where the replication stream goes on.
  uint64_t stream_offset = 0;
  uint64_t stream_database = 0;
  // These come from the dump, and are not stored a second time.
  std::string catalog = {};                           // the encoded definitions of search indexes
  std::vector<std::string> unsupported_indexes = {};  // lines of a report
  // Not stored. Set if this is the newest state of a continuous backup or a remote: its name.
  std::string newest_state = {};

  bool operator==(const Manifest&) const = default;
};

void set_indexes(Manifest& manifest, const rdb::IndexData& data);

class ArchiveWriter {
 public:
  explicit ArchiveWriter(ByteSink sink);

  // Takes the next piece of the dump.
  [[nodiscard]] Status add(std::string_view bytes) { return compress(bytes, false); }

  [[nodiscard]] Status finish(const Manifest& manifest);

 private:
  [[nodiscard]] Status compress(std::string_view bytes, bool is_last);

  ByteSink sink_;
  std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> context_;
  std::string buffer_;
  bool has_begun_ = false;
  uint64_t checksum_ = 0;
};

class Archive {
 public:
  // Verifies every byte. The file outlives the archive. Errors: corrupt, unsupported.
  [[nodiscard]] static Result<Archive> open(FileBytes file);
  // As open(), but decompresses nothing, so the manifest lacks the search indexes.
  [[nodiscard]] static Result<Archive> open_compressed(FileBytes file);

  [[nodiscard]] const Manifest& manifest() const { return manifest_; }

  // Both fail unless the number of keys is the manifest's. The source refers to this archive.
  [[nodiscard]] KeySource keys() const;
  [[nodiscard]] Status validate_values() const;

  // Returns the RDB file.
  [[nodiscard]] ByteSource dump() const;

 private:
  [[nodiscard]] Status read(const SeekableSource& seek, const KeyVisitor& visit) const;

  FileBytes frame_;
  Manifest manifest_;
};

}  // namespace quoris::tools
