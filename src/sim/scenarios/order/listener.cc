#include "sim/scenarios/order/listener.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"

namespace quoris::sim {

Listener::Listener(ScriptedClient& client, std::string channel, OnEnd on_end)
    : client_(client), channel_(std::move(channel)), on_end_(std::move(on_end)) {
  client_.expect_disconnects();
  client_.set_setup({{"CONSISTENCY", "QUORUM"}});
  client_.set_message_handler([this](const std::string& text) { received_.insert(text); });
}

void Listener::poll() {
  if (confirmation_ && connection_ != client_.connection()) {
    if (on_end_) on_end_(*confirmation_);
    confirmation_.reset();
  }
  if (confirmation_ || !client_.is_idle()) return;
  received_.clear();
  connection_ = client_.connection();
  client_.send({{"SUBSCRIBE", channel_}}, [this](const Replies& replies) {
    if (replies[0].is_ok()) confirmation_ = replies[0];
  });
}

// After a power cut, only a request shows that the connection has ended.
void Listener::audit(const std::vector<Published>& messages,
                     std::function<void(const Published&)> report) {
  if (!confirmation_ || connection_ != client_.connection()) return;
  const uint64_t since_us = confirmation_->ended_us;
  client_.send({{"PING"}},
               [this, &messages, since_us, complain = std::move(report)](const Replies& replies) {
                 if (!replies[0].is_ok()) return;
                 QUORIS_REACHED("sim: a subscriber has stayed connected");
                 const auto missed = std::ranges::find_if(messages, [&](const Published& message) {
                   return message.reply.sent_us > since_us && !received_.contains(message.text);
                 });
                 if (missed != messages.end()) complain(*missed);
               });
}

}  // namespace quoris::sim
