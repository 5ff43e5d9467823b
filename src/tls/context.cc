#include "tls/context.h"

#include <fmt/format.h>
#include <openssl/dh.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <ctime>
#include <optional>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/planted.h"
#include "base/text.h"

namespace quoris::tls {

namespace {

// Sessions are taken up again in the room that they began in. Each PeerCertificate has its own: a
// session that began without a certificate would spare its client the one that another port wants.
constexpr std::array<unsigned char, 3> kSessionRooms = {'n', 'g', 'r'};

Error cannot_use(std::string_view setting, std::string_view file) {
  return {Errc::invalid_argument,
          fmt::format("{}: cannot use {}: {}", setting, file, take_openssl_error())};
}

// Without it OpenSSL would ask at the terminal.
int tell_password(char* into, int size, int /*is_for_writing*/, void* data) {
  const auto& password = *static_cast<const std::string*>(data);
  if (password.size() > static_cast<size_t>(size)) return 0;
  password.copy(into, password.size());
  return static_cast<int>(password.size());
}

struct KeyPairNames {
  std::string_view cert;
  std::string_view key;
};

constexpr KeyPairNames kServerNames{.cert = "tls-cert-file", .key = "tls-key-file"};
constexpr KeyPairNames kClientNames{.cert = "tls-client-cert-file", .key = "tls-client-key-file"};

Status use_keys(SSL_CTX* context, const KeyPair& keys, const KeyPairNames& names) {
  if (keys.key_file.empty()) {
    return Error{Errc::invalid_argument,
                 fmt::format("{} is set, but {} is not", names.cert, names.key)};
  }
  std::string password = keys.password;
  SSL_CTX_set_default_passwd_cb(context, &tell_password);
  SSL_CTX_set_default_passwd_cb_userdata(context, &password);
  Status status = ok();
  if (SSL_CTX_use_certificate_chain_file(context, keys.cert_file.c_str()) != 1) {
    status = cannot_use(names.cert, keys.cert_file);
  } else if (SSL_CTX_use_PrivateKey_file(context, keys.key_file.c_str(), SSL_FILETYPE_PEM) != 1) {
    status = cannot_use(names.key, keys.key_file);
  } else if (SSL_CTX_check_private_key(context) != 1) {
    // While loading, OpenSSL compares a key only with a certificate of the same type.
    ERR_clear_error();
    status =
        Error{Errc::invalid_argument,
              fmt::format("{}: cannot use {}: the key type does not match the certificate in {}",
                          names.key, keys.key_file, keys.cert_file)};
  }
  SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
  return status;
}

Status use_authorities(SSL_CTX* context, const TlsOptions& options) {
  if (!options.ca_cert_file.empty() &&
      SSL_CTX_load_verify_file(context, options.ca_cert_file.c_str()) != 1) {
    return cannot_use("tls-ca-cert-file", options.ca_cert_file);
  }
  if (!options.ca_cert_dir.empty() &&
      SSL_CTX_load_verify_dir(context, options.ca_cert_dir.c_str()) != 1) {
    return cannot_use("tls-ca-cert-dir", options.ca_cert_dir);
  }
  const bool has_none = options.ca_cert_file.empty() && options.ca_cert_dir.empty();
  if (has_none && options.trusts_system) SSL_CTX_set_default_verify_paths(context);
  return ok();
}

Status use_protocols(SSL_CTX* context, std::string_view protocols) {
  int lowest = TLS1_3_VERSION;
  int highest = TLS1_2_VERSION;
  for (size_t at = 0; at < protocols.size();) {
    const size_t end = std::min(protocols.find(' ', at), protocols.size());
    const std::string_view word = protocols.substr(at, end - at);
    at = end + 1;
    if (word.empty()) continue;
    const bool is_older = equals_ignoring_case(word, "TLSv1.2");
    if (!is_older && !equals_ignoring_case(word, "TLSv1.3")) {
      return Error{
          Errc::invalid_argument,
          fmt::format("tls-protocols: {} is not supported, only TLSv1.2 and TLSv1.3", word)};
    }
    lowest = std::min(lowest, is_older ? TLS1_2_VERSION : TLS1_3_VERSION);
    highest = std::max(highest, is_older ? TLS1_2_VERSION : TLS1_3_VERSION);
  }
  if (lowest > highest) std::swap(lowest, highest);  // none was named
  SSL_CTX_set_min_proto_version(context, lowest);
  SSL_CTX_set_max_proto_version(context, highest);
  return ok();
}

Status use_ciphers(SSL_CTX* context, const TlsOptions& options) {
  if (!options.ciphers.empty() && SSL_CTX_set_cipher_list(context, options.ciphers.c_str()) != 1) {
    return cannot_use("tls-ciphers", options.ciphers);
  }
  if (!options.ciphersuites.empty() &&
      SSL_CTX_set_ciphersuites(context, options.ciphersuites.c_str()) != 1) {
    return cannot_use("tls-ciphersuites", options.ciphersuites);
  }
  return ok();
}

Status use_dh_params(SSL_CTX* context, const std::string& file) {
  if (file.empty()) {
    SSL_CTX_set_dh_auto(context, 1);
    return ok();
  }
  const std::unique_ptr<BIO, decltype(&BIO_free)> bytes(BIO_new_file(file.c_str(), "r"), &BIO_free);
  EVP_PKEY* params = bytes ? PEM_read_bio_Parameters(bytes.get(), nullptr) : nullptr;
  if (params == nullptr) return cannot_use("tls-dh-params-file", file);
  if (SSL_CTX_set0_tmp_dh_pkey(context, params) == 1) return ok();
  EVP_PKEY_free(params);
  return cannot_use("tls-dh-params-file", file);
}

void keep_sessions(SSL_CTX* context, const TlsOptions& options) {
  if (!options.caches_sessions) {
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    return;
  }
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_SERVER);
  SSL_CTX_sess_set_cache_size(context, options.session_cache_size);
  SSL_CTX_set_timeout(context, options.session_timeout_s);
  SSL_CTX_set_num_tickets(context, 1);
}

// What both sides have in common.
Result<SslContextPtr> new_context(const SSL_METHOD* method, const TlsOptions& options) {
  SslContextPtr context(SSL_CTX_new(method));
  if (!context) return Error{Errc::limit_exceeded, "TLS: " + take_openssl_error()};
  SSL_CTX_set_options(context.get(), SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
  // An idle connection shall hold no buffers.
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  if (Status status = use_authorities(context.get(), options); !status) return status.error();
  if (Status status = use_protocols(context.get(), options.protocols); !status) {
    return status.error();
  }
  if (Status status = use_ciphers(context.get(), options); !status) return status.error();
  return context;
}

Result<SslContextPtr> new_server_context(const TlsOptions& options) {
  auto context = new_context(TLS_server_method(), options);
  if (!context) return context;
  SSL_CTX* const raw = context->get();
  if (options.prefers_server_ciphers) SSL_CTX_set_options(raw, SSL_OP_CIPHER_SERVER_PREFERENCE);
  if (Status status = use_keys(raw, options.server, kServerNames); !status) return status.error();
  if (Status status = use_dh_params(raw, options.dh_params_file); !status) return status.error();
  keep_sessions(raw, options);
  return context;
}

Result<SslContextPtr> new_client_context(const TlsOptions& options) {
  auto context = new_context(TLS_client_method(), options);
  if (!context) return context;
  SSL_CTX_set_verify(context->get(), options.trusts_everybody ? SSL_VERIFY_NONE : SSL_VERIFY_PEER,
                     nullptr);
  const bool has_own = !options.client.cert_file.empty();
  if (!has_own && options.server.cert_file.empty()) return context;
  const Status status = has_own ? use_keys(context->get(), options.client, kClientNames)
                                : use_keys(context->get(), options.server, kServerNames);
  if (!status) return status.error();
  return context;
}

// Returns the earliest expiry among the certificates of a PEM file, or nothing if it has none.
std::optional<int64_t> earliest_expiry_s(const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bytes(BIO_new_file(file.c_str(), "r"), &BIO_free);
  std::optional<int64_t> earliest;
  std::string no_password;
  while (bytes) {
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(
        PEM_read_bio_X509_AUX(bytes.get(), nullptr, &tell_password, &no_password), &X509_free);
    if (!certificate) break;
    std::tm not_after{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &not_after) != 1) continue;
    const int64_t seconds = timegm(&not_after);
    earliest = std::min(earliest.value_or(seconds), seconds);
  }
  ERR_clear_error();
  return earliest;
}

std::vector<CertificateExpiry> read_expiries(const TlsOptions& options) {
  std::vector<CertificateExpiry> expiries;
  const auto add = [&expiries](std::string_view setting, const std::string& file) {
    const std::optional<int64_t> expiry = file.empty() ? std::nullopt : earliest_expiry_s(file);
    if (expiry) expiries.push_back({.setting = setting, .not_after_s = *expiry});
  };
  add(kServerNames.cert, options.server.cert_file);
  add(kClientNames.cert, options.client.cert_file);
  add("tls-ca-cert-file", options.ca_cert_file);
  return expiries;
}

// With a purpose, this is the check of a handshake. Without one, it ignores the dates too.
Status verify_certificate_of(SSL_CTX* context, std::string_view setting,
                             std::optional<int> purpose = {}) {
  X509* const certificate = context != nullptr ? SSL_CTX_get0_certificate(context) : nullptr;
  if (certificate == nullptr) return ok();
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              &X509_STORE_CTX_free);
  if (!check || X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), certificate,
                                    intermediates) != 1) {
    return Error{Errc::limit_exceeded, "TLS: " + take_openssl_error()};
  }
  if (purpose) {
    X509_STORE_CTX_set_purpose(check.get(), *purpose);
  } else {
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  }
  const bool is_trusted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  if (is_trusted) return ok();
  const char* const reason = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
  if (purpose) {
    return Error{
        Errc::invalid_argument,
        fmt::format("other nodes would refuse the certificate in {} from a {} ({})", setting,
                    *purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client", reason)};
  }
  return Error{
      Errc::invalid_argument,
      fmt::format("the certificate in {} is not trusted ({}), so nodes with the same CAs will "
                  "refuse it. Add its issuer to tls-ca-cert-file",
                  setting, reason)};
}

// Sets the SNI and the name to verify. Returns false if the check could not be set up.
bool name_server(SSL* ssl, std::string name, bool verifies) {
  if (name.size() > 1 && name.ends_with('.')) name.pop_back();  // certificates have no root dot
  const std::string address = name.substr(0, name.find('%'));   // nor an IPv6 zone
  ASN1_OCTET_STRING* const parsed = a2i_IPADDRESS(address.c_str());
  const bool is_address = parsed != nullptr;
  ASN1_OCTET_STRING_free(parsed);
  // RFC 6066 allows no IP address in SNI.
  if (!is_address) SSL_set_tlsext_host_name(ssl, name.data());
  if (!verifies) return true;
  X509_VERIFY_PARAM* const checks = SSL_get0_param(ssl);
  if (is_address) return X509_VERIFY_PARAM_set1_ip_asc(checks, address.c_str()) == 1;
  X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  return !name.empty() && X509_VERIFY_PARAM_set1_host(checks, name.data(), name.size()) == 1;
}

}  // namespace

