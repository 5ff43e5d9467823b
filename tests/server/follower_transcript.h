// Reads the bytes that a test's follower has received.
#pragma once

#include <catch2/catch.hpp>
#include <string>

#include "resp/psync_reply.h"

namespace quoris::server {

inline resp::PsyncReply psync_reply_in(const std::string& received) {
  const size_t begin = received.find_first_not_of('\n');
  REQUIRE(begin != std::string::npos);
  const std::string line = received.substr(begin, received.find('\r') - begin);
  const auto reply = resp::parse_psync_reply(line);
  if (!reply) FAIL(line);
  return reply.value_or(resp::PsyncReply());
}

inline std::string numbered_value(int number, size_t size) {
  return "<" + std::to_string(number) + ">" + std::string(size, 'v');
}

// Counts the numbered values, which must be whole and in order from 0 on.
inline int count_numbered_values(const std::string& received, size_t size) {
  int count = 0;
  for (size_t at = received.find('<'); at != std::string::npos; at = received.find('<', at + 1)) {
    if (!std::string_view(received).substr(at).starts_with(numbered_value(count++, size) + "\r\n"))
      return -1;
  }
  return count;
}

}  // namespace quoris::server
