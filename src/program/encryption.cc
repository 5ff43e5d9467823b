#include "program/encryption.h"

#include <fmt/format.h>

namespace quoris::program {

namespace {

using server::ClientCertificate;
using server::SettingValues;

tls::TlsOptions options_of(const SettingValues& values) {
  return {.server = {.cert_file = values.tls_cert_file,
                     .key_file = values.tls_key_file,
                     .password = values.tls_key_file_pass},
          .client = {.cert_file = values.tls_client_cert_file,
                     .key_file = values.tls_client_key_file,
                     .password = values.tls_client_key_file_pass},
          .ca_cert_file = values.tls_ca_cert_file,
          .ca_cert_dir = values.tls_ca_cert_dir,
          .dh_params_file = values.tls_dh_params_file,
          .protocols = values.tls_protocols,
          .ciphers = values.tls_ciphers,
          .ciphersuites = values.tls_ciphersuites,
          .prefers_server_ciphers = values.tls_prefer_server_ciphers,
          .caches_sessions = values.tls_session_caching,
          .session_cache_size = values.tls_session_cache_size,
          .session_timeout_s = values.tls_session_cache_timeout_s};
}

bool has_tls_client_port(const SettingValues& values) {
  return values.tls_port != 0 || values.tls_slots_port != 0 || values.tls_sentinel;
}

// The setting that wants TLS; empty: none does.
std::string_view user_of(const SettingValues& values) {
  if (values.tls_port != 0) return "tls-port";
  if (values.tls_slots_port != 0) return "tls-slots-port";
  if (values.tls_sentinel) return "tls-sentinel";
  if (values.tls_cluster) return "tls-cluster";
  if (values.tls_http) return "tls-http";
  return values.tls_replication ? "tls-replication" : "";
}

Status check_whole(const SettingValues& values, bool calls_servers) {
  const bool serves = has_tls_client_port(values) || values.tls_cluster || values.tls_http;
  if (serves && values.tls_cert_file.empty()) {
    return Error{
        Errc::invalid_argument,
        fmt::format("{} needs a certificate: set tls-cert-file and tls-key-file", user_of(values))};
  }
  const bool looks_at_clients = (has_tls_client_port(values) || values.tls_http) &&
                                values.tls_auth_clients != ClientCertificate::no;
  const bool looks_at_nodes = values.tls_cluster || calls_servers;
  const bool has_authority = !values.tls_ca_cert_file.empty() || !values.tls_ca_cert_dir.empty();
  if ((looks_at_clients || looks_at_nodes) && !has_authority) {
    return Error{
        Errc::invalid_argument,
        fmt::format("{} needs trusted CA certificates: set tls-ca-cert-file or tls-ca-cert-dir{}",
                    user_of(values),
                    looks_at_nodes ? ""
                                   : ", or tls-auth-clients no for clients without "
                                     "certificates")};
  }
  return ok();
}

}  // namespace

Status Encryption::load(Occasion occasion) {
  const SettingValues& values = settings_.values();
  log_.set_level(values.loglevel);
  const bool is_used = !user_of(values).empty();
  if (!is_used && values.tls_cert_file.empty()) {
    context_.stop_serving();
    return ok();
  }
  tls::TlsOptions options = options_of(values);
  options.must_accept_itself = occasion == Occasion::reload && values.tls_cluster;
  // As a mere default, tls-replication must not ask a node that calls nobody for a CA.
  const bool calls_servers =
      values.tls_replication && (values.port != 0 || settings_.is_given("tls-replication"));
  Status status = check_whole(values, calls_servers);
  if (status) status = context_.load(options);
  if (!status && !is_used) {
    log_.write(LogLevel::warning,
               "the TLS settings are not usable: {}; continuing, because TLS is not enabled. "
               "Correct them before you enable it",
               status.error().message);
    return ok();
  }
  if (!status) return status;
  const std::string warning = context_.warning();
  if (!warning.empty()) log_.write(LogLevel::warning, "{}", warning);
  if (values.tls_cluster && values.tls_cluster_accept_plain) {
    log_.write(LogLevel::warning,
               "the cluster port accepts links without TLS or a certificate. Remove "
               "tls-cluster-accept-plain once all nodes have tls-cluster");
  }
  if ((values.tls_cluster || calls_servers) && !context_.allows_client_auth()) {
    log_.write(
        LogLevel::warning,
        "the certificate in {} lacks clientAuth in its extendedKeyUsage: servers that ask for a "
        "client certificate, such as other nodes, will refuse it. Reissue it with clientAuth",
        values.tls_client_cert_file.empty() ? "tls-cert-file" : "tls-client-cert-file");
  }
  return ok();
}

// Without tls-cluster, the CAs only verify others, whose certificates may have another issuer.
Status Encryption::check_cluster_trust() const {
  return settings_.values().tls_cluster ? context_.verify_own_certificates() : ok();
}

tls::ServerTerms Encryption::client_terms(std::string_view answer_to_plain) const {
  tls::PeerCertificate wanted = tls::PeerCertificate::none;
  switch (settings_.values().tls_auth_clients) {
    case ClientCertificate::no:
      break;
    case ClientCertificate::yes:
      wanted = tls::PeerCertificate::required;
      break;
    case ClientCertificate::optional:
      wanted = tls::PeerCertificate::good_if_shown;
      break;
  }
  return {.client_certificate = wanted, .answer_to_plain = answer_to_plain};
}

tls::ServerTerms Encryption::http_terms() const {
  tls::ServerTerms terms = client_terms(
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 37\r\n"
      "Connection: close\r\n\r\nThis port speaks TLS: use https://.\r\n");
  terms.takes_plain = !settings_.values().tls_http;
  return terms;
}

tls::ServerTerms Encryption::node_terms() const {
  return {
      .client_certificate = tls::PeerCertificate::required,
      .takes_plain = !settings_.values().tls_cluster || settings_.values().tls_cluster_accept_plain,
      .answer_to_plain = "-ERR this cluster port speaks TLS (tls-cluster yes)\r\n"};
}

std::unique_ptr<Stream> Encryption::Choice::connect_as(const HostPort& to, const std::string& name,
                                                       ConnectHandler& handler) {
  const SettingValues& values = settings_.values();
  if (!(values.*setting_)) return plain_.connect(to, handler);
  // Nodes prove the cluster secret to each other instead.
  const bool verifies_name =
      setting_ == &SettingValues::tls_replication && values.tls_replication_verify_name;
  return verifies_name ? encrypted_.connect_as(to, name, handler) : encrypted_.connect(to, handler);
}

}  // namespace quoris::program
