// FrameGate: delays the data frames that arrive at one simulated node.
//
// A held frame also holds its sender's later frames, as a stalled TCP connection would. Raft and
// gossip are not affected, so a hold causes no failover.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/data/transport/messages.h"
#include "cluster/member/data_path.h"
#include "sim/machine.h"

namespace quoris::sim::stories {

class FrameGate final : public member::DataPath {
 public:
  using IsHeld = std::function<bool(NodeNumber from, const data::Item& item)>;

  // Inserts itself between the member and the data path of the machine's current process.
  FrameGate(Machine& machine, IsHeld is_held);

  // Delivers the frames that are no longer held.
  void deliver();

  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words) override;

  [[nodiscard]] std::span<const bus::RowInfo> messages() const override { return path_.messages(); }

  void on_link_up(NodeNumber node, bus::LinkKind link) override { path_.on_link_up(node, link); }

  void on_link_down(NodeNumber node, bus::LinkKind link) override {
    path_.on_link_down(node, link);
  }

  void on_room(NodeNumber node, bus::LinkKind link) override { path_.on_room(node, link); }

  void on_map(const topology::ClusterMap& map) override { path_.on_map(map); }

  void on_lease(LogIndex map_version) override { path_.on_lease(map_version); }

  void run_turn() override { path_.run_turn(); }

  [[nodiscard]] bool wants_turn() const override { return path_.wants_turn(); }

 private:
  struct Arrival {
    bus::Sender from;
    std::vector<std::string> words;
    std::vector<data::Item> items;
  };

  member::DataPath& path_;
  IsHeld is_held_;
  std::map<NodeNumber, std::deque<Arrival>> queues_;
};

}  // namespace quoris::sim::stories
