#include "server/routing/merging.h"

#include <algorithm>
#include <charconv>

#include "base/planted.h"
#include "command/errors.h"

namespace quoris::server {

namespace {

constexpr std::string_view kLineEnd = "\r\n";

// The number behind the first character of the line at the beginning.
int64_t head_number(std::string_view reply) {
  int64_t number = 0;
  if (!reply.empty()) std::from_chars(reply.data() + 1, reply.data() + reply.size(), number);
  return number;
}

// The element at the beginning: a line, and what belongs to it.
std::string_view element_at(std::string_view bytes) {
  const size_t line = bytes.find(kLineEnd);
  if (line == std::string_view::npos) return bytes;
  size_t size = line + kLineEnd.size();
  if (bytes.front() == '$') {
    const int64_t length = head_number(bytes);
    if (length >= 0) size += static_cast<size_t>(length) + kLineEnd.size();
  }
  return bytes.substr(0, size);
}

std::string array_head(size_t count) { return '*' + std::to_string(count) + "\r\n"; }

// `refusal` is the error of one part. Its claim that nothing was done is false for the whole.
std::string done_in_part(std::string_view refusal) {
  constexpr std::string_view kClaim = " nothing was done:";
  std::string reason(refusal.substr(1));
  const size_t claim = reason.find(kClaim);
  if (claim != std::string::npos) reason.erase(claim, kClaim.size());
  return std::string(command::errors::kDoneInPart) + reason;
}

}  // namespace

std::optional<std::string> error_of(Parts parts, bool is_write) {
  const auto failed = std::ranges::find_if(parts, &Gathering::Part::is_error);
  if (failed == parts.end()) return std::nullopt;
  if (!is_write || QUORIS_PLANTED("server: a split write reports its first error")) {
    return failed->reply;
  }
  const auto uncertain =
      std::ranges::find(parts, member::Outcome::uncertain, &Gathering::Part::outcome);
  const std::string& error = (uncertain != parts.end() ? uncertain : failed)->reply;
  return std::ranges::all_of(parts, &Gathering::Part::is_error) ? error : done_in_part(error);
}

int64_t number_of(std::string_view reply) {
  return reply.starts_with(':') ? head_number(reply) : 0;
}

std::string sum_of(Parts parts) {
  int64_t sum = 0;
  for (const Gathering::Part& part : parts) sum += number_of(part.reply);
  return ':' + std::to_string(sum) + "\r\n";
}

std::vector<std::string_view> elements_of(std::string_view array) {
  std::vector<std::string_view> elements;
  const size_t line = array.find(kLineEnd);
  if (!array.starts_with('*') || line == std::string_view::npos) return elements;
  std::string_view rest = array.substr(line + kLineEnd.size());
  while (!rest.empty()) {
    elements.push_back(element_at(rest));
    rest.remove_prefix(elements.back().size());
  }
  return elements;
}

std::string joined(Parts parts) {
  int64_t count = 0;
  size_t bytes = 0;
  for (const Gathering::Part& part : parts) {
    count += head_number(part.reply);
    bytes += part.reply.size();
  }
  std::string all = array_head(static_cast<size_t>(count));
  all.reserve(all.size() + bytes);
  for (const Gathering::Part& part : parts) {
    all += std::string_view(part.reply).substr(part.reply.find(kLineEnd) + kLineEnd.size());
  }
  return all;
}

std::string in_order(Parts parts, std::span<const std::vector<uint32_t>> places, size_t count) {
  std::vector<std::string_view> ordered(count, "$-1\r\n");
  for (size_t i = 0; i < parts.size(); ++i) {
    const std::vector<std::string_view> elements = elements_of(parts[i].reply);
    for (size_t j = 0; j < std::min(elements.size(), places[i].size()); ++j) {
      ordered[places[i][j]] = elements[j];
    }
  }
  std::string all = array_head(count);
  for (const std::string_view element : ordered) all += element;
  return all;
}

// "*2\r\n$2\r\n17\r\n*1\r\n$3\r\nkey\r\n"
ScanReply scan_reply_of(std::string_view reply) {
  ScanReply scanned;
  const size_t line = reply.find(kLineEnd);
  if (!reply.starts_with('*') || line == std::string_view::npos) return scanned;
  const std::string_view rest = reply.substr(line + kLineEnd.size());
  const std::string_view cursor = element_at(rest);
  const size_t digits = cursor.find(kLineEnd) + kLineEnd.size();
  std::from_chars(cursor.data() + digits, cursor.data() + cursor.size(), scanned.next);
  scanned.keys = elements_of(rest.substr(cursor.size()));
  return scanned;
}

}  // namespace quoris::server
