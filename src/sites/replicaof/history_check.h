// How the link asks whether a full sync may discard the site's journal, and the data with it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace quoris::server {

struct HistoryQuestion {
  std::string offered_id;      // of the full sync
  bool must_be_exact = false;  // every write that the source lacks has to be saved
};

enum class HistoryVerdict : uint8_t { pending, discard, keep };

// The link polls this until the verdict is no longer `pending`.
using HistoryCheck = std::function<HistoryVerdict(const HistoryQuestion&)>;

}  // namespace quoris::server
