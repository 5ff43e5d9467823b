#include "cluster/data/coordinator/local_runs.h"

#include <utility>

namespace quoris::data {

std::optional<LocalRun> LocalRuns::begin_run(PartitionIndex partition, uint64_t connection,
                                             Level read, Level write, bool is_read) {
  // A read at ALL can't take the local fast path: read repair may replace or retry its reply.
  if (is_read && read == Level::all) return std::nullopt;
  if (!admission_.can_run_in_place(partition, is_read ? Level::one : write)) return std::nullopt;
  const Coordinator::Order order =
      coordinator_.order_of(partition, connection, at(partition).entry().epoch);
  if (order == Coordinator::Order::blocked) return std::nullopt;
  if (context_.is_blocked(partition, is_read ? read : write)) return std::nullopt;
  access_sync_.note_used(partition);
  LocalRun run = continue_run(partition, read, write, is_read);
  if (context_.commit_delay().is_started()) {
    context_.commit_delay().on_command({.node = context_.self(), .connection = connection},
                                       is_read ? 0 : run.before + 1, context_.now_us());
  }
  run.is_first = order == Coordinator::Order::first;
  return run;
}

LocalRun LocalRuns::continue_run(PartitionIndex partition, Level read, Level write, bool is_read) {
  Partition& led = at(partition);
  context_.scheduler().note_command();
  if (!is_read) led.replica().before_write(write);
  return LocalRun{.before = led.replica().state().position.count,
                  .read = read,
                  .write = write,
                  .is_read = is_read,
                  .is_first = false};
}

bool LocalRuns::is_behind_request(PartitionIndex partition, uint64_t connection) {
  return context_.is_primary(partition) && at(partition).is_led_here() &&
         at(partition).leadership().queue().can_run(Level::one) &&
         coordinator_.order_of(partition, connection, at(partition).entry().epoch) ==
             Coordinator::Order::blocked;
}

void LocalRuns::settle_later(Command&& command, const LocalRun& run, Ended&& ended) {
  Partition& partition = at(command.partition);
  RequestRunner& runner = partition.leadership().runner();
  const member::RunResult result = runner.result_of(run);
  const InPlaceRun in_place = in_place_run(partition.entry().epoch, run.before, result.count);
  order_.add_started(command);
  runner.await(result, coordinator_.adopt(std::move(command), in_place, result.count > run.before,
                                          std::move(ended)));
}

void LocalRuns::settle_segment(Command&& summary, member::Segment& segment,
                               const member::RunResult& result, Ended&& ended) {
  Partition& partition = at(summary.partition);
  order_.add_started(summary);
  const uint64_t id = coordinator_.adopt_segment(std::move(summary), segment,
                                                 partition.entry().epoch, std::move(ended));
  partition.leadership().runner().await(result, id);
}

// The client's hints and earlier requests were ahead of its first attempt, so none can be
// overtaken.
std::optional<LocalRun> LocalRuns::run_woken(const Command& command, std::string& reply) {
  const PartitionIndex index = command.partition;
  Partition& partition = at(index);
  const Level level = command.is_read ? command.read : command.write;
  if (!partition.is_led_here() || partition.locks() != nullptr ||
      (command.is_read && level == Level::all) || !partition.leadership().queue().can_run(level) ||
      coordinator_.order_of(index, command.connection, partition.entry().epoch) ==
          Coordinator::Order::blocked) {
    return std::nullopt;
  }
  if (!command.is_read) partition.replica().before_write(level);
  const LocalRun run{.before = partition.replica().state().position.count,
                     .read = command.read,
                     .write = command.write,
                     .is_read = command.is_read};
  context_.execute(
      context_.self(),
      {.where = {.partition = index}, .write = command.write, .content = command.content}, reply);
  context_.touched().add(index);
  return run;
}

void LocalRuns::note_redirected(uint64_t script) {
  ++context_.transaction_stats().redirects;
  order_.note_redirected(script);
}

}  // namespace quoris::data
