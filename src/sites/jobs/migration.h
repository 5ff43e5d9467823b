// Migration: MIGRATE: keys of this node or its cluster to another server, which gets them by
// RESTORE.
//
// A key goes here once it is there, if it is still the same as what was sent; else it is sent
// again. Other clients are served meanwhile.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "sites/jobs/job.h"
#include "sites/jobs/outer_client.h"

namespace quoris::server {

class Migration final : public Job {
 public:
  struct Options {
    HostPort to;
    int64_t db = 0;
    uint64_t timeout_ms = 0;
    bool copies = false;
    bool replaces = false;
    std::vector<std::string> login;  // "AUTH" and what follows; empty: none
    std::vector<std::string> keys;
  };

  Migration(Runtime& runtime, Connections& connections, Session& session, Options options);

 private:
  struct Key {
    std::string name;
    std::string value_hash{};  // of what was sent
    int64_t expire_at_ms = -1;
  };

  void look();
  void send(Answers& answers);
  void conclude(OuterClient::Outcome& outcome);
  void remove();
  void note_removed(Answers& answers);

  Options options_;
  std::vector<Key> keys_;  // that are still to be moved
  std::unique_ptr<OuterClient> target_;
  std::string error_;  // the first one that the target answered
  int round_ = 0;
};

}  // namespace quoris::server
