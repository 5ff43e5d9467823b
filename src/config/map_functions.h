// MapFunctions: keeps the function libraries in the cluster map, so that all nodes have the same.
//
// The encoding is described in topology/function_texts.h.
// Limit: kBytesMax for all library code together, because every node stores and sends the map.
#pragma once

#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cluster/topology/cluster_map.h"
#include "resp/reply_writer.h"
#include "script/libraries.h"
#include "server/exec/node_context.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

class MapFunctions {
 public:
  static constexpr size_t kBytesMax = size_t{512} << 10;

  MapFunctions(NodeView& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Loads the libraries of a newer map. Does nothing while a script or function runs.
  void refresh();

  // Writes the libraries into the map. The client is answered once this node has applied them.
  void change(ContextOf<NodeView> context, const script::LibrarySet& next,
              std::function<void(resp::ReplyWriter&)> reply);

  // Returns true, once, if the library's last change came through another node. A cluster client
  // sends each change to every master, and expects all of them to accept it.
  [[nodiscard]] bool take_remote_change(std::string_view library);

 private:
  static constexpr size_t kRemoteChangesMax = 256;

  NodeView& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::string heads_;  // the map settings that list the libraries, as last applied
  std::deque<std::string> remote_changes_;  // library names, oldest first
};

// Converts a standalone node's libraries into map settings for a cluster that it bootstraps.
// `payload` is in FUNCTION DUMP format. Fails if it is unreadable or too large for the map.
[[nodiscard]] Result<std::vector<topology::Setting>> functions_to_found_with(
    std::string_view payload);

}  // namespace quoris::server
