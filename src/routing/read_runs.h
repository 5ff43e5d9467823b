// ReadRuns: answers the pipelined reads of a connection with strict order from one snapshot.
//
// The reads stay in the input buffer, while each primary gets one request for its keys, and a
// second one that validates them. Each command then passes the dispatcher, and takes its reply. A
// run is only an optimisation: after any failure its commands are routed one by one.
// docs/internals/reads.md, "Reads in strict order".
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "command/table.h"
#include "resp/reply_writer.h"
#include "routing/pipeline/window.h"
#include "routing/plan_recorder.h"
#include "server/exec/command_router.h"

namespace quoris::member {
class Replication;
}

namespace quoris::server {

class Connections;
class Driver;
class Exec;
class Runtime;
class Session;
class Tracer;

// A primary's answer to RemoteRequestKind::read_run. It is empty instead if the primary declines.
struct ReadRunAnswer {
  uint64_t source = 0;  // of the ReadStamp
  uint64_t moment = 0;
  std::vector<std::string> replies = {};

  static constexpr FieldList<&ReadRunAnswer::source, &ReadRunAnswer::moment,
                             &ReadRunAnswer::replies>
      kFields{};
};

class ReadRuns {
 public:
  using Arguments = std::span<const std::string_view>;

  struct Parts {
    Runtime& runtime;
    Connections& connections;
    Exec& exec;
    member::Replication& replication;
    Driver& driver;
    Tracer& tracer;
  };

  explicit ReadRuns(const Parts& parts);

  // Pauses the session, and returns true, if its run is still open.
  // REQUIRES: PipelineState::is_in_run().
  [[nodiscard]] static bool awaits_replies(Session& session);

  // Writes the reply of the session's next command, or pauses the session.
  // REQUIRES: PipelineState::is_in_run().
  [[nodiscard]] Routed take(Session& session, const command::Command& command, Arguments arguments,
                            resp::ReplyWriter& reply);

  // Pauses the session, and sends the first `count` commands of the window as a run.
  // REQUIRES: the planner has chosen this step.
  void begin(Session& session, const PipelineWindow& window, size_t count);

  // Counts the reads that were answered from a run.
  [[nodiscard]] uint64_t reads() const { return reads_; }

 private:
  struct Read;
  struct Sent;
  // Shared by the callbacks of both rounds.
  using SentPtr = std::shared_ptr<Sent>;

  void send(Session& session, std::span<const Read> reads);
  void validate(const SentPtr& sent, Responses responses);
  void end(Sent& sent, bool is_valid);
  // Returns null if the session has gone, or no longer waits for this run.
  [[nodiscard]] Session* waiter_of(const Sent& sent) const;

  Parts parts_;
  PlanRecorder recorder_;
  uint64_t reads_ = 0;
};

}  // namespace quoris::server
