// LinkParts: the modules of the node that a REPLICAOF link uses. They outlive the link.
#pragma once

namespace quoris::server {

class Connections;
class Exec;
class JournalClient;
class Runtime;
class Storage;

struct LinkParts {
  Runtime& runtime;
  Storage& storage;
  Connections& connections;
  Exec& exec;
  JournalClient& journal;
};

}  // namespace quoris::server
