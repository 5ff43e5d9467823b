// UnportableCommands: the commands in a journal that an older Redis drops, and the full syncs that
// have made up for that. FAILOVER asks its target about them. Stored and sent. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "store/journal/journal_header.h"

namespace quoris::store {

// Returns true if Redis 7.0 without modules lacks this rendered command.
[[nodiscard]] bool is_unportable_command(std::string_view name);

struct UnportableCommands {
  // A follower whose entry is dropped counts as having received every command.
  static constexpr size_t kFullSyncsMax = 8;

  struct Mark {
    std::string name{};
    uint64_t offset = 0;

    static constexpr FieldList<&Mark::name, &Mark::offset> kFields{};
  };

  uint64_t count = 0;              // the part of JournalHeader::unportable that `commands` covers
  std::vector<Mark> commands{};    // each with an offset near the end of its last unit
  std::vector<Mark> full_syncs{};  // by the follower's address, oldest first

  // Release 0.4.0 only counts. For its commands, the result has one name of each family.
  [[nodiscard]] static UnportableCommands decode(std::string_view bytes,
                                                 const JournalStatus& journal);

  void add_commands(std::string_view text, uint64_t offset);
  void add_full_sync(std::string_view follower, uint64_t offset);

  // Returns the names that this follower has received since its last full sync.
  [[nodiscard]] std::vector<std::string> sent_to(std::string_view follower) const;

  static constexpr FieldList<&UnportableCommands::count, &UnportableCommands::commands,
                             &UnportableCommands::full_syncs>
      kFields{};
};

}  // namespace quoris::store
