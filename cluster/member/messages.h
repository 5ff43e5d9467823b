// Every message between nodes: the tables of all rooms in one, so that the compiler checks that no
// name and no ordinal stands twice. The table of a room that gets messages of its own joins here.
#pragma once

#include "cluster/bus/channel_messages.h"
#include "cluster/bus/message_table.h"
#include "cluster/control/messages.h"
#include "cluster/data/messages.h"
#include "cluster/member/busy_messages.h"
#include "cluster/member/notification.h"

namespace quoris::member {

using DataMessages = bus::MessageTable<bus::Row<"TURN", 60, bus::LinkKind::data, data::Frame>,
                                       bus::Row<"WORD", 61, bus::LinkKind::data, Notification>>;

using AllMessages =
    bus::JoinedTable<bus::ChannelMessages, control::ControlMessages, DataMessages, BusyMessages>;

}  // namespace quoris::member
