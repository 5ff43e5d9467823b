#include "sites/journal/message_journal.h"

#include <fmt/format.h>

#include <iterator>
#include <utility>

#include "cluster/member/member.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"
#include "sites/journal/journal_client.h"

namespace quoris::server {

// The messages at a standby are in its journal already, or are its own.
bool MessageJournal::is_wanted() const {
  return storage_.outbox().text() != nullptr && !runtime_.upstream().is_active();
}

void MessageJournal::on_message(PubSub::Kind kind, std::string_view channel,
                                std::string_view message) {
  if (!is_wanted()) return;
  if (waiting_.size() + channel.size() + message.size() > kBytesMax) return on_loss();
  const std::string_view name = kind == PubSub::Kind::shard_channel ? "SPUBLISH" : "PUBLISH";
  fmt::format_to(std::back_inserter(waiting_), "*3\r\n${}\r\n{}\r\n${}\r\n{}\r\n${}\r\n{}\r\n",
                 name.size(), name, channel.size(), channel, message.size(), message);
  ends_with_loss_ = false;
}

void MessageJournal::on_loss() {
  if (!is_wanted()) return;
  if (!std::exchange(ends_with_loss_, true)) waiting_ += "*2\r\n$4\r\nPING\r\n$1\r\n0\r\n";
}

void MessageJournal::send() {
  if (!sent_.empty()) return;
  const member::Member* const cluster = runtime_.cluster();
  LocalJournal& local = storage_.journal();
  if (cluster == nullptr && is_wanted() && !local.may_insert()) return;
  ends_with_loss_ = false;
  std::string commands = std::exchange(waiting_, {});
  if (!is_wanted()) return;
  if (cluster == nullptr) return local.insert(commands);
  sent_ = std::move(commands);
  submit();
}

void MessageJournal::submit() {
  is_submitted_ = true;
  journal_.submit({.action = JournalRequest::Action::insert, .bytes = sent_},
                  [this](const JournalAnswer& answer) {
                    is_submitted_ = false;
                    if (!answer.is_done()) return;
                    std::string().swap(sent_);
                    flush();
                  });
}

void MessageJournal::tick() {
  if (is_submitted_) return;
  if (!is_wanted()) std::string().swap(sent_);
  if (!sent_.empty()) return submit();
  if (waiting_.empty()) return;
  send();
  if (runtime_.cluster() == nullptr) storage_.outbox().end_turn();
}

}  // namespace quoris::server
