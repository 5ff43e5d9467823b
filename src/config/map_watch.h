// MapWatch: applies each newer cluster map to this node, whether or not it replicates data yet.
#pragma once

#include "config/declared/declared_settings.h"
#include "config/map_config.h"
#include "config/map_functions.h"
#include "config/map_settings.h"
#include "config/map_users.h"
#include "view/move_watch.h"

namespace quoris::server {

struct MapWatch {
  // `node` and `cluster` must outlive this object.
  MapWatch(NodeView& node, member::Member& cluster)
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
