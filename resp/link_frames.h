// The frames in which Quoris sends its replication stream to a standby or a continuous backup.
//
// They let the source's users travel in order with the stream, but outside its offsets, so no other
// follower gets them. A frame is a kind, its payload's length as 4 bytes little-endian, and the
// payload. Frames begin behind +CONTINUE or the snapshot. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/result.h"

namespace quoris::resp {

// Replaces "QUORIS" in the reply to a `REPLCONF quoris` that ends with `frames 1`.
inline constexpr std::string_view kFramedIdentity = "QUORIS-FRAMED";

// The entry stays when the user is created again. So a site that has the user with a lower count
// has missed a deletion, and one that has it with the same count has created it since.
struct UserDeletion {
  std::string name{};
  uint64_t count = 0;  // how often the user was deleted

  bool operator==(const UserDeletion&) const = default;
  static constexpr FieldList<&UserDeletion::name, &UserDeletion::count> kFields{};
};

// What a site knows about revoked logins.
struct Revocations {
  std::vector<UserDeletion> deletions{};  // the oldest first
  // The tag of the default user's passwords when the site last had the same as its source.
  std::string shared_password{};

  static constexpr FieldList<&Revocations::deletions, &Revocations::shared_password> kFields{};
};

struct SourceUsers {
  std::vector<std::string> names{};
  // As in ACL LIST, if the follower may run that. Otherwise empty.
  std::vector<std::string> lines{};
  // The tags (access/user_edits.h) of the users that the source has got from a source of its own.
  // They tell a former source which of its users were deleted after the promotion.
  std::string carried{};
  // Only for a follower that has sent `revocations 1`. They follow the other fields, in a frame of
  // another kind.
  std::optional<Revocations> revocations{};

  static constexpr FieldList<&SourceUsers::names, &SourceUsers::lines, &SourceUsers::carried>
      kFields{};
};

// Returns the names that were deleted and not created again, the oldest first.
[[nodiscard]] std::vector<std::string> deleted_users(const SourceUsers& users);

[[nodiscard]] std::string stream_frame_header(size_t bytes);
[[nodiscard]] std::string users_frame(const SourceUsers& users);

class LinkFrameReader {
 public:
  static constexpr size_t kUsersBytesMax = size_t{256} << 20;

  // At most one of the two is set.
  struct Part {
    std::string_view stream{};  // points into the input
    std::optional<SourceUsers> users{};
  };

  // Takes some bytes off `input`. An error is final. REQUIRES: the input is not empty.
  [[nodiscard]] Result<Part> take(std::string_view& input);

 private:
  std::string header_;
  size_t left_ = 0;  // of the payload, once the header is complete
  std::string users_;
};

}  // namespace quoris::resp
