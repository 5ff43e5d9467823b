#include "cluster/member/message_backlog.h"

#include <utility>

namespace quoris::member {

namespace {

size_t backlog_bytes_of(const Notification& part) {
  return 2 * sizeof(part) + part.subject.size() + part.text.size();
}

}  // namespace

void MessageBacklog::add(Part part) {
  bytes_ += backlog_bytes_of(*part);
  parts_.push_back(std::move(part));
}

void MessageBacklog::note_lost(std::string_view channel) {
  if (lost_name_bytes_ > kLostNameBytesMax || lost_.contains(channel)) return;
  lost_name_bytes_ += sizeof(std::string) + channel.size();
  if (lost_name_bytes_ > kLostNameBytesMax) return note_all_lost();
  lost_.emplace(channel);
}

void MessageBacklog::note_all_lost() {
  lost_.clear();
  lost_name_bytes_ = kLostNameBytesMax + 1;
}

void MessageBacklog::drop() {
  for (const Part& part : std::exchange(parts_, {})) note_lost(part->subject);
  bytes_ = 0;
}

void MessageBacklog::drain(const std::function<bool(const Notification&)>& send) {
  constexpr auto kLost = Notification::Kind::messages_lost;
  if (lost_name_bytes_ > kLostNameBytesMax && !send({.kind = kLost, .subject = {}, .text = "*"})) {
    return;
  }
  for (; !lost_.empty(); lost_.erase(lost_.begin())) {
    if (!send({.kind = kLost, .subject = *lost_.begin(), .text = {}})) return;
  }
  lost_name_bytes_ = 0;
  for (; !parts_.empty() && send(*parts_.front()); parts_.pop_front()) {
    bytes_ -= backlog_bytes_of(*parts_.front());
  }
}

}  // namespace quoris::member
