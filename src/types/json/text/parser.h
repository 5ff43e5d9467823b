// Parsers of JSON text and of CBOR. All accept arbitrary bytes, and leave one value in the builder.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/breath.h"
#include "base/memory_guard.h"
#include "types/json/text/builder.h"

namespace quoris::types::json {

// Returns the error to reply with, which names line and column, or nothing if the text is sound.
[[nodiscard]] std::optional<std::string> parse_json(std::string_view text, Builder& out,
                                                    Breath& breath, MemoryGuard* memory = nullptr);

// The fast path of parse_json(), through simdjson. It returns false for an error, for an integer
// beyond 64 bits, and for a text that is too long to be parsed without a pause.
[[nodiscard]] bool parse_json_quickly(std::string_view text, Builder& out);

enum class CborResult : uint8_t { parsed, malformed, beyond_limits };

// Reads what RedisJSON stores since Redis 8.8: RFC 8949 with the typed arrays of RFC 8746.
[[nodiscard]] CborResult parse_cbor(std::string_view bytes, Builder& out, Breath& breath);

[[nodiscard]] bool is_utf8(std::string_view text);

}  // namespace quoris::types::json
