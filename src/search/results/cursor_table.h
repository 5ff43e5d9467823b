// CursorTable: the finished rows of FT.AGGREGATE WITHCURSOR that clients have yet to read.
//
// A cursor lives on one node and belongs to one user. Later writes don't change its rows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_writer.h"
#include "search/index_usage.h"
#include "search/memory_account.h"
#include "search/results/request.h"

namespace quoris::search {

inline constexpr size_t kCursorsMax = 1024;

struct CursorRows {
  Request request{};
  std::vector<std::string> blocks{};  // aggregate/records.h
  size_t count = 0;
  MemoryCharge charge{};
};

struct CursorCaller {
  std::string_view user{};
  int64_t monotonic_ms = 0;
  std::function<void(size_t bytes)> on_shed{};  // kept by the cursor that this caller opens
};

// A method that returns an error has written nothing.
class CursorTable {
 public:
  // Writes the first page, and keeps the other rows. The id derives from `random`, so that the id
  // of another node or an earlier process is unlikely to name a cursor here.
  [[nodiscard]] Status open(CursorRows rows, const CursorCaller& caller, uint64_t random,
                            resp::ReplyWriter& reply);

  // Runs FT.CURSOR READ or DEL. `words` are the whole command. The caller has resolved words[2] to
  // `schema`, and checked the user's rights to it.
  [[nodiscard]] Status execute(std::span<const std::string_view> words, const Schema& schema,
                               const CursorCaller& caller, resp::ReplyWriter& reply);

  void expire(int64_t monotonic_ms);

  // Visits all cursors but the one whose page is being written. Only those may be shed.
  void for_each_idle(const std::function<void(uint64_t id, size_t bytes)>& visit) const;
  void shed(uint64_t id);

  [[nodiscard]] size_t size() const { return cursors_.size(); }

  [[nodiscard]] CursorCounts counts(std::string_view index) const;

 private:
  struct Cursor {
    CursorRows rows{};
    std::string user{};
    std::function<void(size_t bytes)> on_shed{};
    bool is_in_use = false;
    int64_t deadline_ms = 0;
    size_t block = 0;
    size_t offset = 0;
  };

  // Without a total, the page begins with the number of its own rows.
  static void write_page(Cursor& cursor, uint64_t id, std::optional<size_t> total,
                         resp::ReplyWriter& reply);

  std::map<uint64_t, Cursor> cursors_;
};

}  // namespace quoris::search
