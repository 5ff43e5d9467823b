#include "cluster/control/context.h"

namespace quoris::control {

topology::Newcomer Self::as_new_member() const {
  return {.identity = identity,
          .name = file.name,
          .addresses = {.host = host,
                        .client_port = file.announced_port(),
                        .cluster_port = file.cluster_port,
                        .announce_host = {}},
          .rack = file.rack,
          .weight = file.weight,
          .boot = file.boot,
          .program = program};
}

Status Self::save(Disk& disk) const {
  NodeFile saved = file;
  if (old_secret) saved.secret = *old_secret;
  return write_node_file(disk, directory, saved);
}

}  // namespace quoris::control
