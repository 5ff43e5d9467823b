// Which commands have to be sent again when some of those that were under way have failed for a
// while: a primary was away, the disk was full, an answer was lost.
//
// What failed is sent again, in its order; and what succeeded behind it if it was about the same
// keys. Commands that say how something is afterwards (SET, SADD, DEL) can be repeated whether
// they were done or not; with others (INCR, RPUSH) nobody can tell what stands there. Pure.
#pragma once

#include <deque>

#include "command/table.h"
#include "sites/replicaof/parcel.h"

namespace quoris::server {

// `parcels`: all were answered, the first one with an error that passes. Leaves those that are to
// be sent again. False: the data has to be copied anew. `is_deduplicated`: the receivers skip what
// they have applied, and refuse what would overtake a failure (link_sequencer.h). So every command
// can be repeated, and a write of keys that has succeeded need not be.
[[nodiscard]] bool keep_repeats(const command::CommandTable& table, std::deque<Parcel>& parcels,
                                bool is_deduplicated = false);

}  // namespace quoris::server
