#include "tools/common/site.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/topology/slot.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

// An empty host stands for the node that has answered.
HostPort announced_address(const Client& node, std::string_view host, int64_t port) {
  return {.host = host.empty() ? node.address().host : std::string(host),
          .port = static_cast<uint16_t>(port)};
}

// Parses the last word of `text`. Redis puts no brackets around an IPv6 address.
HostPort announced_address(const Client& node, std::string_view text) {
  text.remove_prefix(text.rfind(' ') + 1);
  const size_t colon = text.rfind(':');
  return announced_address(node, text.substr(0, colon),
                           parse_int64(text.substr(colon + 1)).value_or(0));
}

Result<bool> is_redis_cluster_node(Client& server, const Result<resp::Value>& info) {
  if (!info) return info.error();
  if (resp::error_in(*info).empty()) return describes_redis_cluster(*info);
  // HELLO needs no permission, and only Quoris knows NODES.
  const Result<resp::Value> hello = server.call({"HELLO", "2"});
  if (!hello) return hello.error();
  if (field_of(*hello, "mode").text != "cluster") return false;
  const Result<resp::Value> nodes = server.call({"NODES"});
  if (!nodes) return nodes.error();
  return nodes->text.starts_with("ERR unknown command");
}

Result<bool> is_one_of_several_shards(Client& server, const Result<resp::Value>& info) {
  Result<bool> is_node = is_redis_cluster_node(server, info);
  if (!is_node || !*is_node) return is_node;
  const Result<resp::Value> state = server.call({"CLUSTER", "INFO"});
  if (!state) return state.error();
  return info_number(*state, "cluster_size") != 1;
}

}  // namespace

bool describes_redis_cluster(const resp::Value& info) {
  return info_field(info, "quoris_version").empty() && info_field(info, "cluster_enabled") == "1";
}

Status refuse_one_shard(Client& server) {
  const Result<bool> is_shard = is_one_of_several_shards(server, server.call({"INFO"}));
  if (!is_shard) return is_shard.error();
  if (!*is_shard) return ok();
  return Error{Errc::unsupported,
               format_host_port(server.address()) +
                   " is only one shard of a Redis Cluster; `quoris copy` copies the keys of all"};
}

Status Site::discover() {
  const Result<bool> is_node = is_redis_cluster_node(entry_, entry_.call({"INFO"}));
  if (!is_node) return is_node.error();
  return *is_node ? read_slots(entry_) : ok();
}

Status Site::discover_if_sharded() {
  const Result<resp::Value> info = entry_.call({"INFO"});
  const Result<bool> is_shard = is_one_of_several_shards(entry_, info);
  if (!is_shard) return is_shard.error();
  return *is_shard ? read_slots(entry_) : entry_.relax_order(*info);
}

Client& Site::node_at(const HostPort& address, Client::Mode mode) {
  Client::Options options = entry_.options().at(address);
  options.patience_us = 0;
  options.mode = mode;
  options.awaits_master = true;
  return nodes_.try_emplace({address, mode}, entry_.edge(), options, entry_.on_wait())
      .first->second;
}

Status Site::refresh() {
  std::vector<Client*> candidates = known_;
  std::partition(candidates.begin(), candidates.end(),
                 [](Client* node) { return node->problem().empty(); });
  Status first = ok();
  for (Client* node : candidates) {
    Status read = read_slots(*node);
    if (read) return read;
    if (first) first = std::move(read);
  }
  return first;
}

