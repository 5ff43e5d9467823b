#include "routing/snapshot_validation.h"

#include <algorithm>

#include "base/assert.h"
#include "base/fault_point.h"

namespace quoris::server {

void rely_on_validation(Request& part) {
  if (part.command.read == Level::quorum) part.command.read = Level::strong;
}

Request validation_request(Request read, ReadStamp stamp) {
  QUORIS_ASSERT(read.command.is_read);
  stamp_request(read.command.content, stamp);
  if (read.command.read == Level::all) read.command.read = Level::quorum;
  read.counted.reset();
  return read;
}

bool is_valid_snapshot(Responses verdicts) {
  const auto is_unchanged = [](const Response& verdict) {
    return verdict.outcome == member::Outcome::done && verdict.reply == kUnchangedReply;
  };
  if (std::ranges::all_of(verdicts, is_unchanged)) return true;
  QUORIS_REACHED("server: a snapshot read fails its validation");
  return false;
}

}  // namespace quoris::server
