// NodeEdge: what the process, or the simulator, does for a node.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/certificate_expiry.h"
#include "base/result.h"
#include "base/stream.h"
#include "base/transport.h"
#include "server/settings/settings.h"

namespace quoris::server {

// What the edge does for the node besides connections.
class NodeEdge : public Breather {
 public:
  // Ends the process in an orderly way after this turn; exit status as given.
  virtual void stop(int exit_status) = 0;

  // The data could not be loaded, and stop() follows. The edge may then restart in quarantine.
  virtual void on_load_failed(const Error& /*error*/) {}

  // The node is about to end: clients that come now are to find another one.
  virtual void stop_listening() {}

  // Replaces a file as a whole (CONFIG REWRITE), durably.
  virtual Status replace_file(const std::string& path, std::string_view content) = 0;
  virtual Result<std::string> read_file(const std::string& path) = 0;

  // Called after a setting changed that only the edge can act on (port, bind, logfile, maxclients
  // ...). An error refuses the change.
  virtual Status apply_setting(std::string_view name, const SettingValues& values) = 0;

  // DEBUG SLEEP: holds the reactor thread.
  virtual void sleep_us(uint64_t microseconds) = 0;

  // Connections to servers that are no members of the cluster. Null: there can be none.
  [[nodiscard]] virtual Transport* transport() { return nullptr; }

  // Empty without TLS.
  [[nodiscard]] virtual std::vector<CertificateExpiry> certificate_expiries() const { return {}; }

  // The data is loaded, and the node serves.
  virtual void on_serving() {}

  // A script holds the loop: accepts waiting connections, and serves the HTTP port.
  virtual void accept_now() {}

  // SHUTDOWN NOSAVE while a script runs: ends the process on the spot. What the script has done is
  // in no log, so it never was.
  virtual void end_at_once() {}

  // SCRIPT DEBUG YES: makes a copy of the process, which has `stream`'s connection and no other way
  // to reach anybody. True in the copy, which has to end by end_at_once().
  [[nodiscard]] virtual Result<bool> begin_copy(const Stream& /*stream*/) {
    return Error{Errc::unsupported, "this process can't be forked"};
  }

  // Runs `reader`, which only reads statistics. The simulator charges no time for it, so what is
  // recorded has no influence on a run.
  virtual void run_unmetered(const std::function<void()>& reader) { reader(); }

  // A long command is running: what has to go on meanwhile may do so, and is to cost it next to
  // nothing. Changes nothing of the node.
  void breathe() override {}
};

}  // namespace quoris::server
