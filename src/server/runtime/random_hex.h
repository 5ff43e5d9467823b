// Ids that nobody can guess.
#pragma once

#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/env.h"

namespace quoris::server {

// So many bytes, as twice as many digits.
[[nodiscard]] inline std::string random_hex(Rng& rng, size_t bytes) {
  std::vector<std::byte> secret(bytes);
  rng.secret_bytes(secret);
  std::string text;
  for (const std::byte byte : secret) text += fmt::format("{:02x}", std::to_integer<int>(byte));
  return text;
}

}  // namespace quoris::server
