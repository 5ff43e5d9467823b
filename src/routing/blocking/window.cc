#include "routing/blocking/window.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "routing/blocking/fault_points.h"

namespace quoris::server {
namespace {

constexpr size_t kWindowWaitersMax = 2 * PermitReport::kWaitersMax;
// Counting a stream's unread entries takes linear time.
constexpr uint64_t kWindowElementsMax = 1'024;

}  // namespace

void PermitWindow::note_contention(Arrival arrival) {
  if (arrival <= counted_) return;
  counted_ = arrival;
  contended_permits_ += QUORIS_LIMIT(kEarlyWindowPoint, 1, kPermitsToOpen);
  if (is_open()) QUORIS_REACHED("server: a window of permits is open");
  is_contended_ = true;
}

bool PermitWindow::age() { return std::exchange(is_contended_, false); }

void PermitWindow::join(const Client& client, uint64_t ticket, bool is_alone) {
  if (!is_alone && !nodes_.contains(client.node)) return;
  std::vector<Listed>& waiting = nodes_[client.node].waiting;
  if (std::ranges::count(waiting, client.waiter.arrival, &Listed::arrival) > 0) return;
  if (waiting.size() < kWindowWaitersMax) return waiting.push_back({client.waiter, ticket});
  waiting.back().count = ReportedWaiter::kAll;
}

void PermitWindow::note_served(NodeNumber node, Arrival arrival) {
  if (arrival <= kEarliestArrival) return;  // it doesn't identify a client
  std::vector<Arrival>& served = nodes_[node].served;
  if (served.size() == kWindowWaitersMax) served.erase(served.begin());
  served.push_back(arrival);
}

Arrival PermitWindow::update(const PermitReport& report) {
  NodeWaiters& node = nodes_[report.node];
  const auto is_served = [&node](Arrival one) { return std::ranges::count(node.served, one) > 0; };
  const auto listed =
      std::span(report.waiters).first(std::min(report.waiters.size(), PermitReport::kWaitersMax));
  std::vector<Listed> waiting;
  waiting.reserve(kWindowWaitersMax);
  for (const ReportedWaiter& waiter : listed) {
    if (!is_served(waiter.arrival)) waiting.push_back({waiter});
  }
  // This one stands for the clients that the report has left out.
  if (listed.size() == PermitReport::kWaitersMax) waiting.push_back({{listed.back().arrival + 1}});
  const Arrival first = waiting.empty() ? kNoArrival : waiting.front().arrival;
  for (const Listed& old : std::exchange(node.waiting, std::move(waiting))) {
    if (old.joined_ticket >= report.open_ticket && !is_served(old.arrival)) {
      join({report.node, {old.arrival, old.count}}, old.joined_ticket, false);
    }
  }
  return is_open() && is_served(report.first) ? first : report.first;
}

std::vector<PermitWindow::Client> PermitWindow::clients_of(std::span<const Client> heads) const {
  std::vector<Client> clients;
  clients.reserve(heads.size() * PermitReport::kWaitersMax);
  for (const Client& head : heads) {
    const auto found = nodes_.find(head.node);
    if (found == nodes_.end()) {
      clients.push_back(head);
      continue;
    }
    for (const Listed& one : found->second.waiting) {
      clients.push_back({head.node, {one.arrival, one.count}});
    }
  }
  return clients;
}

std::optional<uint64_t> PermitWindow::elements_needed(std::span<const Client> heads,
                                                      const Client& client) const {
  const bool is_new = client.waiter.arrival == kNoArrival;
  uint64_t reserved = 0;
  for (const Client& other : clients_of(heads)) {
    if (!is_new && other.waiter.arrival >= client.waiter.arrival) continue;
    // One node's pops arrive in order anyway, so its clients keep their exact order.
    if (!is_new && other.node == client.node) return std::nullopt;
    reserved += other.waiter.count;
  }
  if (reserved == 0) return 1;
  if (reserved + client.waiter.count > kWindowElementsMax) return std::nullopt;
  return reserved + client.waiter.count;
}

std::vector<PermitWindow::Client> PermitWindow::granted(
    std::span<const Client> heads, const std::function<bool(uint64_t)>& has_elements) const {
  std::vector<Client> clients = clients_of(heads);
  std::ranges::sort(clients, {},
                    [](const Client& one) { return std::pair(one.waiter.arrival, one.node); });
  std::vector<uint64_t> needed;
  uint64_t sum = 0;
  for (const Client& one : clients) {
    sum += one.waiter.count;
    if (sum > kWindowElementsMax) break;
    needed.push_back(sum);
  }
  clients.resize(
      static_cast<size_t>(std::ranges::partition_point(needed, has_elements) - needed.begin()));
  return clients;
}

}  // namespace quoris::server
