#include "sentinel/sentinel_client.h"

#include <fmt/format.h>

namespace quoris::server {

std::string SentinelClient::line(int64_t now_ms) const {
  const size_t pending = stream.pending();
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db=0 sub={} psub={} ssub=0 "
      "multi=-1 qbuf={} qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll={} omem={} "
      "tot-mem={} events={} cmd={} user=(sentinel) redir=-1 resp={} lib-name={} lib-ver={}",
      raw(id), stream.peer_address(), stream.local_address(), stream.descriptor(), name,
      now_ms / 1000 - created_s, (now_ms - last_active_ms) / 1000, flags(), channels.size(),
      patterns.size(), input_bytes, pending == 0 ? 0 : 1, pending, memory,
      pending == 0 ? "r" : "rw", last_command, static_cast<int>(protocol), library_name,
      library_version);
}

}  // namespace quoris::server
