// The answer to a bundle: a mark, and the replies of all its commands. Pure.
// docs/internals/requests.md, "Bundles".
#pragma once

#include <string_view>

namespace quoris::member {

inline constexpr std::string_view kBundleMark = "+\n";
// One of the writes has failed. So the answer begins like the error of a single write.
inline constexpr std::string_view kBundleErrorMark = "-\n";

static_assert(kBundleMark.size() == kBundleErrorMark.size());

[[nodiscard]] inline bool is_bundle_answer(std::string_view answer) {
  return answer.starts_with(kBundleMark) || answer.starts_with(kBundleErrorMark);
}

}  // namespace quoris::member
