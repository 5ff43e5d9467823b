#include "server/exec/exec.h"

#include "server/connection/connections.h"
#include "server/exec/search/search_calls.h"

namespace quoris::server {

Exec::Exec(Runtime& runtime, Storage& storage, Connections& connections, Modules& modules)
    : storage_(storage),
      modules_(modules),
      dispatcher_(runtime, storage, connections, *this),
      client_memory_(connections.client_memory()),
      pubsub_(runtime, connections),
      notifications_(pubsub_),
      undo_(runtime, storage, *this),
      transaction_memory_(runtime.commands()),
      request_memory_(runtime, storage, connections, *this),
      waiting_(runtime, storage, connections, *this),
      absent_watches_(runtime, storage, connections),
      tracking_(runtime, storage, connections, *this),
      rights_(runtime, connections, *this),
      scripts_(runtime, storage, connections, *this),
      functions_(runtime, storage),
      exports_(runtime, storage, functions_),
      search_(std::make_unique<SearchCalls>(runtime, storage, connections, *this)),
      command_batches_(runtime, storage, connections, *this) {}

Exec::~Exec() = default;

}  // namespace quoris::server
