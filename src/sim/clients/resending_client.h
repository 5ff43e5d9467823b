// ResendingClient: a simulated client library, which sends again whatever was unanswered when its
// connection ended. So a write takes effect twice if a node has run it without answering.
//
// It asks its owner for a node, or else finds the master through the nodes' sentinel ports. It then
// also drops its connection at +switch-master.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

class ResendingClient final {
 public:
  struct Habits {
    // The pause between the commands of a call. With 0, a call is one write.
    uint64_t write_gap_us = 0;
    // It reads only at this interval, and loses unread replies in a reset. With 0, it always reads.
    uint64_t read_interval_us = 0;
    // Returns the node for the next connection, as a load balancer would. Empty: it asks sentinels.
    std::function<size_t()> choose_node{};
  };

  using Done = std::function<void(const std::vector<resp::Value>& replies)>;

  ResendingClient(World& world, Habits habits);
  ResendingClient(const ResendingClient&) = delete;
  ResendingClient& operator=(const ResendingClient&) = delete;
  ~ResendingClient();

  // Sends a pipeline, and resends all of it until each command is answered on one connection.
  // Several calls may be open at once.
  void call(std::vector<Words> commands, Done done);

  // Closes its connections for good. Open calls never end.
  void close();

  // Returns how many calls it has sent again.
  [[nodiscard]] uint64_t resends() const { return resends_; }

 private:
  class Link;

  struct Call {
    std::vector<Words> commands;
    Done done;
    size_t sent = 0;
    std::vector<resp::Value> replies{};
  };

  void after(uint64_t delay_us, std::function<void()> callback);
  [[nodiscard]] const std::string& address_of(size_t node) const;
  void subscribe();
  void find_node();
  void connect(const std::string& address);
  void write();
  void read_periodically();
  void take(resp::Value reply);
  void reconnect(uint64_t delay_us);

  World& world_;
  Habits habits_;
  size_t index_;
  SimRng rng_;
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  HostId host_;
  std::unique_ptr<Link> data_;
  std::unique_ptr<Link> query_;
  std::unique_ptr<Link> events_;
  std::string address_;  // of `data_`
  std::deque<Call> calls_;
  bool is_between_writes_ = false;
  uint64_t resends_ = 0;
};

}  // namespace quoris::sim
