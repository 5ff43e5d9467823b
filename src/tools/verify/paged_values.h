// Reads a large value from a server in pages, so that neither side holds a copy or blocks for long.
// A value that changes meanwhile yields a fingerprint that matches nothing.
#pragma once

#include <optional>
#include <string_view>

#include "tools/common/client.h"
#include "tools/verify/fingerprint.h"

namespace quoris::tools {

// Reads the value of type `out.type`. Returns false if that type can't be read in pages.
[[nodiscard]] Result<bool> read_paged_value(Client& server, std::string_view key, Fingerprint& out);

// Returns the type of this name, if its pages are all that a value consists of.
[[nodiscard]] std::optional<store::Type> type_with_pages(std::string_view name);

// Visits the pages of such a value. The fields of a hash have their expiry times.
[[nodiscard]] Status read_value_pages(Client& server, std::string_view key, store::Type type,
                                      const PartVisitor& visit);

// Accepts an error reply that only means that the key has changed. Returns Errc::unsupported if the
// user may not read, and Errc::io if the error is transient.
[[nodiscard]] Status check_read_reply(std::string_view error);

}  // namespace quoris::tools
