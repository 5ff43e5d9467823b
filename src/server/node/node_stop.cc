// Node: the end: SHUTDOWN and signals.
#include <utility>

#include "base/fault_point.h"
#include "cluster/member/member.h"
#include "server/node/node.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

void Node::shutdown(const Shutdown& how, std::function<void()> failed) {
  on_stop_failed_.push_back(std::move(failed));
  abort_stop_ = false;
  if (stopping_) return;
  stopping_ = true;
  log_.write(LogLevel::notice, "stopping");
  if (durability_.directory() == nullptr || !durability_.is_ready()) return leave(how.now);
  if (!knows_copies()) return leave(how.now);
  const bool disk_fails = durability_.log_fails();
  if (disk_fails && !how.force && how.save.value_or(true)) {
    log_.write(LogLevel::warning,
               "the disk can't be written, so the last snapshot is impossible: the server goes on. "
               "SHUTDOWN NOSAVE stops it without one");
    return go_on();
  }
  if (disk_fails || !how.save.value_or(!values().save.empty())) return leave(how.now);
  auto saved = [this, how](const Error* error) {
    if (!abort_stop_ && (error == nullptr || how.force)) return leave(how.now);
    log_.write(LogLevel::warning, "{}",
               abort_stop_ ? "the stop was called off: the server goes on"
                           : "the last snapshot could not be written: the server goes on. SHUTDOWN "
                             "NOSAVE stops it without one");
    go_on();
  };
  if (durability_.saving().is_running()) {
    durability_.saving().schedule_another(Saving::Kind::snapshot, std::move(saved));
  } else {
    durability_.saving().begin(Saving::Kind::snapshot, std::move(saved));
  }
}

void Node::go_on() {
  stopping_ = false;
  tell_stop_failed();
}

void Node::tell_stop_failed() {
  const std::vector<std::function<void()>> told = std::exchange(on_stop_failed_, {});
  for (const std::function<void()>& failed : told) failed();
}

bool Node::abort_shutdown() {
  if (!stopping_ || is_leaving_) return false;
  if (std::exchange(gives_partitions_, false)) {
    log_.write(LogLevel::warning, "the stop was called off: the server goes on");
    shared_data_->replication().stay();
    go_on();
    return true;
  }
  // The snapshot goes on meanwhile. Whoever asks for a stop before its end gets it then.
  abort_stop_ = true;
  tell_stop_failed();
  return true;
}

// In a cluster others take over what this node leads, while it still serves.
void Node::leave(bool now) {
  if (now || !serves_shared_data_) return say_good_bye();
  gives_partitions_ = true;
  shared_data_->master_switches().resign();
  shared_data_->replication().leave([this] { dismiss_clients(); });
}

// There is no way back from here. All that clients could ask for is on other nodes.
void Node::dismiss_clients() {
  gives_partitions_ = false;
  is_leaving_ = true;
  edge_.stop_listening();
  shared_data_->master_switches().tell_of_end();
  clients_.dismiss();
}

// Leadership of the cluster goes to another node, and the map says that this one is down.
void Node::say_good_bye() {
  is_leaving_ = true;
  if (cluster_ == nullptr) return end();
  cluster_->stop([this] { end(); });
}

void Node::end() {
  const bool has_data = durability_.directory() != nullptr && durability_.is_ready();
  const bool disk_fails = durability_.log() != nullptr && !durability_.log()->accepts();
  if (!has_data || disk_fails) return stop_now(0);
  seal();
}

// From then on nothing changes: what there is becomes durable. Never within a command.
void Node::seal() {
  static_cast<void>(env_.timers.schedule(0, [this] {
    refresh_time();
    sealed_ = true;
    outbox_.end_turn();
    const auto finish = [this] { durability_.finish([this] { edge_.stop(0); }); };
    // The simulator delays the last fsync past the shortened deadline of Control::stop().
    constexpr uint64_t kSlowSyncUs = 700'000;
    if (!QUORIS_LIMIT("server: a stop outlasts its deadline", false, true)) return finish();
    static_cast<void>(env_.timers.schedule(kSlowSyncUs, finish));
  }));
}

void Node::stop_now(int exit_status) {
  stopping_ = true;
  edge_.stop(exit_status);
}

}  // namespace quoris::server
