// SnapshotLoader: turns the bytes of a source's snapshot into parcels.
//
// A small key is one RESTORE. A large value is set aside until its end, because its commands depend
// on what follows the elements. It is then read again, and becomes a series of small transactions.
//
// Memory: one part of a value. Without a data directory, also the rest of that value.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "sites/replicaof/parcel.h"
#include "types/loader/dump_reader.h"

namespace quoris::server {

class Runtime;
class Storage;

class SnapshotLoader {
 public:
  class Taker {
   public:
    virtual ~Taker() = default;
    // The keys of a snapshot follow, and replace all data.
    virtual void begin_snapshot(uint64_t major_version) = 0;
    // Returns false if the key is to be skipped.
    [[nodiscard]] virtual bool takes_key(DbIndex db, std::string_view key) = 0;
    virtual void take_parcel(Parcel parcel) = 0;
    virtual void on_unsupported(const std::string& kind, std::string_view key) = 0;
  };

  SnapshotLoader(Runtime& runtime, Storage& storage, Taker& taker);
  ~SnapshotLoader();

  [[nodiscard]] loader::ByteInput& input() { return input_; }

  // Gives the taker the next key or the next part of a value, unless the input waits.
  // Errors are final.
  [[nodiscard]] Status advance();

  [[nodiscard]] bool has_begun() const { return has_begun_; }

  [[nodiscard]] bool has_ended() const { return has_ended_; }

  [[nodiscard]] bool is_within_value() const { return replay_ != nullptr; }

  // REQUIRES: has_begun().
  [[nodiscard]] const rdb::FileReader& file() const { return reader_.file(); }

 private:
  class StoredValue;
  struct Replay;

  [[nodiscard]] Status set_aside(std::string_view bytes);
  void take_key(const loader::DumpKey& key);
  [[nodiscard]] Status replay_part();

  Runtime& runtime_;
  Storage& storage_;
  Taker& taker_;
  loader::ByteInput input_;
  loader::DumpReader reader_;
  std::unique_ptr<StoredValue> stored_;
  std::unique_ptr<Replay> replay_;
  bool has_begun_ = false;
  bool has_ended_ = false;
};

}  // namespace quoris::server
