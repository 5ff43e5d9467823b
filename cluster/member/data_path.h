// DataPath: the interface through which Member drives a node's replication.
//
// All calls come from the node's event loop, never while a long command yields (member.h). on_map()
// is called before the first frame. Events since the last turn are delivered before this turn's
// frames.
// After a start, frames arrive before on_lease(). They must not be handled as data until then, or
// this node could acknowledge changes to a primary that it had already stopped following.
#pragma once

#include <span>

#include "base/ids.h"
#include "base/result.h"
#include "cluster/bus/links.h"
#include "cluster/bus/message_table.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {

class DataPath {
 public:
  virtual ~DataPath() = default;

  // Returns the data path's message types, which use only the data and bulk links. They are part of
  // AllMessages (messages.h), which checks that names are unique.
  [[nodiscard]] virtual std::span<const bus::RowInfo> messages() const = 0;

  // Handles a message of a type listed by messages(). Returning an error closes the link; the error
  // for a malformed message is Errc::corrupt.
  [[nodiscard]] virtual Status on_message(const bus::Sender& from, bus::Words words) = 0;

  // Called when a link becomes usable or unusable. The two calls alternate per member and link.
  virtual void on_link_up(NodeNumber member, bus::LinkKind link) = 0;
  virtual void on_link_down(NodeNumber member, bus::LinkKind link) = 0;
  // Called when a link whose full queue refused a message has room again.
  virtual void on_room(NodeNumber member, bus::LinkKind link) = 0;

  // Called when this node has applied a newer map. Versions may be skipped. The `map` reference
  // stays valid, and its content changes in place.
  virtual void on_map(const topology::ClusterMap& map) = 0;

  // Called once per process, when the leader has granted it a lease and the map version named in
  // the grant, `map_version`, has been applied and passed to on_map().
  virtual void on_lease(LogIndex map_version) = 0;

  // Called after all events of an event loop turn. Messages that it sends are flushed on return.
  virtual void run_turn() = 0;
  // Returns true if there is work to do or to send even without new input.
  [[nodiscard]] virtual bool wants_turn() const = 0;
};

}  // namespace quoris::member
