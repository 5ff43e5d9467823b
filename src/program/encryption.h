// Encryption: TLS as the settings want it, for all who listen or connect in this process.
//
// load() reads certificates and rules; what is wrong with them is told, and what was in force
// stays.
// Listeners and connections ask here each time one begins, so a change is for those that come.
#pragma once

#include <string>
#include <string_view>

#include "base/env.h"
#include "base/log.h"
#include "base/transport.h"
#include "server/settings/settings_table.h"
#include "tls/context.h"
#include "tls/reports.h"
#include "tls/tls_acceptor.h"
#include "tls/tls_transport.h"

namespace quoris::program {

// A handshake costs up to a millisecond, most of it for an RSA key.
inline constexpr int kTlsAcceptsPerTurn = 10;

class Encryption {
 public:
  // REQUIRES: all of it outlives this.
  Encryption(LogSink& sink, Clock& clock, const server::Settings& settings)
      : settings_(settings), log_(sink), reports_(log_, clock) {}

  Encryption(const Encryption&) = delete;
  Encryption& operator=(const Encryption&) = delete;

  [[nodiscard]] static bool is_about(std::string_view setting) {
    return setting.starts_with("tls-");
  }

  enum class Occasion : uint8_t { start, reload };

  // Reads all files. With tls-cluster, a reload also refuses certificates that other nodes would,
  // because the open links would hide the mistake until a restart. Errors: texts for people.
  [[nodiscard]] Status load(Occasion occasion = Occasion::start);

  // Fails if nodes with these settings would refuse each other's certificates.
  [[nodiscard]] Status check_cluster_trust() const;

  [[nodiscard]] size_t handshakes_max() const { return handshakes_max_; }

  // Limits the pending handshakes of each port that opens from now on.
  void limit_handshakes(size_t count) { handshakes_max_ = count; }

  [[nodiscard]] const tls::TlsContext& context() const { return context_; }

  // For connections of the loop that `timers` belong to.
  [[nodiscard]] tls::Surroundings around(Timers& timers) {
    return {.timers = timers, .reports = reports_, .handshakes_max = handshakes_max_};
  }

  // How clients are received, at tls-port and, with `answer_to_plain` in its own words, elsewhere.
  [[nodiscard]] tls::ServerTerms client_terms(std::string_view answer_to_plain) const;

  // How callers of the HTTP port are received.
  [[nodiscard]] tls::ServerTerms http_terms() const;

  // How other nodes are received at the cluster port. A node that has certificates also takes
  // those that call with TLS while its own tls-cluster is off.
  [[nodiscard]] tls::ServerTerms node_terms() const;

  // Plain or with TLS, as the setting says when a connection begins.
  class Choice final : public Transport {
   public:
    // REQUIRES: all of it outlives this and its streams.
    Choice(Encryption& encryption, Timers& timers, Transport& plain,
           bool server::SettingValues::*setting)
        : settings_(encryption.settings_),
          setting_(setting),
          plain_(plain),
          encrypted_(encryption.around(timers), encryption.context_, plain) {}

    [[nodiscard]] std::unique_ptr<Stream> connect(const HostPort& to,
                                                  ConnectHandler& handler) override {
      return connect_as(to, to.host, handler);
    }

    [[nodiscard]] std::unique_ptr<Stream> connect_as(const HostPort& to, const std::string& name,
                                                     ConnectHandler& handler) override;

   private:
    const server::Settings& settings_;
    bool server::SettingValues::*setting_;
    Transport& plain_;
    tls::TlsTransport encrypted_;
  };

 private:
  const server::Settings& settings_;
  Log log_;
  tls::Reports reports_;
  tls::TlsContext context_;
  size_t handshakes_max_ = tls::kGreetingsMax;
};

}  // namespace quoris::program
