// Messages about long commands (busy_nodes.h). They use the control link, which a busy node still
// serves. Only peers that speak bus::kVersionAfterFirstRelease get them.
#pragma once

#include <cstdint>

#include "base/fields.h"
#include "cluster/bus/message_table.h"
#include "cluster/member/contract/busy.h"

namespace quoris::member {

// Repeated while the sender is busy, and sent once more at the end.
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

// Names one script of one process, so that a late message kills no other.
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
                      bus::Row<"KILL-SCRIPT", 73, bus::LinkKind::control, KillScript>>;

}  // namespace quoris::member
