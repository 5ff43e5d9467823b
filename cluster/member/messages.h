// All messages between nodes. The tables of all modules are joined here, so that the compiler
// checks that names and ordinals are unique. A module with new messages adds its table here.
#pragma once

#include "cluster/bus/channel_messages.h"
#include "cluster/bus/message_table.h"
#include "cluster/control/health/health_messages.h"
#include "cluster/control/messages.h"
#include "cluster/data/transport/messages.h"
#include "cluster/member/busy_messages.h"
#include "cluster/member/notification.h"

namespace quoris::member {

using DataMessages = bus::MessageTable<bus::Row<"TURN", 60, bus::LinkKind::data, data::Frame>,
                                       bus::Row<"WORD", 61, bus::LinkKind::data, Notification>>;

using AllMessages = bus::JoinedTable<bus::ChannelMessages, control::ControlMessages, DataMessages,
                                     BusyMessages, control::HealthMessages>;

}  // namespace quoris::member
