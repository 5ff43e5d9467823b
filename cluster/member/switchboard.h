// Switchboard: owns the bus, and dispatches each frame and link event to control or the data path.
//
// Frames are dispatched by message name. The data path's frames are checked for the right link,
// BusyNodes gets its own, and control gets the rest. The data path receives link, queue, map and
// lease events only from the event loop; events that occur while a long command yields are queued.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/bus/bus.h"
#include "cluster/control/control.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/data_path.h"

namespace quoris::member {

class Switchboard final : private bus::BusOwner {
 public:
  Switchboard(const bus::Bus::Environment& env, const bus::BusOptions& options)
      : bus_(env, options, bus::LocalNode{}, *this) {}

  // Attaches the message handlers. Without a data path, data messages are treated as unknown.
  // REQUIRES: the bus is not started; `control` is attached first and lives while the bus runs.
  void connect(control::Control& control) { control_ = &control; }

  void connect(DataPath& data) { data_ = &data; }

  void connect(BusyNodes& busy) { busy_ = &busy; }

  [[nodiscard]] bus::Bus& bus() { return bus_; }

  [[nodiscard]] const bus::Bus& bus() const { return bus_; }

  void run_turn();
  [[nodiscard]] bool wants_turn() const;

  void begin_breath();
  void end_breath();

  [[nodiscard]] bool is_breathing() const { return is_breathing_; }

 private:
  // A link event that is queued for the data path.
  struct LinkEvent {
    enum class Kind : uint8_t { up, down, room };

    Kind kind = Kind::up;
    NodeNumber member{0};
    bus::LinkKind link = bus::LinkKind::data;
  };

  // --- BusOwner
  [[nodiscard]] std::optional<bus::Notice> admit(const bus::PeerFacts& peer) override;
  void on_link_up(bus::PeerId peer, bus::LinkKind link) override;
  void on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason) override;
  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words) override;
  void on_refused(const bus::RefusalReport& report) override;
  void on_room(bus::PeerId peer, bus::LinkKind link) override;

  [[nodiscard]] bool may_skip_control();
  [[nodiscard]] bool has_events() const;
  [[nodiscard]] bool may_report_lease() const;
  void dispatch_events();
  void follow_bypasses();

  bus::Bus bus_;
  control::Control* control_ = nullptr;
  DataPath* data_ = nullptr;
  BusyNodes* busy_ = nullptr;
  bool is_breathing_ = false;

  // --- since control's last turn
  bool has_control_event_ = false;
  uint32_t skipped_turns_ = 0;
  bool has_data_frame_ = false;  // in this turn

  // The links that the data path can send on. They are keyed by peer id, because the bus may have
  // forgotten the node number by the time a link goes down.
  std::map<std::pair<bus::PeerId, bus::LinkKind>, NodeNumber> up_;
  std::vector<LinkEvent> link_events_;
  std::set<NodeNumber> bypassed_;  // their data links count as down, even while they are open
  LogIndex told_map_{0};
  bool is_lease_told_ = false;
};

}  // namespace quoris::member
