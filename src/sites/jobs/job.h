// Job: what the node does for a client that waits, over some time, as a client itself: of its
// own (InnerClient) and of other servers. A job ends when it is through, or its client is gone.
//
// Jobs keep them until the next tick: so none goes within a call of its own.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "resp/reply_parser.h"
#include "sites/replicaof/inner_client.h"

namespace quoris::server {

class Connections;
class Runtime;
class Session;

class Job : protected InnerClient::Owner {
 public:
  // The client waits from now on. REQUIRES: NodeContext::may_block().
  Job(Runtime& runtime, Connections& connections, Session& client);
  ~Job() override;
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;

  [[nodiscard]] bool is_over() const { return is_over_; }

 protected:
  [[nodiscard]] Runtime& runtime() { return runtime_; }

  [[nodiscard]] Connections& connections() { return connections_; }

  // Null: it is gone.
  [[nodiscard]] Session* client();

  // Asks this node something; `on_answers` gets one answer for each command, outside of turns.
  // REQUIRES: no turn runs; nothing is asked yet.
  using Answers = std::vector<resp::Value>;
  void ask(const std::string& commands, size_t count,
           std::function<void(Answers& answers)> on_answers);

  // Calls it after a while, unless the job is over by then. One at a time.
  void later(uint64_t delay_us, std::function<void()> what);

  // The client gets `reply`, in RESP; it may be empty.
  void finish(const std::string& reply);

  // The client of this node's own was closed.
  void on_gone() override;

 private:
  void on_reply(resp::Value&& reply) override;

  Runtime& runtime_;
  Connections& connections_;
  SessionId client_;
  DbIndex db_;  // the client's: the job works in it
  std::unique_ptr<InnerClient> inner_;
  size_t asked_ = 0;
  Answers answers_;
  std::function<void(Answers&)> on_answers_;
  TimerId timer_{0};
  std::shared_ptr<std::string> reply_ = std::make_shared<std::string>();
  bool is_over_ = false;
};

class Jobs {
 public:
  void add(std::unique_ptr<Job> job) { jobs_.push_back(std::move(job)); }

  void tick() {
    std::erase_if(jobs_, [](const auto& job) { return job->is_over(); });
  }

  void report_tables(TableSizes& tables) const { tables.add("jobs", jobs_.size()); }

 private:
  std::vector<std::unique_ptr<Job>> jobs_;
};

}  // namespace quoris::server
