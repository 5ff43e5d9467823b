// Messages about long commands (busy_nodes.h). They use the control link, which a busy node still
// serves.
#pragma once

#include <cstdint>

#include "base/fields.h"
#include "cluster/bus/message_table.h"
#include "cluster/member/contract/busy.h"

namespace quoris::member {

// Announces that a long command blocks the sender. It is repeated until the command ends, and sent
// once more then.
struct BusyNotice {
  BootNumber boot{0};
  bool is_busy = false;
  LongScript script;
  uint64_t killed = 0;  // the number of the last script that another node has killed

  static constexpr FieldList<&BusyNotice::boot, &BusyNotice::is_busy, &BusyNotice::script,
                             &BusyNotice::killed>
      kFields{};
};

struct WithdrawRequest {
  Withdrawal withdrawal;

  static constexpr FieldList<&WithdrawRequest::withdrawal> kFields{};
};

struct WithdrawReply {
  Withdrawal withdrawal;

  static constexpr FieldList<&WithdrawReply::withdrawal> kFields{};
};

// Asks a node to kill a script. It names the process and the script, so that a delayed message
// cannot kill a later script.
struct KillScript {
  BootNumber boot{0};
  uint64_t script = 0;
  bool is_forced = false;

  static constexpr FieldList<&KillScript::boot, &KillScript::script, &KillScript::is_forced>
      kFields{};
};

using BusyMessages =
    bus::MessageTable<bus::Row<"BUSY", 70, bus::LinkKind::control, BusyNotice>,
                      bus::Row<"WITHDRAW", 71, bus::LinkKind::control, WithdrawRequest>,
                      bus::Row<"WITHDRAW-REPLY", 72, bus::LinkKind::control, WithdrawReply>,
                      bus::Row<"KILL-SCRIPT", 73, bus::LinkKind::control, KillScript>,
                      bus::Row<"ACCUSATION", 74, bus::LinkKind::control, Accusation>>;

}  // namespace quoris::member
