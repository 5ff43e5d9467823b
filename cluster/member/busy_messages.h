// Messages about long commands (busy_nodes.h). They use the control link, which a busy node still
// serves.
#pragma once

#include <cstdint>
#include <string>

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

// Describes the script that blocks the sender (blocking_scripts.h).
struct ScriptNotice {
  BootNumber boot{0};
  uint64_t script = 0;
  std::string description;
  std::string sought_caller;  // a client's address, or empty

  static constexpr FieldList<&ScriptNotice::boot, &ScriptNotice::script, &ScriptNotice::description,
                             &ScriptNotice::sought_caller>
      kFields{};
};

// Answers a ScriptNotice.
struct ScriptReply {
  BootNumber boot{0};
  uint64_t script = 0;
  bool lacks_caller = false;
  LogIndex served_map{0};  // in this map, all its partitions serve with a majority in sync

  static constexpr FieldList<&ScriptReply::boot, &ScriptReply::script, &ScriptReply::lacks_caller,
                             &ScriptReply::served_map>
      kFields{};
};

using BusyMessages =
    bus::MessageTable<bus::Row<"BUSY", 70, bus::LinkKind::control, BusyNotice>,
                      bus::Row<"WITHDRAW", 71, bus::LinkKind::control, WithdrawRequest>,
                      bus::Row<"WITHDRAW-REPLY", 72, bus::LinkKind::control, WithdrawReply>,
                      bus::Row<"KILL-SCRIPT", 73, bus::LinkKind::control, KillScript>,
                      bus::Row<"ACCUSATION", 74, bus::LinkKind::control, Accusation>,
                      bus::Row<"SCRIPT-NOTICE", 75, bus::LinkKind::control, ScriptNotice>,
                      bus::Row<"SCRIPT-REPLY", 76, bus::LinkKind::control, ScriptReply>>;

}  // namespace quoris::member
