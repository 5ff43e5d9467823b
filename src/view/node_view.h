// NodeView: the parts of a node that the modules `view` and `config` use.
#pragma once

#include "base/ids.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

class MoveWatch;
class SharedData;

// What these modules ask of the modules above them. Node implements it.
class ViewOwner {
 public:
  virtual ~ViewOwner() = default;

  // Puts changed settings into effect in all modules, for example the log level.
  virtual void settings_changed() = 0;

  // Applies the settings, functions and users of the present map. REQUIRES: the node is a member.
  virtual void apply_changed_map() = 0;

  // Returns the member that clients are told is the master. REQUIRES: the map is founded.
  [[nodiscard]] virtual NodeNumber shown_master() = 0;
};

struct NodeView {
  Runtime& runtime;
  Storage& storage;
  Connections& connections;
  Exec& exec;
  ViewOwner& owner;
  MoveWatch* moves = nullptr;         // null on a standalone node
  SharedData* shared_data = nullptr;  // null until the node serves replicated data
};

}  // namespace quoris::server
