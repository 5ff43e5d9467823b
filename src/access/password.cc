#include "access/password.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "base/assert.h"

namespace quoris::access {

std::string hash_password(std::string_view password) {
  // A node without users hashes only this, and OpenSSL's first use makes 2 MB resident.
  if (password.empty()) return "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest = {};
  SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), digest.data());
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

bool is_password_hash(std::string_view text) {
  return text.size() == kPasswordHashSize && std::ranges::all_of(text, [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
         });
}

bool same_hash(std::string_view a, std::string_view b) {
  QUORIS_ASSERT(a.size() == b.size());
  unsigned difference = 0;
  for (size_t i = 0; i < a.size(); ++i) difference |= static_cast<unsigned char>(a[i] ^ b[i]);
  return difference == 0;
}

}  // namespace quoris::access
