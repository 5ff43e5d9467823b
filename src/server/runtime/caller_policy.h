// CallerPolicy: the ways in which the request path treats a caller differently from a client.
//
// The request path asks for one of these properties, and never who the caller is. The constants
// below decide which caller has which. Pure.
#pragma once

namespace quoris::server {

struct CallerPolicy {
  // Another server has run the commands, and this one only repeats their effect. Handlers accept
  // the forms that servers send to their replicas.
  bool is_replayed : 1 = false;

  // The commands were admitted elsewhere, and their sender can't be refused or slowed down. Checks
  // that only protect clients don't apply: read-only mode, -LOADING during a full sync, -BUSY,
  // backpressure, and refusals in anticipation of a primary's answer.
  bool is_preadmitted : 1 = false;

  // A command always becomes the same plain requests to primaries, on whichever node it is routed.
  // So it takes no shortcut (in place, a local replica, a batched read), is never redirected, and
  // ignores the node's settings for clients.
  bool has_fixed_routes : 1 = false;

  // The caller keeps its own requests in order, so no command waits for earlier ones.
  bool orders_itself : 1 = false;

  // Only errors are read. Nothing is gathered, tracked or reserved for a reply or for a later WAIT.
  bool ignores_replies : 1 = false;
};

// The REPLICAOF link, both in its own session and at the primaries.
inline constexpr CallerPolicy kLinkPolicy{.is_replayed = true,
                                          .is_preadmitted = true,
                                          .has_fixed_routes = true,
                                          .orders_itself = true,
                                          .ignores_replies = true};

}  // namespace quoris::server
