#include "command/type_commands.h"

#include <vector>

namespace quoris::command {

std::span<const RecordType> record_types() {
  static const std::vector<RecordType> all = [] {
    std::vector<RecordType> found;
    for (uint8_t ordinal = 0; ordinal < store::kTypeOrdinals; ++ordinal) {
      const TypeCommands* const commands = find_type_commands(store::Type{ordinal});
      if (commands != nullptr) found.push_back({store::Type{ordinal}, *commands});
    }
    return found;
  }();
  return all;
}

}  // namespace quoris::command