Status Site::read_slots(Client& node) {
  const auto replies = node.pipeline(3, [](Connection& connection) {
    for (const char* part : {"SLOTS", "NODES", "INFO"}) connection.send({"CLUSTER", part});
  });
  if (!replies) return replies.error();
  if (const std::string_view error = resp::error_in(replies->front()); !error.empty()) {
    return Error{Errc::invalid_argument, fmt::format("CLUSTER SLOTS: {}", error)};
  }
  const auto add = [](std::vector<Client*>& list, Client& client) {
    if (std::ranges::count(list, &client) == 0) list.push_back(&client);
  };
  std::vector<Client*> slots(topology::kSlots);
  std::vector<Client*> masters;
  std::vector<Client*> known;
  std::set<std::string> ids;
  for (const resp::Value& range : replies->front().items) {
    for (size_t i = 2; i < range.items.size() && range.items[i].items.size() >= 2; ++i) {
      const std::vector<resp::Value>& fields = range.items[i].items;
      Client& client = node_at(announced_address(node, fields[0].text, fields[1].integer));
      add(known, client);
      if (fields.size() > 2) ids.insert(fields[2].text);
      if (i > 2) continue;
      add(masters, client);
      const size_t last = std::min(static_cast<size_t>(range.items[1].integer), slots.size() - 1);
      for (auto slot = static_cast<size_t>(range.items[0].integer); slot <= last; ++slot) {
        slots[slot] = &client;
      }
    }
  }
  // An isolated node keeps its old table.
  const bool is_stale = is_redis_cluster() && (*replies)[2].text.starts_with("cluster_state:fail");
  if (is_stale || std::ranges::count(slots, nullptr) > 0) {
    return Error{Errc::io, "some slots of the Redis Cluster have no primary"};
  }
  const auto is_known = [this](const std::string& id) { return known_ids_.contains(id); };
  if (!known_ids_.empty() && std::ranges::none_of(ids, is_known)) {
    return Error{Errc::io, format_host_port(node.address()) + " belongs to another cluster now"};
  }
  if (Status added = add_empty_masters(node, (*replies)[1].text, ids, masters); !added)
    return added;
  add(known, node_at(entry_.address()));
  if (is_redis_cluster() && slots != slots_) ++table_changes_;
  slots_ = std::move(slots);
  masters_ = std::move(masters);
  known_ = std::move(known);
  known_ids_ = std::move(ids);
  return ok();
}

// A line of `table` is "ID HOST:PORT@BUS FLAGS ... LINK [SLOTS]".
Status Site::add_empty_masters(const Client& node, std::string_view table,
                               const std::set<std::string>& ids, std::vector<Client*>& masters) {
  while (!table.empty()) {
    const std::string_view line = table.substr(0, table.find('\n'));
    table.remove_prefix(std::min(line.size() + 1, table.size()));
    const std::vector<std::string> words =
        split_arguments(line).value_or(std::vector<std::string>());
    if (words.size() < 8 || ids.contains(words[0]) || words[7] != "connected") continue;
    if (!glob_match("*master*", words[2]) || glob_match("*,fail*", words[2])) continue;
    Client& other = node_at(announced_address(node, words[1].substr(0, words[1].find('@'))));
    // Other nodes take a new replica for a master for some seconds.
    const Result<resp::Value> info = other.query({"INFO", "replication"});
    if (!info) return info.error();
    if (info_field(*info, "role") == "master" && std::ranges::count(masters, &other) == 0) {
      masters.push_back(&other);
    }
  }
  return ok();
}

Status Site::retry(const std::function<Status()>& attempt) {
  constexpr uint64_t kPauseMaxUs = 500'000;
  const Client::Edge& edge = entry_.edge();
  uint64_t since_us = edge.monotonic_us();
  Status done = attempt();
  // The entry's client is patient by itself, and those of shards are not.
  if (is_redis_cluster()) since_us = edge.monotonic_us();
  for (uint64_t pause_us = 1'000; !done && done.error().code == Errc::io;
       pause_us = std::min(2 * pause_us, kPauseMaxUs)) {
    if (edge.monotonic_us() >= since_us + entry_.options().patience_us) break;
    problem_ = done.error().message;
    edge.pause(pause_us);
    entry_.on_wait()();
    done = refresh();
    if (done) done = attempt();
  }
  problem_.clear();
  return done;
}

Status Site::select(DbIndex db) {
  const DbIndex before = std::exchange(db_, db);
  Status done = for_each_master([](Client&) { return ok(); });
  if (!done) db_ = before;
  return done;
}

