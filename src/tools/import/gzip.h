// Decompresses gzip (RFC 1952) with zlib. Pure.
#pragma once

#include <functional>
#include <string_view>

#include "tools/common/sinks.h"

namespace quoris::tools {

[[nodiscard]] inline bool is_gzip(std::string_view bytes) { return bytes.starts_with("\x1f\x8b"); }

// Passes the content of all members to `sink`, in pieces. Fails on truncation, on a wrong checksum,
// and on anything but zero padding behind the last member.
[[nodiscard]] Status gunzip(std::string_view bytes, const ByteSink& sink);

}  // namespace quoris::tools
