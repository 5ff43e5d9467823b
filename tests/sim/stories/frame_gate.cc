#include "tests/sim/stories/frame_gate.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "cluster/bus/channel.h"
#include "cluster/data/transport/pipe.h"
#include "cluster/member/messages.h"
#include "cluster/member/replication.h"
#include "routing/shared_data.h"

namespace quoris::sim::stories {
namespace {

// REQUIRES: no item spans several frames.
std::vector<data::Item> decode_items(data::Frame frame) {
  // A new pipe accepts only the first frame of a connection.
  frame.first = 1;
  frame.acknowledged = 0;
  std::vector<data::Item> items;
  const bool is_decoded = data::Pipe().receive(frame, [&](std::string_view bytes) {
    auto item = decode_fields<data::Item>(bytes);
    if (item) items.push_back(std::move(*item));
    return item.has_value();
  });
  QUORIS_ASSERT(is_decoded);
  return items;
}

}  // namespace

FrameGate::FrameGate(Machine& machine, IsHeld is_held)
    : path_(machine.node()->shared_data()->replication()), is_held_(std::move(is_held)) {
  machine.member()->connect(*this);
}

Status FrameGate::on_message(const bus::Sender& from, bus::Words words) {
  const auto message = bus::Channel<member::DataMessages>::decode(from, words);
  if (!message) return message.error();
  Arrival arrival{.from = from, .words = {words.begin(), words.end()}, .items = {}};
  if (const auto* frame = std::get_if<data::Frame>(&*message)) arrival.items = decode_items(*frame);
  queues_[from.number].push_back(std::move(arrival));
  deliver();
  return ok();
}

void FrameGate::deliver() {
  for (auto& [sender, queue] : queues_) {
    for (; !queue.empty(); queue.pop_front()) {
      const Arrival& next = queue.front();
      const auto is_held = [&](const data::Item& item) { return is_held_(next.from.number, item); };
      if (std::ranges::any_of(next.items, is_held)) break;
      const std::vector<std::string_view> words(next.words.begin(), next.words.end());
      const Status delivered = path_.on_message(next.from, words);
      QUORIS_ASSERT(delivered);
    }
  }
}

}  // namespace quoris::sim::stories
