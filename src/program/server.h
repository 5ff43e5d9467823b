// Server: the process around a node: its Env over libuv, listeners, signals, files; and the place
// in a cluster, if it has one.
//
// The node tells it when to stop (NodeEdge); run() returns then. A start that fails leaves no
// directory behind that it has made.
// Errors: texts for people.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/crash_report.h"
#include "net/event_loop.h"
#include "net/listener.h"
#include "net/process.h"
#include "net/process_copies.h"
#include "net/service_manager.h"
#include "net/signals.h"
#include "net/spdlog_sink.h"
#include "net/uv_clock.h"
#include "net/uv_disk.h"
#include "net/uv_rng.h"
#include "net/uv_timers.h"
#include "net/uv_transport.h"
#include "node/node.h"
#include "persistence/data_directory.h"
#include "program/cluster_edge.h"
#include "program/encryption.h"
#include "program/ports.h"
#include "program/probe.h"
#include "server/settings/settings_table.h"

namespace quoris::program {

// Without a log, snapshots or a cluster the node needs no data directory.
[[nodiscard]] bool keeps_nothing(const server::SettingValues& values);

class Server final : public server::NodeEdge, private net::CrashListener {
 public:
  // `settings` outlive it.
  [[nodiscard]] static Result<std::unique_ptr<Server>> open(server::Settings& settings,
                                                            const control::StartMode& mode);

  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;
  ~Server() override;

  // Until the node stops; its exit status.
  [[nodiscard]] int run();

  // After run(): set if the process is to open another server instead of exiting.
  [[nodiscard]] const std::optional<control::StartMode>& next_start() const { return next_start_; }

  // --- NodeEdge -------------------------------------------------------------------------------
  void stop(int exit_status) override;
  void on_load_failed(const Error& error) override;
  void stop_listening() override;
  Status replace_file(const std::string& path, std::string_view content) override;
  Result<std::string> read_file(const std::string& path) override;
  Status apply_setting(std::string_view name, const server::SettingValues& values) override;
  void sleep_us(uint64_t microseconds) override;
  void on_serving() override;

  [[nodiscard]] Transport* transport() override { return outward_.get(); }

  [[nodiscard]] std::vector<CertificateExpiry> certificate_expiries() const override {
    return encryption_->context().expiries();
  }

  void accept_now() override;
  void end_at_once() override;
  [[nodiscard]] Result<bool> begin_copy(const Stream& stream) override;

  void breathe() override {
    if (net::is_process_copy()) return;
    if (signs_of_life_) signs_of_life_->breathe();
    if (cluster_) cluster_->breathe();
  }

 private:
  explicit Server(server::Settings& settings) : settings_(settings) {}

  void on_crash() override;

  [[nodiscard]] const server::SettingValues& values() const { return settings_.values(); }

  [[nodiscard]] Log& log() { return node_->runtime().log(); }

  // --- the start, in this order
  [[nodiscard]] Status start();
  [[nodiscard]] Status make_parts();
  void open_probe();
  void wait_for_addresses();
  [[nodiscard]] Status find_paths();
  [[nodiscard]] Status open_directory_or_quarantine();
  [[nodiscard]] Status open_directory();
  [[nodiscard]] Status fit_maxclients();
  void make_node();
  [[nodiscard]] Status listen();
  [[nodiscard]] Status watch_signals();
  void write_pid_file();
  void hang_up();
  void reload();
  [[nodiscard]] Status reload_tls();
  void schedule_tls_reload();
  [[nodiscard]] Status take_redis_files();
  void watch_surroundings();
  void follow_container_limits();
  void announce();
  void remove_made_directories();
  [[nodiscard]] bool has_service_manager() const;
  void tell_service_manager(std::string_view news);
  [[nodiscard]] std::string why_not_ready();
  void report_readiness(std::string_view reported);
  void set_busy(bool is_busy);

  // --- settings that it acts on
  [[nodiscard]] uint64_t reserved_descriptors() const;
  [[nodiscard]] Status allow_clients(const server::SettingValues& wished);
  [[nodiscard]] Status move_ports(const server::SettingValues& wished);
  [[nodiscard]] Status apply_encryption(const server::SettingValues& wished);

  void on_cluster_fatal(const std::string& why);

  // In the order in which they need each other; the destructor takes the node apart first.
  server::Settings& settings_;
  control::StartMode mode_;
  std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<net::UvTimers> timers_;
  std::unique_ptr<net::UvDisk> disk_;
  std::unique_ptr<net::UvTransport> transport_;
  net::UvClock clock_;
  net::UvRng rng_;
  net::Process process_;
  std::unique_ptr<net::SpdlogSink> sink_;
  std::unique_ptr<Encryption> encryption_;
  std::unique_ptr<Encryption::Choice> outward_;            // for REPLICAOF and MIGRATE
  std::unique_ptr<persistence::DataDirectory> directory_;  // null: nothing is to be kept
  std::unique_ptr<ClusterEdge> cluster_;                   // null: the node runs alone
  std::unique_ptr<server::Node> node_;
  std::unique_ptr<Ports> ports_;
  std::unique_ptr<ProbeSocket> probe_;  // null: it could not be opened
  std::unique_ptr<net::Signals> signals_;
  std::unique_ptr<net::SignsOfLife> signs_of_life_;  // null: nobody waits for them
  std::unique_ptr<net::ProcessCopies> copies_;       // null: there was none
  TimerId readiness_timer_{0};
  TimerId tls_reload_timer_{0};
  TimerId surroundings_timer_{0};
  std::optional<control::StartMode> next_start_;
  // Why the node is not ready, until Node::start() is called; then empty.
  std::string startup_phase_ = "the node is starting";
  std::vector<std::string> redis_files_;  // those of a former Redis that still exist
  bool has_stop_signal_ = false;
  bool is_serving_ = false;
  bool owns_pid_file_ = false;
  std::vector<std::string> made_directories_;  // by this start, for the data
  int exit_status_ = EXIT_SUCCESS;
  bool has_failed_ = false;  // the cluster has no place for it any more
};

}  // namespace quoris::program
