#include "server/exec/client_list.h"

#include <fmt/format.h>

#include "access/user.h"
#include "base/append_format.h"
#include "base/text.h"
#include "server/connection/session.h"
#include "server/exec/watching.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

RunningCommand running_command(const Session& session) {
  RunningCommand found;
  if (session.last_command != nullptr) found.command = session.last_command->full_name;
  return found;
}

std::string client_line(Runtime& runtime, Exec& exec, Session& session,
                        const RunningCommand& command) {
  const Stream& stream = session.stream();
  const Transaction* transaction = session.transaction();
  const size_t pending = stream.pending();
  std::string line = fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={}", raw(session.id()),
      stream.peer_address(), stream.local_address(), stream.descriptor(), session.name(),
      runtime.now_ms() / 1000 - session.created_s,
      (runtime.now_ms() - session.last_active_ms) / 1000,
      session.flags_text(watched_keys_changed(runtime, exec, session)), raw(session.db));
  const Subscriptions none;
  const Subscriptions& subscriptions =
      session.subscriptions() == nullptr ? none : *session.subscriptions();
  append_format(line, " sub={} psub={} ssub={}", subscriptions.channels.size(),
                subscriptions.patterns.size(), subscriptions.shard_channels.size());
  if (transaction != nullptr) {
    append_format(line, " multi={}", transaction->queue.size());
  } else {
    append_format(line, " multi=-1");
  }
  const resp::RequestReader& reader = session.reader();
  append_format(line, " qbuf={} qbuf-free={} argv-mem={} multi-mem={}", reader.buffered(),
                reader.free_space(), command.argument_bytes,
                transaction != nullptr ? transaction->bytes : 0);
  // The reply buffer is this turn's; what waits for the socket is Redis's list behind it.
  const ByteChain& replies = session.out();
  append_format(line, " rbs={} rbp={} obl={} oll={} omem={} tot-mem={}", replies.memory(),
                replies.memory(), replies.size(), pending == 0 ? 0 : 1, pending, session.memory());
  const int64_t redirect =
      session.tracking() == nullptr ? -1 : session.tracking()->shown_redirect();
  append_format(line, " events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}",
                pending == 0 ? "r" : "rw", command.command,
                session.user == nullptr ? "(superuser)" : session.user->name(), redirect,
                static_cast<int>(session.protocol), session.library_name(),
                session.library_version());
  // Some client libraries reject fields that they don't know, so this one is never shown empty.
  if (session.follows_redirects) line += " capa=r";
  return line;
}

}  // namespace quoris::server
