// AwaitingReplies: where in a connection's output stand the replies that tell of what the log has
// not acknowledged.
//
// Between them stand replies that tell of nothing that could be lost (SELECT, PING), and messages
// of channels. When the disk has failed for too long, replaced() puts an error in the place of each
// of the former and keeps the latter, so that a client that sent many commands at once finds the
// reply of each at its place.
//
// Replies behind one another are one run: without a pipeline that is mixed this allocates nothing.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "resp/reply_writer.h"

namespace quoris::server {

class AwaitingReplies {
 public:
  // One reply stands at [begin, end) of the output. REQUIRES: calls come in the order of the
  // output.
  void note(size_t begin, size_t end);

  [[nodiscard]] bool empty() const { return last_.replies == 0; }

  [[nodiscard]] size_t size() const;

  void clear();

  // `output` with `error` in place of each of these replies. REQUIRES: it is the output in which
  // they were noted, and whole.
  [[nodiscard]] ByteChain replaced(const ByteChain& output, std::string_view error) const;

 private:
  struct Run {
    size_t begin = 0;
    size_t end = 0;
    size_t replies = 0;
  };

  Run last_;
  std::vector<Run> earlier_;
};

}  // namespace quoris::server
