#include "sim/clients/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace quoris::sim {

namespace {

constexpr uint64_t kBackoffMinUs = 20'000;
constexpr uint64_t kBackoffMaxUs = 500'000;

constexpr uint64_t kPipelineMax = 6;

constexpr uint64_t kHastyPermille = 300;

}  // namespace

SimClient::SimClient(World& world, const Workload& workload, const Options& options)
    : world_(world),
      workload_(workload),
      options_(options),
      rng_(world.rng_for(fmt::format("client {}", options.index))),
      clock_(world.queue()),
      timers_(world.queue(), clock_),
      loop_(world.queue(), clock_),
      host_(world.network().add_host(
          fmt::format("10.1.{}.{}", options.index / 250, options.index % 250 + 1), loop_)),
      node_(options.node) {}

SimClient::~SimClient() = default;

void SimClient::start() { connect(); }

void SimClient::finish() {
  finished_ = true;
  timers_.cancel(think_timer_);
}

// --- the connection ------------------------------------------------------------------------------

void SimClient::connect() {
  parser_ = resp::ReplyParser();
  if (options_.roams) node_ = world_.random_node(rng_);
  const std::string& address = world_.network().address(world_.machine(node_).host());
  stream_ = world_.network().transport(host_).connect(
      {.host = address, .port = Machine::kClientPort}, *this);
  deadline_ = timers_.schedule(kConnectUs, [this] {
    stream_.reset();
    connect_later();
  });
}

void SimClient::on_connected() {
  timers_.cancel(deadline_);
  connected_ = true;
  ++connections_;
  backoff_us_ = 0;
  focus_ = {};
  is_at_all_ = false;
  if (options_.roams && rng_.chance(kHastyPermille)) focus_ = Workload::some_focus(rng_);
  database_ = DbIndex{0};
  is_selecting_ = options_.database != DbIndex{0} && world_.shares_data() && rng_.below(2) == 0;
  is_selecting_ ? select() : think();
}

void SimClient::select() {
  ByteChain out;
  out.append(fmt::format("SELECT {}\r\n", raw(options_.database)));
  stream_->write(std::move(out));
  await_answer();
}

void SimClient::on_selected(const resp::Value& reply) {
  is_selecting_ = false;
  timers_.cancel(deadline_);
  if (reply.kind != resp::Value::Kind::error) database_ = options_.database;
  think();
}

void SimClient::on_failed(const Error& /*error*/) {
  timers_.cancel(deadline_);
  stream_.reset();
  connect_later();
}

void SimClient::on_closed() { hang_up("the connection broke"); }

void SimClient::hang_up(std::string_view why) {
  connected_ = false;
  is_thinking_ = false;
  timers_.cancel(think_timer_);
  timers_.cancel(deadline_);
  stream_.reset();
  for (Request& request : std::exchange(pending_, {})) {
    request.operation.outcome = Outcome::unknown;
    request.operation.error = why;
    conclude(request);
  }
  connect_later();
}

void SimClient::connect_later() {
  if (finished_) return;
  backoff_us_ = std::clamp(backoff_us_ * 2, kBackoffMinUs, kBackoffMaxUs);
  static_cast<void>(timers_.schedule(rng_.between(backoff_us_ / 2, backoff_us_), [this] {
    if (!finished_) connect();
  }));
}

// --- operations ----------------------------------------------------------------------------------

void SimClient::think() {
  if (finished_ || is_thinking_) return;
  is_thinking_ = true;
  think_timer_ = timers_.schedule(rng_.between(0, 2 * options_.think_us), [this] {
    is_thinking_ = false;
    issue();
  });
}

void SimClient::await_answer() {
  deadline_ = timers_.schedule(kAnswerUs, [this] { hang_up("no answer in time"); });
}

void SimClient::issue() {
  const uint64_t count =
      rng_.chance(options_.pipeline_permille) ? rng_.between(2, kPipelineMax) : 1;
  const bool is_awaited = !pending_.empty();
  ByteChain out;
  for (uint64_t i = 0; i < count; ++i) send_one(out);
  stream_->write(std::move(out));
  if (!is_awaited) await_answer();
  if (is_hasty() && pending_.size() < kPipelineMax) think();
}

void SimClient::send_one(ByteChain& out) {
  Request request = workload_.next(rng_, options_.index, next_number_, focus_);
  Operation& operation = request.operation;
  operation.id = (uint64_t{options_.index} << 32) | next_number_++;
  operation.client = options_.index;
  operation.connection = (uint64_t{options_.index} << 32) | connections_;
  operation.node = node_;
  operation.keyspace = keyspace();
  operation.database = database_;
  operation.invoked_us = world_.now_us();
  if (request.kind == RequestKind::consistency) is_at_all_ = request.token == "ALL";
  operation.is_at_all = is_at_all_;
  out.append(request.bytes);
  request.bytes.clear();
  pending_.push_back(std::move(request));
}

size_t SimClient::keyspace() const {
  return world_.shares_data() ? Machine::kSharedKeyspace + raw(database_)
                              : world_.machine(node_).keyspace();
}

void SimClient::on_read(size_t count) {
  parser_.feed({buffer_.data(), count});
  while (connected_) {
    const Result<std::optional<resp::Value>> reply = parser_.next();
    if (!reply) {
      if (!pending_.empty()) pending_.front().operation.complaint = reply.error().message;
      return hang_up("bytes that are no reply");
    }
    if (!*reply) return;
    take(**reply);
  }
}

void SimClient::take(const resp::Value& reply) {
  if (is_selecting_) return on_selected(reply);
  if (pending_.empty()) {
    Request nobody;
    nobody.operation.client = options_.index;
    nobody.operation.node = node_;
    nobody.operation.keyspace = keyspace();
    nobody.operation.invoked_us = world_.now_us();
    nobody.operation.outcome = Outcome::unknown;
    nobody.operation.complaint = "a reply that nobody asked for";
    return conclude(nobody);
  }
  Request& oldest = pending_.front();
  if (reply.kind == resp::Value::Kind::error && reply.text.find("OOM ") != std::string::npos) {
    oldest.operation.error = "OOM";
  }
  // All but a transaction's last reply only say that it was queued.
  if (--oldest.replies > 0) return;
  const bool is_out_of_memory = oldest.operation.error == "OOM";
  Request request = std::move(oldest);
  pending_.pop_front();
  take_reply(request, reply);
  if (is_out_of_memory && request.operation.error == "EXECABORT") request.operation.error = "OOM";
  if (request.operation.outcome != Outcome::unknown) {
    request.operation.returned_us = world_.now_us();
  }
  conclude(request);
  if (!pending_.empty() && !is_hasty()) return;
  timers_.cancel(deadline_);
  if (!pending_.empty()) await_answer();
  think();
}

void SimClient::conclude(Request& request) {
  request.operation.ended_us = world_.now_us();
  world_.note_operation(request.operation);
}

}  // namespace quoris::sim
