// TlsContext: certificates, authorities and rules, from which each connection takes a copy.
//
// load() reads all files and puts them in force together; what it can't use leaves what was there.
// Connections that are open keep what they began with. Without load() there is no TLS.
//
// OpenSSL reads the files itself, and only here. Blocks for as long: a few milliseconds.
// Errors: texts for people, which name the setting, the file and OpenSSL's reason.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/certificate_expiry.h"
#include "base/result.h"

struct ssl_st;
struct ssl_ctx_st;

namespace quoris::tls {

struct SslFree {
  void operator()(ssl_st* ssl) const noexcept;
  void operator()(ssl_ctx_st* context) const noexcept;
};

using SslPtr = std::unique_ptr<ssl_st, SslFree>;
using SslContextPtr = std::unique_ptr<ssl_ctx_st, SslFree>;

// What a server wants to see of a client.
enum class PeerCertificate : uint8_t { none, good_if_shown, required };

struct KeyPair {
  std::string cert_file;  // with those between it and the authority's; empty: none
  std::string key_file;
  std::string password;  // of the key
};

struct TlsOptions {
  KeyPair server;  // no certificate: connections can only be begun
  KeyPair client;  // no certificate: the server's
  std::string ca_cert_file;
  std::string ca_cert_dir;
  std::string dh_params_file;
  std::string protocols;  // "TLSv1.2 TLSv1.3"; empty: both
  std::string ciphers;
  std::string ciphersuites;
  bool prefers_server_ciphers = false;
  bool caches_sessions = true;
  int64_t session_cache_size = 20'480;  // 0: no limit
  int64_t session_timeout_s = 300;
  // Without authorities of its own a program asks those of the system.
  bool trusts_system = false;
  // Whoever answers will do.
  bool trusts_everybody = false;
  // A server's certificate must be valid for the host that is dialled, or for `server_name`.
  bool verifies_name = false;
  // Replaces the host in SNI and in that check. Empty: the host is used.
  std::string server_name{};
  // load() fails if a peer with the same CAs would refuse these certificates now.
  bool must_accept_itself = false;
};

class TlsContext {
 public:
  [[nodiscard]] Status load(const TlsOptions& options);

  // One of `options` was loaded.
  [[nodiscard]] bool can_serve() const { return server_ != nullptr; }

  // From now on nobody is served; connections that are open stay.
  void stop_serving() {
    server_.reset();
    expiries_.clear();
  }

  [[nodiscard]] bool can_connect() const { return client_ != nullptr; }

  // What people should know of what is in force, like a certificate that has expired; else empty.
  [[nodiscard]] std::string warning() const;

  // Whether servers would accept the purpose of the certificate that this side shows as a client.
  [[nodiscard]] bool allows_client_auth() const;

  // Fails if this side's CAs don't trust its own certificates. Dates are left to warning().
  [[nodiscard]] Status verify_own_certificates() const;

  // One entry for each certificate file in force.
  [[nodiscard]] const std::vector<CertificateExpiry>& expiries() const { return expiries_; }

  // For one connection. REQUIRES: can_serve(). Null: no memory.
  [[nodiscard]] SslPtr new_server(PeerCertificate wanted) const;
  // `host` is the name or IP address that is dialled. REQUIRES: can_connect().
  // `verifies_name` turns TlsOptions::verifies_name on for this connection.
  [[nodiscard]] SslPtr new_client(const std::string& host, bool verifies_name = false) const;

 private:
  SslContextPtr server_;
  SslContextPtr client_;
  std::vector<CertificateExpiry> expiries_;
  std::string server_name_;
  bool verifies_name_ = false;
};

// The oldest error that OpenSSL noted in this thread, and forgets them all: "certificate expired".
[[nodiscard]] std::string take_openssl_error();

}  // namespace quoris::tls
