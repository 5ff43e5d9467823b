#include "sites/replicaof/stream_framer.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "command/args.h"

namespace quoris::server {

// Reads a line such as "$12\r\n", and moves `at` past it.
inline StreamFramer::Scan StreamFramer::scan_length(char type, size_t& at, uint64_t& length) const {
  constexpr ptrdiff_t kDigitsMax = 18;
  if (at == buffer_.size()) return Scan::incomplete;
  if (buffer_[at] != type) return Scan::damaged;
  const char* const digits = buffer_.c_str() + at + 1;
  const char* next = digits;
  for (length = 0; *next >= '0' && *next <= '9'; ++next) {
    if (next - digits == kDigitsMax) return Scan::damaged;
    length = length * 10 + static_cast<uint64_t>(*next - '0');
  }
  at = static_cast<size_t>(next - buffer_.c_str()) + 2;
  if (at > buffer_.size()) return Scan::incomplete;
  const bool is_number = next == digits + 1 || (next > digits && *digits != '0');
  return is_number && next[0] == '\r' && next[1] == '\n' ? Scan::done : Scan::damaged;
}

inline void StreamFramer::read_name(std::string_view word) {
  using command::is;
  name_ = Name::other;
  if (words_ > 3) return;
  if (is(word, "MULTI")) name_ = Name::multi;
  if (is(word, "EXEC")) name_ = Name::exec;
  if (is(word, "SELECT")) name_ = Name::select;
  if (is(word, "PING")) name_ = Name::ping;
  if (is(word, "REPLCONF")) name_ = Name::replconf;
  if (is(word, "PUBLISH")) name_ = Name::publish;
}

void StreamFramer::read_argument(std::string_view word) {
  if (name_ == Name::publish && word == "__sentinel__:hello") piece_.has_sentinel_hello = true;
  if (name_ == Name::select) selected_ = parse_uint64(word).value_or(UINT64_MAX);
  if (name_ == Name::ping && word == "0") piece_.has_lost_messages = true;
  if (name_ == Name::ping && word != "0")
    piece_.time_ms = std::max<int64_t>(parse_int64(word).value_or(0), 0);
  if (name_ == Name::replconf && !command::is(word, "GETACK")) name_ = Name::other;
}

inline StreamFramer::Scan StreamFramer::scan_command(size_t bulk_max) {
  uint64_t length = 0;
  if (words_ == 0) {
    while (buffer_[scanned_] == '\n') ++scanned_;
    size_t at = scanned_;
    if (const Scan scan = scan_length('*', at, length); scan != Scan::done) return scan;
    if (length == 0) return Scan::damaged;
    words_ = length;
    word_ = 0;
    scanned_ = at;
  }
  for (; word_ < words_; ++word_) {
    size_t at = scanned_;
    if (const Scan scan = scan_length('$', at, length); scan != Scan::done) return scan;
    if (length > bulk_max) return Scan::damaged;
    if (buffer_.size() - at < length + 2) {
      awaited_ = length + 2 - (buffer_.size() - at);
      return Scan::incomplete;
    }
    if (word_ == 0) read_name({buffer_.data() + at, length});
    if (word_ == 1 && name_ != Name::other) read_argument({buffer_.data() + at, length});
    scanned_ = at + length + 2;
  }
  words_ = 0;
  return Scan::done;
}

Status StreamFramer::add(std::string_view bytes, const resp::RequestLimits& limits) {
  // A large argument gets a buffer of its own size, once a part of it has really arrived.
  constexpr size_t kGrowthMax = 32;
  constexpr size_t kTailBytes = size_t{128} << 10;
  const size_t awaited = std::exchange(awaited_, 0);
  if (awaited > kLargePieceBytes / 2 && awaited / kGrowthMax < buffer_.size() &&
      buffer_.size() + awaited + kTailBytes > buffer_.capacity()) [[unlikely]] {
    buffer_.reserve(buffer_.size() + awaited + kTailBytes);
  }
  buffer_ += bytes;
  Scan scan = scan_command(limits.bulk_max);
  for (; scan == Scan::done; scan = scan_command(limits.bulk_max)) {
    command_ = scanned_;
    if (name_ != Name::other) [[unlikely]] {
      if (name_ == Name::multi || name_ == Name::exec) is_in_transaction_ = name_ == Name::multi;
      if (name_ == Name::replconf) piece_.asks_for_ack = true;
      if (!is_in_transaction_) piece_.database = selected_;
    }
    if (!is_in_transaction_) whole_ = scanned_;
  }
  if (scan == Scan::damaged) {
    return Error{Errc::corrupt,
                 "its replication stream is damaged, or has a value above proto-max-bulk-len"};
  }
  if (buffer_.size() - command_ > limits.buffer_max ||
      buffer_.size() - whole_ > std::max(limits.buffer_max, kTransactionBytesMax)) {
    return Error{Errc::invalid_argument,
                 "one of its commands is larger than client-query-buffer-limit allows"};
  }
  return ok();
}

StreamFramer::Incomplete StreamFramer::incomplete() const {
  constexpr std::string_view kSetName = "\r\n$3\r\nSET\r\n";
  constexpr size_t kNameAt = 2;  // behind "*3" or "*5"
  return {
      .bytes = buffer_.size() + awaited_,
      .memory = buffer_.capacity(),
      .is_transaction = is_in_transaction_,
      .is_set = buffer_.size() > kNameAt &&
                command::is(std::string_view(buffer_).substr(kNameAt, kSetName.size()), kSetName)};
}

StreamPiece StreamFramer::take() {
  if (whole_ == 0) return {};
  piece_.bytes = std::exchange(buffer_, buffer_.substr(whole_));
  piece_.bytes.resize(whole_);
  command_ -= whole_;
  scanned_ -= std::exchange(whole_, 0);
  return std::exchange(piece_, {});
}

}  // namespace quoris::server
