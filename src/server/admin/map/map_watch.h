// MapWatch: what a node of a cluster takes from each newer map, whether it shares data yet or not.
//
#pragma once

#include "server/admin/map/map_functions.h"
#include "server/admin/map/map_settings.h"
#include "server/admin/map/map_users.h"
#include "server/admin/map/move_watch.h"

namespace quoris::server {

struct MapWatch {
  // Both outlive this.
  MapWatch(Modules& node, member::Member& cluster)
      : settings(node, cluster),
        moves(node, cluster),
        functions(node, cluster),
        users(node, cluster) {}

  // REQUIRES: no command on data runs.
  void look() {
    settings.look();
    moves.look();
    functions.look();
    users.look();
  }

  MapSettings settings;
  MoveWatch moves;
  MapFunctions functions;
  MapUsers users;
};

}  // namespace quoris::server
