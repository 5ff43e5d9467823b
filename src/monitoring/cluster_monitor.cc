#include "monitoring/cluster_monitor.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/field_codec.h"
#include "base/units.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/cluster_view.h"
#include "view/members.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// A shorter interval reaches a restarted or new member sooner, but sends more messages.
constexpr uint64_t kMonitorRenewalUs = 250'000;

// A subscription ends if it is not renewed for this long. A longer time bridges longer stalls of
// the monitor's node, but formats lines for longer after that node has died.
constexpr uint64_t kMonitorLifetimeNs = 10 * kNsPerSecond;

// Lines are dropped while their link has this much to send. It is below the size at which clients
// are slowed down.
constexpr size_t kMonitorQueueBytesMax = size_t{4} << 20;

// A larger command is shortened as in the slow log, because a line must fit into one message
// between nodes even if quoting makes it four times as long.
constexpr size_t kMonitorCommandBytesMax = size_t{128} << 10;

// The subject of a subscription, of its answer and of a line.
struct MonitorPosition {
  NodeNumber node{0};         // the sender
  uint64_t subscription = 0;  // 0 ends a subscription
  uint64_t line = 0;          // the number of this line, or in an answer of the next one

  static constexpr FieldList<&MonitorPosition::node, &MonitorPosition::subscription,
                             &MonitorPosition::line>
      kFields{};
};

std::string encode_for_other_nodes(MonitorLine line) {
  size_t bytes = 0;
  for (const std::string_view argument : line.arguments) bytes += argument.size() + 1;
  if (bytes <= kMonitorCommandBytesMax) return line.encoded();
  const std::vector<std::string> shortened = Slowlog::shortened(line.arguments);
  const std::vector<std::string_view> arguments(shortened.begin(), shortened.end());
  line.arguments = arguments;
  return line.encoded();
}

}  // namespace

// --- on the monitor's node -----------------------------------------------------------------------

void ClusterMonitor::start(ContextOf<NodeView> context) {
  if (!may_query_members(context)) return;
  Session& session = context.session();
  const SlotId slot = node_.connections.replies().open_slot(session);
  node_.connections.clients().add_monitor(session);
  session.monitors_cluster = true;
  // Report silent members again, for the new monitor.
  for (auto& [member, source] : sources_) source.is_silent = false;
  if (subscription_ == 0) {
    subscription_ = static_cast<uint64_t>(node_.runtime.read_time_us()) | 1U;
    schedule_renewal();
  }
  subscribe([this, slot] { node_.connections.replies().fill(slot, std::string_view("+OK\r\n")); });
}

void ClusterMonitor::schedule_renewal() {
  static_cast<void>(node_.runtime.env().timers.schedule(kMonitorRenewalUs, [this] {
    if (node_.connections.clients().has_cluster_monitors()) {
      schedule_renewal();
    } else {
      subscription_ = 0;
      sources_.clear();
    }
    subscribe([] {});
  }));
}

void ClusterMonitor::subscribe(std::function<void()> then) {
  const MonitorPosition subject{.node = cluster_.number(), .subscription = subscription_};
  NodeQueries& queries = node_.shared_data->node_queries();
  queries.ask(member::Notification::Kind::monitor, encode_fields(subject),
              queries.answering_nodes(),
              [this, subject, then = std::move(then)](const std::vector<std::string>& answers) {
                if (subscription_ != 0 && subject.subscription == subscription_)
                  on_answers(answers);
                then();
              });
}

void ClusterMonitor::on_answers(const std::vector<std::string>& answers) {
  std::set<NodeNumber> heard{cluster_.number()};
  for (const std::string& encoded : answers) {
    const auto answer = decode_fields<MonitorPosition>(encoded);
    if (!answer) continue;
    heard.insert(answer->node);
    skip_to(answer->node, answer->line);
  }
  for (const topology::Member& member : cluster_.map().members) {
    const bool is_silent = !heard.contains(member.number);
    if (std::exchange(sources_[member.number].is_silent, is_silent) == is_silent) continue;
    report(member.number, is_silent ? "does not answer" : "answers again");
  }
}

void ClusterMonitor::on_line(const member::Notification& line) {
  const auto position = decode_fields<MonitorPosition>(line.subject);
  if (!position || position->subscription != subscription_) return;
  skip_to(position->node, position->line);
  sources_[position->node].next_line = position->line + 1;  // lower if that node has restarted
  node_.connections.clients().feed_cluster_monitors(line.text);
}

void ClusterMonitor::skip_to(NodeNumber member, uint64_t line) {
  uint64_t& next = sources_[member].next_line;
  if (line <= next) return;
  report(member, fmt::format("ran {} commands that are not shown", line - next));
  next = line;
}

// A report has the form of a command named "#", so that the parsers of client libraries take it.
void ClusterMonitor::report(NodeNumber member, std::string_view text) {
  const topology::Member* const known = cluster_.map().find(member);
  if (known == nullptr) return;
  const std::string address = client_address(*known);
  const std::string sentence = fmt::format("{} {}", known->name, text);
  const std::array<std::string_view, 2> arguments{"#", sentence};
  const MonitorLine line{
      .time_us = node_.runtime.now_us(), .address = address, .arguments = arguments};
  node_.connections.clients().feed_cluster_monitors(line.encoded());
}

// --- on the nodes that are monitored -------------------------------------------------------------

void ClusterMonitor::on_subscription(const member::Notification& question) {
  const auto asked = decode_fields<MonitorPosition>(question.subject);
  if (!asked) return;
  MonitorPosition answer{.node = cluster_.number(), .subscription = asked->subscription};
  if (asked->node != cluster_.number()) {
    Subscriber& subscriber = subscribers_[asked->node];
    if (subscriber.subscription != asked->subscription) {
      subscriber = {.subscription = asked->subscription};
    }
    if (asked->subscription != 0) {
      subscriber.until_ns = node_.runtime.env().clock.monotonic_ns() + kMonitorLifetimeNs;
    }
    answer.line = subscriber.next_line;
    node_.connections.clients().set_remote_monitors(
        [this](const MonitorLine& line) { publish(line); });
  }
  node_.shared_data->node_queries().answer(question, encode_fields(answer));
}

void ClusterMonitor::drop_expired() {
  if (subscribers_.empty()) return;
  const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
  std::erase_if(subscribers_,
                [now_ns](const auto& each) { return each.second.until_ns <= now_ns; });
  if (subscribers_.empty()) node_.connections.clients().set_remote_monitors({});
}

void ClusterMonitor::publish(const MonitorLine& line) {
  member::Replication& replication = node_.shared_data->replication();
  member::Notification notification{
      .kind = member::Notification::Kind::monitor_line, .subject = {}, .text = {}};
  for (auto& [member, subscriber] : subscribers_) {
    const MonitorPosition position{.node = cluster_.number(),
                                   .subscription = subscriber.subscription,
                                   .line = subscriber.next_line++};
    if (replication.queued_bytes(member) > kMonitorQueueBytesMax) continue;
    if (notification.text.empty()) notification.text = encode_for_other_nodes(line);
    notification.subject = encode_fields(position);
    replication.notify(member, notification);
  }
}

}  // namespace quoris::server
