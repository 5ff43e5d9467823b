// MapWatch: applies each newer cluster map to this node, whether or not it replicates data yet.
#pragma once

#include "server/admin/declared/declared_settings.h"
#include "server/admin/map/map_config.h"
#include "server/admin/map/map_functions.h"
#include "server/admin/map/map_settings.h"
#include "server/admin/map/map_users.h"
#include "server/admin/map/move_watch.h"

namespace quoris::server {

struct MapWatch {
  // `node` and `cluster` must outlive this object.
  MapWatch(Modules& node, member::Member& cluster)
      : settings(node, cluster),
        config(node, cluster),
        moves(node, cluster),
        functions(node, cluster),
        users(node, cluster),
        declared(node, cluster) {}

  // REQUIRES: no data command is running.
  void refresh() {
    settings.refresh();
    config.refresh();
    moves.refresh();
    functions.refresh();
    users.refresh();
    declared.refresh();
  }

  MapSettings settings;
  MapConfig config;
  MoveWatch moves;
  MapFunctions functions;
  MapUsers users;
  DeclaredSettings declared;
};

}  // namespace quoris::server
