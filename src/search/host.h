// Host: what the handler of a search command asks of the node, through DataContext::search().
//
// It is null where no node runs the command, as in a tool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "search/query_settings.h"
#include "search/work.h"

namespace quoris::command {
class DataContext;
}

namespace quoris::search {

class Engine;
struct CursorCaller;
struct Schema;

enum class KeyAccess : uint8_t { read, write };

// The state of a command between two of its slices.
class PausedCommand {
 public:
  virtual ~PausedCommand() = default;
};

class Host {
 public:
  virtual ~Host() = default;

  [[nodiscard]] virtual Engine& engine() = 0;
  [[nodiscard]] virtual QuerySettings query_settings() const = 0;

  // Returns an error unless the user has this access to all keys that the index can cover.
  [[nodiscard]] virtual std::string refusal(const Schema& schema, KeyAccess access) = 0;
  // Makes the same check for reading, without an entry in ACL LOG.
  [[nodiscard]] virtual bool may_read(const Schema& schema) = 0;

  [[nodiscard]] virtual int64_t monotonic_ms() = 0;
  [[nodiscard]] virtual CursorCaller cursor_caller() = 0;

  // False in MULTI, in a script, under TRACE and at the primary of a partition.
  [[nodiscard]] virtual bool may_pause() const = 0;
  // True in an EXEC that has waited for a build in vain. Its queries don't continue that build.
  [[nodiscard]] virtual bool has_timed_out() = 0;
  // The budget of this call if the command may pause. It may be spent already.
  [[nodiscard]] virtual Work& slice() = 0;
  // A handler that leaves a value here writes no reply, and is called again in a later turn.
  [[nodiscard]] virtual std::unique_ptr<PausedCommand>& paused() = 0;
};

// Both return false after an error reply. The second estimates a new index from a sample of keys,
// or the fields from `first_field` on that are added to an index.
[[nodiscard]] bool require_access(command::DataContext& context, const Schema& schema,
                                  KeyAccess access);
[[nodiscard]] bool require_index_memory(command::DataContext& context,
                                        const std::shared_ptr<const Schema>& schema,
                                        size_t first_field = 0);

}  // namespace quoris::search
