// DEBUG OBJECT, at the node that holds the key.
#pragma once

#include <string_view>

#include "base/ids.h"
#include "resp/reply_writer.h"

namespace quoris::server {

class Runtime;
class Storage;

// What DEBUG OBJECT answers about a key that this node holds.
void write_debug_object(Runtime& runtime, Storage& storage, DbIndex db, std::string_view key,
                        resp::ReplyWriter& reply);

}  // namespace quoris::server