Status Site::for_each_master(const std::function<Status(Client&)>& visit) {
  std::set<const Client*> visited;
  const auto attempt = [&] {
    for (Client* master : masters()) {
      if (visited.contains(master)) continue;
      Status done = master->select(db_);
      if (done) done = visit(*master);
      if (!done) return done;
      visited.insert(master);
    }
    return ok();
  };
  return is_redis_cluster() ? retry(attempt) : attempt();
}

Client& Site::owner_of(std::string_view key) const {
  return is_redis_cluster() ? *slots_[raw(key_slot::slot_of(key))] : entry_;
}

// `nodes` has each key's node, or null once the key is done.
Status Site::visit_nodes(std::vector<Client*>& nodes, const ShardVisitor& visit) {
  for (size_t first = 0; first < nodes.size(); ++first) {
    Client* const node = nodes[first];
    if (node == nullptr) continue;
    std::vector<size_t> positions;
    for (size_t i = first; i < nodes.size(); ++i) {
      if (nodes[i] == node) positions.push_back(i);
    }
    Status done = node->select(db_);
    if (done) done = visit(*node, positions);
    if (!done) return done;
    for (const size_t i : positions) nodes[i] = nullptr;
  }
  return ok();
}

// While a slot migrates, only its old owner knows which keys have left.
Status Site::follow_redirects(std::span<const std::string_view> keys, std::vector<Client*>& nodes) {
  std::vector<Client*> owners = nodes;
  return visit_nodes(owners, [&](Client& owner, std::span<const size_t> positions) {
    return owner.retry([&](Connection& connection) -> Status {
      for (const size_t i : positions) connection.send({"EXISTS", keys[i]});
      for (const size_t i : positions) {
        const Result<resp::Value> reply = connection.receive();
        if (!reply) return reply.error();
        if (!is_redirect(reply->text)) continue;
        nodes[i] = &node_at(announced_address(owner, reply->text), reply->text.starts_with("ASK")
                                                                       ? Client::Mode::importing
                                                                       : Client::Mode::shard);
      }
      return ok();
    });
  });
}

Status Site::for_each_shard(std::span<const std::string_view> keys, const ShardVisitor& visit) {
  std::vector<Client*> nodes(keys.size(), &entry_);
  if (!is_redis_cluster()) return visit_nodes(nodes, visit);
  bool is_repeated = false;
  return retry([&] {
    for (size_t i = 0; i < keys.size(); ++i) {
      if (nodes[i] != nullptr) nodes[i] = &owner_of(keys[i]);
    }
    const Status found = std::exchange(is_repeated, true) ? follow_redirects(keys, nodes) : ok();
    return found ? visit_nodes(nodes, visit) : found;
  });
}

Status Site::with_key(std::string_view key, const std::function<Status(Client&)>& visit) {
  return for_each_shard({&key, 1},
                        [&visit](Client& node, std::span<const size_t>) { return visit(node); });
}

Result<std::vector<resp::Value>> Site::call_each(std::vector<std::string_view> command,
                                                 std::span<const std::string_view> keys) {
  std::vector<resp::Value> all(keys.size());
  command.emplace_back();
  const Status done =
      for_each_shard(keys, [&](Client& node, std::span<const size_t> positions) -> Status {
        auto replies = node.pipeline(positions.size(), [&](Connection& connection) {
          for (const size_t i : positions) {
            command.back() = keys[i];
            connection.send(command);
            connection.drain();
          }
        });
        if (!replies) return replies.error();
        for (size_t i = 0; i < positions.size(); ++i) all[positions[i]] = std::move((*replies)[i]);
        return ok();
      });
  if (!done) return done.error();
  return all;
}

uint64_t Site::disturbances() const {
  uint64_t count = table_changes_ + entry_.failures();
  for (const auto& node : nodes_) count += node.second.failures();
  return count;
}

}  // namespace quoris::tools
