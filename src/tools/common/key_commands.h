// What a key is, as commands that make it so on any server that speaks the Redis protocol.
//
// A string is one SET. A collection comes within MULTI and EXEC, behind a DEL, so that clients see
// all of it or none; a very large one without them, for a server limits what a transaction may
// hold. Either way the same commands may be sent again. Pure.
#pragma once

#include <cstddef>

#include "base/byte_chain.h"
#include "store/entry.h"

namespace quoris::tools {

// Appends them to `out`. Returns how many replies they get.
size_t write_key(const store::Entry& entry, ByteChain& out);

}  // namespace quoris::tools
