#include "tests/cluster/control/control_world.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "persistence/identity.h"

namespace quoris::control::testing {

TestNode::TestNode(ControlWorld& world, size_t index)
    : world_(world),
      rng_(world.seed_, index + 1),
      clock_(world.queue_),
      timers_(world.queue_, clock_),
      loop_(world.queue_, clock_),
      disk_(std::make_unique<sim::SimDisk>(timers_)),
      host_(world.network_.add_host(fmt::format("10.0.0.{}", index + 1), loop_)),
      log_(*this),
      identity_(persistence::make_identity(rng_).node_id) {
  timers_.set_after_fired([this] { loop_.wake(); });
  disk_->set_latency_us(300);
  config = {.cluster_name = {},
            .secret = "secret",
            .name = fmt::format("n{}", index + 1),
            .announce_host = {},
            .bind_host = address(),
            .client_port = kClientPort,
            .cluster_port = kClusterPort,
            .rack = {},
            .weight = 0,
            .replication_factor = 0,
            .partitions = 0,
            .seeds = {}};
}

std::string TestNode::address() const { return world_.network_.address(host_); }

Status TestNode::start() {
  fatal.clear();
  config.token = ++world_.starts_;
  if (Status made = disk_->make_directory(kDirectory); !made) return made;
  auto opened = member::Member::open(
      {.env = {.clock = clock_, .rng = rng_, .timers = timers_, .disk = *disk_},
       .transport = world_.network_.transport(host_),
       .log = log_,
       .directory = kDirectory,
       .identity = identity_,
       .program = release,
       .on_fatal = [this](const std::string& why) { fatal = why; }},
      world_.options, config);
  if (!opened) return opened.error();
  member_ = std::move(opened).value();
  if (data_path != nullptr) member_->connect(*data_path);
  world_.network_.listen(host_, config.cluster_port, member_->acceptor());
  loop_.set_turn_handler(member_.get());
  member_->start();
  loop_.wake();
  return ok();
}

void TestNode::kill() {
  if (member_ == nullptr) return;
  loop_.resume();
  timers_.resume();
  world_.network_.stop_listening(host_);
  loop_.set_turn_handler(nullptr);
  member_.reset();
  timers_.cancel_all();
  loop_.clear();
  disk_->kill();
}

void TestNode::pause() {
  loop_.pause();
  timers_.pause();
}

void TestNode::resume() {
  timers_.resume();
  loop_.resume();
}

void TestNode::move_to(const std::string& address) {
  host_ = world_.network_.add_host(address, loop_);
}

void TestNode::wipe() {
  disk_ = std::make_unique<sim::SimDisk>(timers_);
  disk_->set_latency_us(300);
  identity_ = persistence::make_identity(rng_).node_id;
}

void TestNode::lose_identity() { identity_ = persistence::make_identity(rng_).node_id; }

void TestNode::copy_from(TestNode& original) {
  wipe();
  REQUIRE(disk_->make_directory(kDirectory));
  const auto names = original.disk().list(kDirectory);
  for (const std::string& name : names.value()) {
    const std::string path = fmt::format("{}/{}", kDirectory, name);
    disk_->put(path, original.disk().content(path).value());
  }
  identity_ = original.identity_;
  config.name = original.config.name;
}

bool TestNode::has_logged(std::string_view part) const {
  return std::ranges::any_of(
      lines, [part](const std::string& line) { return line.find(part) != std::string::npos; });
}

ControlWorld::ControlWorld(size_t nodes, uint64_t seed)
    : network_(queue_, sim::SimRng(seed, 1'000'000)), seed_(seed) {
  for (size_t i = 0; i < nodes; ++i) add_node();
}

TestNode& ControlWorld::add_node() {
  nodes_.push_back(std::make_unique<TestNode>(*this, nodes_.size()));
  TestNode& node = *nodes_.back();
  for (size_t i = 0; i + 1 < nodes_.size(); ++i) {
    node.config.seeds.push_back({.host = nodes_[i]->address(), .port = kClusterPort});
  }
  return node;
}

void ControlWorld::start_all() {
  for (const auto& node : nodes_) {
    const Status started = node->start();
    INFO((started ? "" : started.error().message));
    REQUIRE(started);
  }
}

uint64_t ControlWorld::until(const std::function<bool()>& holds, uint64_t ms_max,
                             std::string_view what) {
  const uint64_t begin = queue_.now_us();
  while (!holds()) {
    if (queue_.now_us() - begin > ms_max * 1000) {
      for (const auto& node : nodes_) {
        for (const std::string& line : node->lines)
          UNSCOPED_INFO(node->config.name << ": " << line);
        if (node->is_up() && node->control().raft() != nullptr) {
          const raft::Raft& raft = *node->control().raft();
          UNSCOPED_INFO(node->config.name << " role " << static_cast<int>(raft.role()) << " term "
                                          << raw(raft.term()) << " leader " << raw(raft.leader())
                                          << " voters " << raft.configuration().voters.size());
        }
      }
      FAIL("after " << ms_max << " ms: " << what);
    }
    queue_.run_until(queue_.now_us() + 1000);
  }
  return (queue_.now_us() - begin) / 1000;
}

size_t ControlWorld::leader() const {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i]->is_up() && nodes_[i]->control().is_settled_leader()) return i;
  }
  return nodes_.size();
}

size_t ControlWorld::voters() const {
  const size_t leading = leader();
  return leading == nodes_.size()
             ? 0
             : nodes_[leading]->control().raft()->configuration().voters.size();
}

bool ControlWorld::is_settled() {
  const size_t leading = leader();
  if (leading == nodes_.size()) return false;
  const Control& first = control(leading);
  const auto has_joined = [&first](const auto& node) {
    if (!node->is_up()) return true;
    const Control& control = node->control();
    const topology::Member* self = first.map().find(control.number());
    return control.is_member() && control.leader() == first.number() &&
           control.map().version == first.map().version && self != nullptr &&
           self->state == topology::MemberState::up && self->boot == control.boot();
  };
  const auto has_same_map = [&first](const auto& node) {
    return !node->is_up() || &node->control() == &first || node->control().map() == first.map();
  };
  // Comparing whole maps is slow, so it comes last.
  return std::ranges::all_of(nodes_, has_joined) && std::ranges::all_of(nodes_, has_same_map);
}

void ControlWorld::cut(size_t a, size_t b) {
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    cuts_.emplace_back(node(from).host(), node(to).host());
    network_.cut(cuts_.back().first, cuts_.back().second);
  }
}

void ControlWorld::isolate(size_t index) {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (i != index) cut(i, index);
  }
}

void ControlWorld::mend() {
  for (const auto& [from, to] : cuts_) network_.mend(from, to);
  cuts_.clear();
}

}  // namespace quoris::control::testing
