// Downloads a dump.rdb from a server with SYNC, as `redis-cli --rdb` does, and checks it.
// Blocks. Holds one part of a value at a time.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "tools/common/client.h"
#include "tools/keys/source_key.h"

namespace quoris::tools {

struct Download {
  Status status = ok();
  bool is_interrupted = false;   // it failed because the cluster changed meanwhile
  bool is_disconnected = false;  // it failed because the node is gone, or lacks a majority
  uint64_t keys = 0;
  uint64_t timed_hashes = 0;
  uint64_t idmp_streams = 0;
  uint64_t unsupported_keys = 0;  // Redis has types that Quoris can't load
  std::set<DbIndex> databases;
  DumpSummary summary;
};

// The server that is to load a file, as rdb::dialect_of_server() takes it. Empty: Quoris.
struct DumpTarget {
  std::string server = {};
  bool is_required = false;  // the download fails if the source can't write for that server
};

// Passes the file to `sink` in pieces, and reports progress to `print`.
// REQUIRES: `source` has one address.
[[nodiscard]] Download download_dump(const Client::Edge& edge, Client::Options source,
                                     const ByteSink& sink, const LineSink& print,
                                     const DumpTarget& target = {});

// Does the same for the file that follows +FULLRESYNC on the client's connection, which stays open.
[[nodiscard]] Download receive_dump(Client& client, Connection& connection, const ByteSink& sink,
                                    const LineSink& print);

}  // namespace quoris::tools