void SslFree::operator()(ssl_st* ssl) const noexcept { SSL_free(ssl); }

void SslFree::operator()(ssl_ctx_st* context) const noexcept { SSL_CTX_free(context); }

std::string take_openssl_error() {
  const unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (code == 0) return "unknown error";
  if (ERR_SYSTEM_ERROR(code)) return std::strerror(ERR_GET_REASON(code));
  const char* const reason = ERR_reason_error_string(code);
  return reason != nullptr ? reason : fmt::format("error {}", ERR_GET_REASON(code));
}

Status TlsContext::load(const TlsOptions& options) {
  ERR_clear_error();
  SslContextPtr server;
  if (!options.server.cert_file.empty()) {
    auto made = new_server_context(options);
    if (!made) return made.error();
    server = std::move(made).value();
  }
  auto client = new_client_context(options);
  if (!client) return client.error();
  if (options.must_accept_itself && !QUORIS_PLANTED("tls: a reload takes any certificate")) {
    const KeyPairNames& names = options.client.cert_file.empty() ? kServerNames : kClientNames;
    Status valid = verify_certificate_of(server.get(), kServerNames.cert, X509_PURPOSE_SSL_SERVER);
    if (valid) valid = verify_certificate_of(client->get(), names.cert, X509_PURPOSE_SSL_CLIENT);
    if (!valid) return valid;
  }
  server_ = std::move(server);
  client_ = std::move(client).value();
  expiries_ = read_expiries(options);
  server_name_ = options.server_name;
  verifies_name_ = options.verifies_name;
  return ok();
}

