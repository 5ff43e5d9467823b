// LinkParts: the modules of the node that a REPLICAOF link uses. They outlive the link.
#pragma once

#include <functional>

namespace quoris::resp {
struct SourceUsers;
}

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

// Applies the source's users: see config/carried_users.h.
struct LinkUsers {
  std::function<void(resp::SourceUsers)> take;
  std::function<bool()> is_applying;
};

}  // namespace quoris::server
