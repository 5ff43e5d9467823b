// TestExport: the snapshots of all databases of a store, with a spool file in memory.
#pragma once

#include <algorithm>
#include <catch2/catch.hpp>
#include <deque>
#include <memory>
#include <string>

#include "rdb/file_reader.h"
#include "rdb/file_writer.h"
#include "rdb/snapshot/keyspace_snapshot.h"

namespace quoris::rdb::testing {

class TestExport final : store::ChangeObserver, SpoolFile {
 public:
  TestExport(store::Store& store, int64_t now_ms, size_t piece_bytes = Spool::kPieceBytes,
             size_t buffered = 0)
      : store_(store), spool_(*this, store.breath(), piece_bytes), keys_(store.created().size()) {
    spool_.set_limits({.buffered = buffered});
    for (const DbIndex db : store.created()) parts_.emplace_back(store, db, now_ms, spool_);
    store.set_change_observer(this);
  }

  ~TestExport() override { store_.set_change_observer(nullptr); }

  [[nodiscard]] KeyspaceSnapshot& part(size_t db = 0) { return parts_[db]; }

  [[nodiscard]] size_t memory() const { return spool_.memory(); }

  [[nodiscard]] size_t file_size() const { return file_.size(); }

  [[nodiscard]] size_t longest_step() const { return longest_step_; }

  void step(size_t db = 0) {
    const size_t before = keys_[db].size();
    parts_[db].read(keys_[db]);
    longest_step_ = std::max(longest_step_, keys_[db].size() - before);
  }

  // Reads the rest, and calls `visit` with each key of the file.
  template <class Visit>
  void finish(const Visit& visit) {
    FileWriter file("7.0.0");
    for (size_t db = 0; db < parts_.size(); ++db) {
      while (!parts_[db].is_done()) step(db);
      file.add_encoded(static_cast<DbIndex>(db), keys_[db]);
    }
    REQUIRE(memory() == 0);
    file.end();
    const std::string bytes = file.take();
    for (FileReader reader(bytes);;) {
      FileKey key;
      const Result<bool> has_key = reader.next(key);
      if (!has_key) FAIL(has_key.error().message);
      if (!*has_key) return;
      visit(key);
    }
  }

 private:
  void before_change(DbIndex db, const store::HashedKey& key,
                     const store::ValueChange& change) override {
    parts_[raw(db)].before_change(key, change);
  }

  void before_replace(DbIndex db) override { parts_[raw(db)].before_replace(); }

  bool before_discard(DbIndex db, const store::HashedKey& key, store::Entry& entry) override {
    if (!parts_[raw(db)].needs_entry(key)) return false;
    store_.db(db).detach(key, entry);
    parts_[raw(db)].adopt({&entry, [this, db](store::Entry* one) { store_.db(db).discard(one); }});
    return true;
  }

  Status append(std::string_view bytes) override {
    file_ += bytes;
    return ok();
  }

  Status read(uint64_t offset, size_t count, std::string& out) override {
    out.append(file_, offset, count);
    return ok();
  }

  store::Store& store_;
  std::string file_;
  Spool spool_;
  std::deque<KeyspaceSnapshot> parts_;
  std::deque<std::string> keys_;
  size_t longest_step_ = 0;
};

}  // namespace quoris::rdb::testing
