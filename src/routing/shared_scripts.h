// SharedScripts: makes SCRIPT LOAD and SCRIPT FLUSH hold on every node.
//
// Each load and flush has a timestamp, which is above all that its node has seen. A script is
// loaded if its latest load is newer than the latest flush. Every node lists all scripts that it
// has, so a node that joins or returns gets them from any other. Nothing is stored on disk.
//
// An entry's key is a script's SHA-1 or kFlushKey. Its value is the timestamp and the source.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/attachment.h"
#include "routing/shared_table.h"

namespace quoris::server {

class Scripts;

class SharedScripts final : public SharedTable {
 public:
  SharedScripts(Runtime& runtime, NodeQueries& queries, Scripts& local);

  // These are called after a client's command has changed this node's script cache.
  void note_load(const AttachmentPtr& source);
  void note_flush();

 private:
  // It sorts before all SHA-1s, so that a flush is applied before the loads that follow it.
  static constexpr std::string_view kFlushKey = "!";

  struct Loaded {
    int64_t time_us = 0;
    AttachmentPtr source;
  };

  void list(std::string_view begin, const Visit& visit) const override;
  void apply(NodeNumber owner, const Entry& entry) override;

  // A script outlives the node that has loaded it.
  void erase(NodeNumber /*owner*/, std::string_view /*begin*/, std::string_view /*end*/) override {}

  [[nodiscard]] static Entry entry_of(std::string_view key, int64_t time_us, std::string_view body);
  [[nodiscard]] int64_t next_time_us();
  void apply_flush(int64_t time_us);

  Scripts& local_;
  std::map<std::string, Loaded, std::less<>> loaded_;
  int64_t flushed_us_ = 0;
  int64_t newest_us_ = 0;
};

}  // namespace quoris::server
