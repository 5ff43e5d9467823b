// CopyCheck: before a member contacts its cluster, finds out whether it runs on a copy.
//
// It calls the address that the stored map has for this member, under another identity. This node's
// bus accepts nothing yet, so a process that answers with this node's identity is the original.
// The directory is then marked, and the bus never starts.
#pragma once

#include <functional>
#include <optional>

#include "cluster/bus/connection.h"
#include "cluster/control/context.h"

namespace quoris::control {

class CopyCheck final : private bus::ConnectionOwner {
 public:
  // `bind_host` is as in StartConfig.
  CopyCheck(const Context& context, std::string bind_host)
      : context_(context), bind_host_(std::move(bind_host)) {}

  ~CopyCheck() override;
  CopyCheck(const CopyCheck&) = delete;
  CopyCheck& operator=(const CopyCheck&) = delete;

  // Calls `passed` unless this is a copy: at once if no call is needed, else within a second.
  void run(Transport& transport, const topology::ClusterMap& map, std::function<void()> passed);

 private:
  // --- bus::ConnectionOwner
  std::optional<bus::Notice> admit(bus::Connection& /*connection*/) override { return {}; }

  void on_open(bus::Connection& /*connection*/) override {}

  bool on_frame(bus::Connection& /*connection*/, bus::Words /*words*/) override { return true; }

  void on_readable(bus::Connection& /*connection*/) override { step_after(0); }

  void on_writable(bus::Connection& /*connection*/) override { step_after(0); }

  void on_room(bus::Connection& /*connection*/) override {}

  void on_end(bus::Connection& /*connection*/, bus::EndReason /*reason*/) override {
    step_after(0);
  }

  bool is_cut(const bus::Connection& /*connection*/, fault::Way /*way*/) const override {
    return false;
  }

  void step_after(uint64_t delay_us);
  void step();
  [[nodiscard]] bool has_found_original() const;
  void stay_isolated();

  const Context& context_;
  std::string bind_host_;
  HostPort address_;
  bus::LocalNode caller_;
  bus::LinkCounters counters_;
  std::unique_ptr<bus::Connection> connection_;
  std::function<void()> passed_;
  uint64_t deadline_us_ = 0;
  TimerId timer_{0};
};

}  // namespace quoris::control
