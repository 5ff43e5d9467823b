// MapFunctions: the libraries of functions that a cluster's map has, so that each node has the
// same.
//
// How they stand there: topology/function_texts.h.
// Limit: kBytesMax for all texts together, for every node keeps the map and passes it on.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "resp/reply_writer.h"
#include "script/libraries.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class NodeContext;
struct Modules;

class MapFunctions {
 public:
  static constexpr size_t kBytesMax = size_t{512} << 10;

  MapFunctions(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Takes over what a newer map has, unless a function runs.
  void look();

  // Writes the set into the map. The client is answered when this node has it.
  void change(NodeContext& context, const script::LibrarySet& next,
              std::function<void(resp::ReplyWriter&)> reply);

 private:
  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::string heads_;  // the settings that name libraries, as they were taken over last
};

// The libraries that a node had alone, for a cluster that it founds. `payload`: FUNCTION DUMP's, as
// its file holds it. Nothing: there are none, they are more than a map takes, or can't be read.
[[nodiscard]] std::vector<topology::Setting> functions_to_found_with(std::string_view payload);

}  // namespace quoris::server
