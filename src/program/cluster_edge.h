// ClusterEdge: a node's place in a cluster, over libuv: cluster/member on a loop of its own within
// the node's loop, its timers, disk jobs and connections, and the listeners of the cluster port.
//
// A node belongs to a cluster if its data directory says so (quoris.cluster), or if the settings
// name a cluster port or a seed; then a new directory is made for it, or a node that ran alone
// founds one with the keys that it has. Settings win over what the directory keeps; what may not
// change is refused by Member.
//
// Invariants: the member is driven by its own loop alone, which runs within the node's
// (NestedLoop), and by breathe(). Blocks while it opens. Errors: texts for people.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/log.h"
#include "cluster/member/member.h"
#include "config/stored_users.h"
#include "net/event_loop.h"
#include "net/listener.h"
#include "net/nested_loop.h"
#include "net/uv_disk.h"
#include "net/uv_timers.h"
#include "net/uv_transport.h"
#include "persistence/data_directory.h"
#include "program/encryption.h"
#include "server/settings/settings_table.h"

namespace quoris::program {

class ClusterEdge final {
 public:
  // Descriptors beside the clients': loop, timers and files, listeners with a spare each, and six
  // connections (three links, either side may have begun them) to each of 32 peers.
  static constexpr uint64_t kDescriptors = 256;

  // All of it outlives this.
  struct Context {
    net::EventLoop& loop;  // the node's
    Disk& disk;            // the same
    Clock& clock;
    Rng& rng;
    LogSink& sink;
    Encryption& encryption;
    server::Settings& settings;
    const persistence::DataDirectory& directory;
    const control::StartMode& mode;
  };

  // Why it can't go on; called from its loop.
  using OnFatal = std::function<void(const std::string& why)>;

  // Makes the checks of open() that need no lock, and changes nothing. Without `has_directory` it
  // reads no file.
  [[nodiscard]] static Status check(Disk& disk, const server::Settings& settings,
                                    bool has_directory);

  // Null: the node runs alone. Else the ports of the settings are those of the cluster from now on.
  [[nodiscard]] static Result<std::unique_ptr<ClusterEdge>> open(const Context& context,
                                                                 OnFatal on_fatal);

  ClusterEdge(const ClusterEdge&) = delete;
  ClusterEdge& operator=(const ClusterEdge&) = delete;
  // REQUIRES: the node is gone.
  ~ClusterEdge();

  [[nodiscard]] member::Member& member() { return *member_; }

  // On the addresses for clients.
  [[nodiscard]] Status listen();
  // Begins to call others. When all else stands.
  void start();

  // The control link may run; see server::NodeEdge.
  void breathe();

  // Level and topics of the log, how it speaks TLS, and where clients can.
  void settings_changed();

 private:
  ClusterEdge(const Context& context, OnFatal on_fatal);

  [[nodiscard]] Status make_parts();
  [[nodiscard]] Status open_member();
  void mark_departure();
  // The libraries of a node that ran alone, for the cluster that it founds.
  [[nodiscard]] std::vector<topology::Setting> own_functions() const;
  [[nodiscard]] std::string functions_path() const;
  // Removes their file once the cluster's map has them.
  void leave_functions();
  [[nodiscard]] member::StartConfig start_config() const;
  void warn_of_open_port();

  Context context_;
  OnFatal on_fatal_;
  std::optional<server::UsersAtStart> own_users_;  // of a former standalone node
  bool has_own_data_ = false;  // of a node that ran alone: the cluster is founded with it
  Log log_;
  // In the order in which they need each other.
  std::unique_ptr<net::EventLoop> loop_;
  std::unique_ptr<net::NestedLoop> nested_;
  std::unique_ptr<net::UvTimers> timers_;
  std::unique_ptr<net::UvDisk> disk_;
  std::unique_ptr<net::UvTransport> plain_transport_;
  std::unique_ptr<Encryption::Choice> transport_;
  std::unique_ptr<member::Member> member_;
  std::unique_ptr<tls::TlsAcceptor> acceptor_;
  std::vector<std::unique_ptr<net::Listener>> listeners_;
};

}  // namespace quoris::program
