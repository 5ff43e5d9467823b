#include "cluster/control/identity/copy_check.h"

#include <fmt/format.h>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "cluster/control/bootstrap/departure_marker.h"

namespace quoris::control {

namespace {

// Longer: a node whose old address is silent returns later. Shorter: a distant original is missed.
constexpr uint64_t kCopyCheckUs = 1'000'000;

}  // namespace

CopyCheck::~CopyCheck() { context_.env.timers.cancel(timer_); }

void CopyCheck::run(Transport& transport, const topology::ClusterMap& map,
                    std::function<void()> passed) {
  const Self& self = context_.self;
  const topology::Member* const member = map.find(self.number);
  if (member == nullptr || map.members.size() == 1 || self.file.tokens.empty()) return passed();
  address_ = {.host = member->addresses.host, .port = member->addresses.cluster_port};
  if (has_departure_marker(context_.env.disk, self.directory, DepartureMarker::copy)) {
    return stay_isolated();
  }
  const bool listens_there = address_.host == bind_host_ && address_.port == self.file.cluster_port;
  if (listens_there || QUORIS_PLANTED("identity: a copy does not look for its original")) {
    return passed();
  }
  passed_ = std::move(passed);
  caller_.cluster = self.file.cluster_name;
  caller_.secret = link_secret(self.old_secret.value_or(self.file.secret));
  caller_.facts.identity = fmt::format("{:0{}x}", self.file.tokens.back(), bus::kIdentityDigits);
  deadline_us_ = context_.now_us() + kCopyCheckUs;
  step_after(kCopyCheckUs);
  connection_ =
      std::make_unique<bus::Connection>(bus::Connection::Context{.owner = *this,
                                                                 .options = context_.options.bus,
                                                                 .clock = context_.env.clock,
                                                                 .rng = context_.env.rng,
                                                                 .local = caller_},
                                        counters_, 1);
  connection_->call(transport, {.address = address_});
}

void CopyCheck::step_after(uint64_t delay_us) {
  context_.env.timers.cancel(timer_);
  timer_ = context_.env.timers.schedule(delay_us, [this] {
    timer_ = TimerId{0};
    step();
  });
}

void CopyCheck::step() {
  using State = bus::Connection::State;
  connection_->take_frames();
  if (connection_->state() == State::shaking_hands) connection_->flush();
  const uint64_t now = context_.now_us();
  if (connection_->state() < State::open && now < deadline_us_) {
    return step_after(deadline_us_ - now);
  }
  const bool is_copy = has_found_original();
  connection_.reset();
  context_.env.timers.cancel(std::exchange(timer_, TimerId{0}));
  if (!is_copy) return passed_();
  const Status marked =
      write_departure_marker(context_.env.disk, context_.self.directory, DepartureMarker::copy);
  if (!marked) {
    context_.log.write(LogLevel::warning,
                       "cannot mark the data directory as a copy: {}. Don't start it again while "
                       "the original is stopped",
                       marked.error().message);
  }
  stay_isolated();
}

// A refusal, such as for this node's clock, proves the secret as well as a welcome does.
bool CopyCheck::has_found_original() const {
  if (!connection_->was_open() && !connection_->refusal_is_proven()) return false;
  const bus::Handshake& handshake = connection_->handshake();
  return handshake.peer().identity == context_.self.identity &&
         handshake.peer_cluster_id() == context_.self.file.cluster_id;
}

void CopyCheck::stay_isolated() {
  const std::string cause =
      fmt::format("{} was found running at {}, so this process uses a copy of its data directory",
                  context_.self.file.name, format_host_port(address_));
  context_.conditions.raise(Condition::directory_copied, cause);
  context_.log.write(LogLevel::warning,
                     "cluster: {}, and contacts no other node. To make a separate cluster from the "
                     "copy, stop it and run `quoris recover --new-cluster`",
                     cause);
}

}  // namespace quoris::control