bool TlsContext::allows_client_auth() const {
  X509* const certificate = client_ ? SSL_CTX_get0_certificate(client_.get()) : nullptr;
  return certificate == nullptr || X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) == 1;
}

Status TlsContext::verify_own_certificates() const {
  const Status server = verify_certificate_of(server_.get(), kServerNames.cert);
  return server ? verify_certificate_of(client_.get(), kClientNames.cert) : server;
}

std::string TlsContext::warning() const {
  const X509* const certificate = server_ ? SSL_CTX_get0_certificate(server_.get()) : nullptr;
  if (certificate == nullptr) return {};
  if (X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0) {
    return "the certificate in tls-cert-file has expired: clients that verify it will refuse to "
           "connect. Renew it";
  }
  if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0) {
    return "the certificate in tls-cert-file is not valid yet: clients that verify it will refuse "
           "to connect. Check its start date and this machine's clock";
  }
  return {};
}

SslPtr TlsContext::new_server(PeerCertificate wanted) const {
  QUORIS_ASSERT(can_serve());
  SslPtr ssl(SSL_new(server_.get()));
  if (!ssl) return ssl;
  SSL_set_accept_state(ssl.get());
  int mode = SSL_VERIFY_NONE;
  if (wanted != PeerCertificate::none) mode = SSL_VERIFY_PEER;
  if (wanted == PeerCertificate::required) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_set_verify(ssl.get(), mode, nullptr);
  SSL_set_session_id_context(ssl.get(), &kSessionRooms.at(static_cast<size_t>(wanted)), 1);
  return ssl;
}

SslPtr TlsContext::new_client(const std::string& host, bool verifies_name) const {
  QUORIS_ASSERT(can_connect());
  SslPtr ssl(SSL_new(client_.get()));
  if (!ssl) return ssl;
  SSL_set_connect_state(ssl.get());
  if (!name_server(ssl.get(), server_name_.empty() ? host : server_name_,
                   verifies_name || verifies_name_)) {
    return nullptr;
  }
  return ssl;
}

}  // namespace quoris::tls
