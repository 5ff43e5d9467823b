// CommandText: the effects of the open batch as Redis commands, which the journal stores.
//
// The text is divided into units. A unit holds what one request did to one partition, or to the
// sequencer's workspace, and is ready to be sent: several commands stand between MULTI and EXEC,
// unless all of them are expiries or evictions. Only the SELECT of its first database is left out.
//
// Hints, records and other hidden keyspaces have no text.
// Limit: a unit that outgrows the memory is dropped, and reported as lost.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/command_sink.h"
#include "base/ids.h"
#include "store/partition_layout.h"

namespace quoris::store {

// A text of up to this size is always kept.
inline constexpr size_t kUncheckedTextBytes = size_t{2} << 20;

struct TextUnit {
  std::string_view text = {};
  // 0 on a standalone node, and the layout's capacity for the workspace.
  PartitionIndex partition{0};
  DbIndex first_db{0};      // must be selected before the text; as clients number it
  DbIndex last_db{0};       // is selected after the text
  bool is_global = false;   // has a flush or SWAPDB, which a follower applies to all partitions
  bool is_lost = false;     // the text did not fit and is empty, so followers need a full copy
  uint32_t unportable = 0;  // the number of commands that Redis 7.0 without modules lacks
};

// Returns the text of SELECT.
[[nodiscard]] std::string select_command(DbIndex number);

class CommandText final : public CommandSink {
  struct OpenUnit {
    TextUnit unit = {};
    size_t begin = 0;  // of the MULTI that every unit has in bytes_, in case it needs one
    size_t commands = 0;
    bool is_atomic = false;
  };

 public:
  // A position between two commands.
  struct Mark {
    size_t bytes = 0;
    size_t units = 0;
    OpenUnit open = {};
  };

  // A standalone node has no layout.
  void set_layout(std::optional<PartitionLayout> layout) { layout_ = layout; }

  // Sets the check that a large text may grow to so many bytes. Without one, it always may.
  void set_size_check(std::function<bool(size_t)> check) { size_check_ = std::move(check); }

  // --- reading ----------------------------------------------------------------------------------

  [[nodiscard]] size_t bytes() const { return size_; }

  // Ends the current unit, so that the next request gets its own. Returns the number of units.
  size_t end_unit();

  // Like end_unit(), but then joins consecutive small units of a partition and a database, so that
  // a bundle of requests costs the journal one append. Marks are no longer valid.
  size_t join_units();

  // The view is valid until the next change. REQUIRES: index < end_unit().
  [[nodiscard]] TextUnit unit(size_t index) const;

  [[nodiscard]] Mark mark() const { return {size_, ended_.size(), open_}; }

  // Drops the text behind a mark, after its effects were undone.
  void truncate(const Mark& mark);
  void clear();

  // --- writing ----------------------------------------------------------------------------------

  // Announces an effect on a keyspace. Its commands follow if this returns true.
  [[nodiscard]] bool begin_effect(DbIndex keyspace);

  void begin(std::string_view name, size_t arguments) override;
  void word(std::string_view word) override;

  // Returns the number by which clients know the keyspace's database.
  [[nodiscard]] DbIndex number_of(DbIndex keyspace) const {
    return layout_ ? layout_->number_of(keyspace) : keyspace;
  }

 private:
  friend class ExpiryScope;
  friend class Substitution;

  struct EndedUnit {
    TextUnit unit = {};
    size_t begin = 0;
    size_t end = 0;
  };

  // Returns the end of the text, behind which `bytes` fit, or null if the unit is lost.
  [[nodiscard]] char* reserve(size_t bytes);
  void grow(size_t bytes);
  void append(std::string_view bytes);

  std::optional<PartitionLayout> layout_;
  std::function<bool(size_t)> size_check_;
  std::string bytes_;  // the first size_ are in use
  size_t size_ = 0;
  std::vector<EndedUnit> ended_;
  OpenUnit open_;                // exists if it has commands
  PartitionIndex partition_{0};  // of the current effect
  DbIndex db_{0};
  bool is_expiring_ = false;
  uint32_t substitutions_ = 0;
  uint64_t substituted_effects_ = 0;
};

}  // namespace quoris::store
