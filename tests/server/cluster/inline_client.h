// A client of one member, which sends pipelines of inline commands.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "cluster/topology/client_master.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {

class InlineClient {
 public:
  InlineClient(Members& members, size_t index)
      : members_(members), index_(index), client_(members.machine(index).connect()) {}

  // Sends commands that are separated by semicolons. No time passes.
  void send(std::string commands) {
    commands += ';';
    std::ranges::replace(commands, ';', '\n');
    const std::span<char> room = client_.handler->read_buffer();
    REQUIRE(room.size() >= commands.size());
    client_.handler->on_read(commands.copy(room.data(), commands.size()));
    members_.machine(index_).turn();
  }

  // Returns the output since the last call, with spaces between its lines.
  std::string received() {
    std::string text = client_.received();
    std::erase(text, '\r');
    std::ranges::replace(text, '\n', ' ');
    if (!text.empty()) text.pop_back();
    return text;
  }

  std::string ask(const std::string& commands, uint64_t ms = 40) {
    send(commands);
    members_.run(ms);
    return received();
  }

  // Closes the socket, which the node sees as the end of the input.
  void hang_up() {
    client_.handler->on_end();
    members_.machine(index_).turn();
  }

 private:
  Members& members_;
  size_t index_;
  DurableMachine::Client client_;
};

// Returns the index of the member that `viewer` names as the master.
inline size_t master_index(Members& members, size_t viewer) {
  const NodeNumber master = topology::client_master(members.world.node(viewer).member().map());
  for (size_t i = 0; i < members.world.size(); ++i) {
    if (members.world.node(i).is_up() && members.world.node(i).member().number() == master)
      return i;
  }
  return SIZE_MAX;
}

}  // namespace quoris::server
