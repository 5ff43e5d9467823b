// FootprintFinder: finds the keys that an encoded request (remote_request.h) names. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "cluster/member/contract/transactions.h"
#include "command/table.h"
#include "routing/remote_request.h"

namespace quoris::server {

class FootprintFinder {
 public:
  explicit FootprintFinder(const command::CommandTable& commands) : commands_(commands) {}

  // Replaces `footprint` with that of a request. The keys are views into `content`.
  void find(std::string_view content, member::Footprint& footprint);

 private:
  void add_request(RemoteRequestReader& request, member::Footprint& footprint);
  // Adds the keys of the command in words_.
  void add_command(DbIndex database, member::Footprint& footprint) const;

  const command::CommandTable& commands_;
  std::vector<std::string_view> words_;
};

}  // namespace quoris::server
