// While a session's own command runs, messages to the session come before the command's reply,
// never within it.
#pragma once

#include <cstddef>

#include "server/connection/replies.h"
#include "server/connection/session.h"

namespace quoris::server {

class ReplyBehindMessages {
 public:
  ReplyBehindMessages(Replies& replies, Session& session)
      : replies_(replies),
        session_(session),
        is_subscribed_(session.subscriptions() != nullptr),
        begin_(session.out().size()) {
    if (is_subscribed_) replies_.begin_reply(session_);
  }

  ~ReplyBehindMessages() {
    if (is_subscribed_) {
      // A SUBSCRIBE within EXEC has put the reply behind the messages already: what came between
      // the two counts as part of the reply then.
      const bool is_apart = session_.subscriptions()->holds_reply();
      const size_t size = session_.out().size();
      replies_.end_reply(session_);
      if (is_apart) begin_ = session_.out().size() - size;
    }
    session_.note_reply(begin_);
  }

  ReplyBehindMessages(const ReplyBehindMessages&) = delete;
  ReplyBehindMessages& operator=(const ReplyBehindMessages&) = delete;

 private:
  Replies& replies_;
  Session& session_;
  bool is_subscribed_;
  size_t begin_;  // of the reply, in the output
};

}  // namespace quoris::server
