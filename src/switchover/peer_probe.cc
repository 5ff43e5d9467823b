#include "switchover/peer_probe.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "server/runtime/runtime.h"
#include "sites/replicaof/source_link.h"
#include "switchover/promotion_request.h"

namespace quoris::server {

namespace {

constexpr uint64_t kPeerProbeTimeoutMs = 2'000;

std::string_view peer_info_field(std::string_view info, std::string_view name) {
  const std::string label = fmt::format("\n{}:", name);
  const size_t at = info.find(label);
  if (at == std::string_view::npos) return {};
  info.remove_prefix(at + label.size());
  return info.substr(0, info.find('\r'));
}

void read_peer_info(std::string_view info, PeerState& state) {
  state.id = peer_info_field(info, "master_replid");
  state.applied_offset = parse_uint64(peer_info_field(info, "slave_repl_offset"));
  const uint64_t next = parse_uint64(peer_info_field(info, "second_repl_offset")).value_or(0);
  if (next > 0) {
    state.former_ids.push_back(
        {.id = std::string(peer_info_field(info, "master_replid2")), .end = next - 1});
  }
  std::string list(peer_info_field(info, kFormerIdsField));
  std::ranges::replace(list, ',', ' ');
  for (const std::string& entry : split_arguments(list).value_or(std::vector<std::string>())) {
    const size_t at = entry.find('=');
    const auto end = parse_uint64(std::string_view(entry).substr(at + 1));
    if (end) state.former_ids.push_back({.id = entry.substr(0, at), .end = *end});
  }
}

}  // namespace

std::string format_former_ids(const std::vector<store::FormerJournalId>& ids) {
  std::string text;
  for (const store::FormerJournalId& former : ids) {
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", former.id, former.end);
  }
  return text;
}

PeerProbe::PeerProbe(Runtime& runtime, const HostPort& address, bool tests_failover,
                     const Words& command) {
  Transport* const transport = runtime.edge().transport();
  if (transport == nullptr) {
    state_ = PeerState{.contact = PeerState::Contact::unreachable};
    return;
  }
  OuterClient::Request request{.to = address, .timeout_ms = kPeerProbeTimeoutMs, .commands = {}};
  const auto add = [&request](const Words& words) {
    request.commands += fmt::format("*{}\r\n", words.size());
    for (const std::string& word : words) {
      request.commands += fmt::format("${}\r\n{}\r\n", word.size(), word);
    }
    return request.count++;
  };
  const SettingValues& values = runtime.values();
  if (!values.masterauth.empty() && values.masteruser.empty()) {
    add({"AUTH", values.masterauth});
  } else if (!values.masterauth.empty()) {
    add({"AUTH", values.masteruser, values.masterauth});
  }
  const size_t ping = add({"PING"});
  const size_t info = add({"INFO", "replication"});
  const size_t nodes = add({"REPLCONF", "quoris", "1"});
  const size_t extra = command.empty() ? 0 : add(command);
  if (tests_failover) add({"PSYNC", "test", "1", "FAILOVER"});
  const auto on_end = [=, this](const OuterClient::Outcome& outcome) {
    PeerState& state = state_.emplace();
    if (outcome.was_refused) state.contact = PeerState::Contact::unreachable;
    const std::vector<resp::Value>& answers = outcome.answers;
    // The link would fail at the same command.
    for (size_t i = 0; i <= ping && i < answers.size() && state.refusal.empty(); ++i) {
      if (answers[i].kind == resp::Value::Kind::error) state.refusal = answers[i].text;
    }
    if (!outcome.is_whole) return;
    state.contact = PeerState::Contact::answered;
    if (extra != 0) state.reply = answers[extra];
    read_peer_info(answers[info].text, state);
    state.is_quoris = answers[nodes].text.starts_with("QUORIS");
    state.other_nodes = source_addresses(answers[nodes].text, address);
    std::erase(state.other_nodes, address);
    if (tests_failover && state.refusal.empty() && answers.back().text != kFailoverIdMismatch) {
      state.refusal = answers.back().text.empty() ? "an unexpected reply" : answers.back().text;
    }
  };
  client_.emplace(*transport, runtime.env().timers, std::move(request), on_end);
}

}  // namespace quoris::server
