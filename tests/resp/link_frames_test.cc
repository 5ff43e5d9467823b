#include "resp/link_frames.h"

#include <catch2/catch.hpp>

namespace quoris::resp::link_frames_test {

TEST_CASE("link frames: bytes in pieces of any size read the same", "[resp]") {
  const std::string large(70'000, 'x');
  const std::string bytes = stream_frame_header(2) + "ab" +
                            users_frame({.names = {"ann"}, .lines = {"user ann on"}}) +
                            stream_frame_header(large.size()) + large;
  const size_t step = GENERATE(1, 2, 3, 5, 7, 100'000);
  LinkFrameReader reader;
  std::string read;
  for (size_t at = 0; at < bytes.size(); at += step) {
    for (std::string_view input = std::string_view(bytes).substr(at, step); !input.empty();) {
      const Result<LinkFrameReader::Part> part = reader.take(input);
      if (!part) FAIL(part.error().message);
      read += part->stream;
      if (const std::optional<SourceUsers>& users = part->users) read += users->lines.at(0);
    }
  }
  CHECK(read == "abuser ann on" + large);
}

TEST_CASE("link frames: an unknown kind, a huge list and a cut list are errors", "[resp]") {
  using namespace std::string_view_literals;
  std::string_view input = GENERATE("*1\r\n$"sv, "U\xff\xff\xff\xff"sv, "U\1\0\0\0\7"sv);
  CHECK_FALSE(LinkFrameReader().take(input));
}

}  // namespace quoris::resp::link_frames_test
