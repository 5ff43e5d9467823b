// Which commands have to be sent again when some of those that were under way have failed for a
// while: a primary was away, the disk was full, an answer was lost.
//
// What failed is sent again, in its order; and what succeeded behind it if it was about the same
// keys. Commands that say how something is afterwards (SET, SADD, DEL) can be repeated whether
// they were done or not; with others (INCR, RPUSH) nobody can tell what stands there. Pure.
#pragma once

#include <deque>

#include "command/table.h"
#include "server/interop/replicaof/parcel.h"

namespace quoris::server {

// `parcels`: all were answered, the first one with an error that passes. Leaves those that are to
// be sent again. False: the data has to be copied anew. `is_deduplicated`: the receivers skip what
// they have applied (link_sequencer.h), so every command can be repeated.
[[nodiscard]] bool keep_repeats(const command::CommandTable& table, std::deque<Parcel>& parcels,
                                bool is_deduplicated = false);

// The error in a reply says nothing of the command, and another try may do.
[[nodiscard]] bool is_worth_another_try(std::string_view error);

// Returns the error that made an EXEC fail; any other error as it is.
[[nodiscard]] std::string_view cause_of_error(std::string_view error);

// The reply, in RESP, is an error that is worth another try.
[[nodiscard]] bool is_passing_refusal(std::string_view reply);

}  // namespace quoris::server
