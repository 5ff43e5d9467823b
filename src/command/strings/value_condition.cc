#include "command/strings/value_condition.h"

#include <fmt/format.h>

#include "base/hash.h"

namespace quoris::command {

std::string digest_of(const store::Entry& entry) {
  char scratch[kInt64TextMax + 1];
  return fmt::format("{:016x}", hash_bytes(entry.string().text(scratch), HashSecret()));
}

std::optional<ValueCondition::Kind> ValueCondition::kind_of(std::string_view word) {
  if (is(word, "IFEQ")) return Kind::equal;
  if (is(word, "IFNE")) return Kind::other;
  if (is(word, "IFDEQ")) return Kind::digest;
  if (is(word, "IFDNE")) return Kind::other_digest;
  return std::nullopt;
}

Parsed<bool> ValueCondition::holds(const store::Entry* entry) const {
  constexpr size_t kDigestDigits = 16;
  const bool wants_other = kind == Kind::other || kind == Kind::other_digest;
  if (kind == Kind::none) return true;
  if (entry == nullptr) return wants_other;
  if (kind == Kind::digest || kind == Kind::other_digest) {
    if (wanted.size() != kDigestDigits) return std::string(errors::kBadDigest);
    return is(wanted, digest_of(*entry)) != wants_other;
  }
  char scratch[kInt64TextMax + 1];
  return (entry->string().text(scratch) == wanted) != wants_other;
}

}  // namespace quoris::command
