#include "admin/cluster/fault_status.h"

#include <string>

namespace quoris::server {
namespace {

void number(resp::ReplyWriter& reply, std::string_view name, uint64_t value) {
  reply.bulk(name);
  reply.integer(static_cast<int64_t>(value));
}

void write_link(resp::ReplyWriter& reply, const member::TrafficStats& traffic) {
  const auto& counters = traffic.counters;
  const auto& out = counters.out;
  const auto& in = counters.in;
  reply.map(18);
  reply.bulk("node");
  reply.bulk(traffic.node);
  number(reply, "number", raw(traffic.number));
  reply.bulk("link");
  reply.bulk(traffic.link);
  number(reply, "open", traffic.open);
  number(reply, "sent", out.messages);
  number(reply, "delivered", in.messages);
  number(reply, "dropped", out.dropped + in.dropped);
  number(reply, "duplicated", out.duplicated + in.duplicated);
  number(reply, "delayed", out.delayed + in.delayed);
  number(reply, "bytes-out", out.bytes);
  number(reply, "bytes-in", in.bytes);
  number(reply, "queued-messages", traffic.queued_messages);
  number(reply, "queued-bytes", traffic.queued_bytes);
  number(reply, "queue-full", counters.queue_full);
  number(reply, "connects", counters.connects);
  number(reply, "malformed", counters.malformed);
  number(reply, "refused", counters.refusals);
  number(reply, "silent", counters.silences);
}

}  // namespace

void write_fault_status(resp::ReplyWriter& reply, const member::FaultStatus& faults) {
  reply.map(4);
  number(reply, "enabled", faults.is_enabled ? 1 : 0);
  number(reply, "failed", faults.is_failed ? 1 : 0);
  reply.bulk("rules");
  reply.array(faults.rules.size());
  for (const std::string& rule : faults.rules) reply.bulk(rule);
  reply.bulk("links");
  reply.array(faults.links.size());
  for (const member::TrafficStats& traffic : faults.links) write_link(reply, traffic);
}

}  // namespace quoris::server
