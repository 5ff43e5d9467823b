#include "resp/link_frames.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"

namespace quoris::resp {
namespace {

constexpr char kStreamFrame = 'S';
constexpr char kUsersFrame = 'U';
constexpr char kRevocationsFrame = 'R';
constexpr size_t kFrameHeaderBytes = 5;

struct UsersWithRevocations {
  SourceUsers users{};
  Revocations revocations{};

  static constexpr FieldList<&UsersWithRevocations::users, &UsersWithRevocations::revocations>
      kFields{};
};

std::optional<SourceUsers> decode_users(char kind, std::string_view payload) {
  if (kind == kUsersFrame) return decode_fields<SourceUsers>(payload);
  std::optional<UsersWithRevocations> both = decode_fields<UsersWithRevocations>(payload);
  if (!both) return std::nullopt;
  both->users.revocations = std::move(both->revocations);
  return std::move(both->users);
}

std::string frame_header(char kind, size_t bytes) {
  std::string header(kFrameHeaderBytes, kind);
  for (size_t i = 1; i < kFrameHeaderBytes; ++i, bytes >>= 8) header[i] = static_cast<char>(bytes);
  return header;
}

std::string_view take_front(std::string_view& input, size_t bytes_max) {
  const std::string_view front = input.substr(0, bytes_max);
  input.remove_prefix(front.size());
  return front;
}

}  // namespace

std::vector<std::string> deleted_users(const SourceUsers& users) {
  std::vector<std::string> names;
  if (!users.revocations) return names;
  for (const UserDeletion& deletion : users.revocations->deletions) {
    if (!std::ranges::contains(users.names, deletion.name)) names.push_back(deletion.name);
  }
  return names;
}

std::string stream_frame_header(size_t bytes) { return frame_header(kStreamFrame, bytes); }

std::string users_frame(const SourceUsers& users) {
  std::string payload = encode_fields(users);
  if (users.revocations) payload += encode_fields(*users.revocations);
  const char kind = users.revocations ? kRevocationsFrame : kUsersFrame;
  return frame_header(kind, payload.size()) + payload;
}

Result<LinkFrameReader::Part> LinkFrameReader::take(std::string_view& input) {
  const auto damaged = [] { return Error{Errc::corrupt, "its replication stream is damaged"}; };
  if (header_.size() < kFrameHeaderBytes) {
    header_ += take_front(input, kFrameHeaderBytes - header_.size());
    if (header_.size() < kFrameHeaderBytes) return Part{};
    for (size_t i = kFrameHeaderBytes - 1; i > 0; --i) {
      left_ = left_ << 8 | static_cast<uint8_t>(header_[i]);
    }
    const bool has_users = header_[0] == kUsersFrame || header_[0] == kRevocationsFrame;
    if (header_[0] != kStreamFrame && (!has_users || left_ > kUsersBytesMax)) return damaged();
  }
  const char kind = header_[0];
  const std::string_view payload = take_front(input, left_);
  left_ -= payload.size();
  if (left_ == 0) header_.clear();
  if (kind == kStreamFrame) return Part{.stream = payload};
  users_ += payload;
  if (left_ > 0) return Part{};
  std::optional<SourceUsers> users = decode_users(kind, std::exchange(users_, {}));
  if (!users) return damaged();
  return Part{.users = std::move(users)};
}

}  // namespace quoris::resp
