#include "access/password.h"

#include <fmt/format.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "base/assert.h"

namespace quoris::access {

std::string hash_password(std::string_view password) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest = {};
  // SHA256() would load OpenSSL's providers, which makes 2 MB resident in every node.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  SHA256_CTX state = {};
  SHA256_Init(&state);
  SHA256_Update(&state, password.data(), password.size());
  SHA256_Final(digest.data(), &state);
#pragma GCC diagnostic pop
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
