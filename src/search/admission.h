// Refuses a large write whose index entries would not fit, before it can make an index fail.
#pragma once

#include <cstddef>
#include <string_view>

namespace quoris::command {
class DataContext;
}

namespace quoris::search {

class Engine;

// Smaller writes are not estimated.
inline constexpr size_t kLargeDocumentBytes = 64 << 10;

// Estimates the values in the arguments of a hash or JSON command, which is given by its name in
// the command table. Returns false after an error reply.
[[nodiscard]] bool admit_documents(Engine& engine, std::string_view name,
                                   command::DataContext& context);

}  // namespace quoris::search
