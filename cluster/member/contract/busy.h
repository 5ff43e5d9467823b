// What the server and the data path know about nodes whose loop is held by a long command.
// docs/internals/load.md, "Busy nodes".
#pragma once

#include <cstdint>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::member {

enum class Activity : uint8_t {
  normal,   // the node is not busy, or its state is unknown
  busy,     // a long command holds the node, which is alive but serves no data
  blocked,  // busy with a script that has run past busy-reply-threshold
};

// A script that is blocking its node's event loop.
struct LongScript {
  uint64_t number = 0;  // unique within the process; 0 if no script runs
  bool is_function = false;
  bool has_written = false;
  bool is_past_threshold = false;
  bool can_be_undone = false;

  static constexpr FieldList<&LongScript::number, &LongScript::is_function,
                             &LongScript::has_written, &LongScript::is_past_threshold,
                             &LongScript::can_be_undone>
      kFields{};
};

// A range of requests that a coordinator cancels at a primary blocked by a script. Requests are
// identified by sequence number. The coordinator sets `last`. The primary sets `after` to the last
// request that it has begun to handle, and refuses the requests in (after, last].
struct Withdrawal {
  BootNumber coordinator{0};
  BootNumber primary{0};
  uint64_t after = 0;
  uint64_t last = 0;

  static constexpr FieldList<&Withdrawal::coordinator, &Withdrawal::primary, &Withdrawal::after,
                             &Withdrawal::last>
      kFields{};
};

// What a request has done to the node that runs it. docs/internals/requests.md, "Harmful requests".
enum class Harm : uint8_t {
  none,
  dangerous,  // it is still running, past `request-timeout` or the memory ceiling
  fatal,      // it has crashed the process, or caused a failover
};

struct RunningRequest {
  uint64_t id = 0;  // 0 if no request runs
  NodeNumber coordinator{0};
  uint32_t command = 0;  // the running command of a bundle, counted from 1; otherwise 0
};

// Tells a coordinator what its request has done; Harm::none withdraws that.
struct Accusation {
  BootNumber primary{0};
  uint64_t request = 0;
  uint32_t command = 0;  // as in RunningRequest
  Harm harm = Harm::none;

  static constexpr FieldList<&Accusation::primary, &Accusation::request, &Accusation::command,
                             &Accusation::harm>
      kFields{};
};

// The data path's view of busy nodes.
class BusyPeers {
 public:
  virtual ~BusyPeers() = default;

  // A monotonic clock that stands still while this node is busy. Request timeouts use it.
  [[nodiscard]] virtual uint64_t working_us() const = 0;
  // Returns the total time that this node has been busy, which working_us() leaves out.
  [[nodiscard]] virtual uint64_t busy_us() const = 0;
  // Returns false if all other nodes are Activity::normal.
  [[nodiscard]] virtual bool is_any_busy() const = 0;
  [[nodiscard]] virtual Activity activity_of(NodeNumber node) const = 0;
  // Returns true if the node is busy with a script, and false for any other command.
  [[nodiscard]] virtual bool runs_script(NodeNumber node) const = 0;
  // Asks a blocked primary to cancel its unread requests. The message is sent once and may be lost.
  virtual void withdraw(NodeNumber primary, const Withdrawal& withdrawal) = 0;

  // These enclose each request that this node runs as a primary or as the sequencer.
  void begin_request(const RunningRequest& request) { running_request = request; }

  void end_request() {
    if (first_breath_us != 0) [[unlikely]]
      end_long_request();
    running_request.id = 0;
  }

  [[nodiscard]] RunningRequest& running() { return running_request; }

 protected:
  virtual void end_long_request() = 0;

  RunningRequest running_request;
  uint64_t first_breath_us = 0;  // of the running request; 0 if it has not yielded
};

}  // namespace quoris::member
