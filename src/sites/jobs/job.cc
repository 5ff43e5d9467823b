#include "sites/jobs/job.h"

#include <utility>

#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

Job::Job(Runtime& runtime, Connections& connections, Session& client)
    : runtime_(runtime), connections_(connections), client_(client.id()), db_(client.db) {
  Clients& clients = connections.clients();
  clients.block(client, 0, [reply = reply_](resp::ReplyWriter& writer, UnblockReason reason) {
    if (reason != UnblockReason::ready) return writer.error(command::errors::kUnblocked);
    writer.raw(*reply);
  });
  client.blocked().is_for_work = true;
}

Job::~Job() { runtime_.env().timers.cancel(timer_); }

Session* Job::client() {
  Session* const session = connections_.clients().find(client_);
  // What it waits with has the other one: it may have been unblocked, and wait for something else.
  const bool waits_for_this = reply_.use_count() > 1;
  return session != nullptr && waits_for_this && session->is_blocked() && !session->closing()
             ? session
             : nullptr;
}

void Job::ask(const std::string& commands, size_t count, std::function<void(Answers&)> on_answers) {
  InnerClient::Owner& self = *this;
  if (!inner_) {
    inner_ = std::make_unique<InnerClient>(runtime_, connections_, "errand", self);
    if (Session* const session = inner_->session()) session->db = db_;
  }
  asked_ = count;
  answers_.clear();
  on_answers_ = std::move(on_answers);
  inner_->send(commands);
  inner_->flush();
}

void Job::on_reply(resp::Value&& reply) {
  answers_.push_back(std::move(reply));
  if (answers_.size() != asked_) return;
  later(0, [this] {
    Answers answers = std::exchange(answers_, {});
    const auto on_answers = std::exchange(on_answers_, {});
    on_answers(answers);
  });
}

void Job::on_gone() { finish("-ERR the node's internal connection was closed\r\n"); }

void Job::later(uint64_t delay_us, std::function<void()> what) {
  runtime_.env().timers.cancel(timer_);
  timer_ = runtime_.env().timers.schedule(delay_us, [this, what = std::move(what)] {
    if (!is_over_) what();
  });
}

void Job::finish(const std::string& reply) {
  if (std::exchange(is_over_, true)) return;
  *reply_ = reply;
  if (Session* const session = client())
    connections_.clients().unblock(*session, UnblockReason::ready);
}

}  // namespace quoris::server
