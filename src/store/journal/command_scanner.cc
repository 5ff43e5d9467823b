#include "store/journal/command_scanner.h"

#include <algorithm>
#include <utility>

namespace quoris::store {

bool CommandScanner::step(char byte) {
  switch (state_) {
    case State::type:
      state_ = State::length;
      return byte == (count_ == 0 ? '*' : '$');
    case State::length:
      if (byte < '0' || byte > '9') {
        state_ = State::length_end;
        return byte == '\r';
      }
      length_ = length_ * 10 + static_cast<uint64_t>(byte - '0');
      return length_ <= UINT32_MAX;
    case State::length_end:
      state_ = count_ == 0 ? State::type : State::word;
      if (count_ == 0) {
        count_ = std::exchange(length_, 0);
        words_ = {};
      }
      return byte == '\n' && count_ > 0;
    case State::word:
      state_ = State::word_end;
      return byte == '\r';
    case State::word_end:
      state_ = State::type;
      if (++index_ == count_) index_ = count_ = 0;
      return byte == '\n';
  }
  return false;
}

CommandScanner::Found CommandScanner::next(std::string_view& bytes) {
  while (!bytes.empty()) {
    if (state_ == State::word && length_ > 0) {
      const std::string_view part = bytes.substr(0, length_);
      if (index_ < words_.size())
        words_[index_] += part.substr(0, kWordBytesMax - words_[index_].size());
      length_ -= part.size();
      bytes.remove_prefix(part.size());
    } else if (step(bytes.front())) {
      bytes.remove_prefix(1);
      if (is_between_commands()) return Found::command;
    } else {
      *this = CommandScanner();
      bytes.remove_prefix(std::min(bytes.find('*'), bytes.size()));
      return Found::garbage;
    }
  }
  return Found::nothing;
}

}  // namespace quoris::store
