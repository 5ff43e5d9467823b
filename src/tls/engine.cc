#include "tls/engine.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/assert.h"

namespace quoris::tls {

namespace {

constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr size_t kPiecesPerRecord = 64;

// The front of `plain` for one record. Many small pieces become one, as each record costs a header,
// a tag and a call of the cipher. Valid until the next call.
std::string_view next_record(const ByteChain& plain, size_t limit) {
  // One thread serves all connections, and nobody keeps these past a call.
  static std::array<char, kRecordBytes> gathered;
  static std::vector<std::string_view> pieces;
  const size_t most = std::min(limit, kRecordBytes);
  plain.pieces(pieces, kPiecesPerRecord);
  if (pieces.size() == 1 || pieces.front().size() >= most) return pieces.front().substr(0, most);
  size_t size = 0;
  for (const std::string_view piece : pieces) {
    size += piece.copy(gathered.data() + size, most - size);
    if (size == most) break;
  }
  return {gathered.data(), size};
}

// Says why the peer's certificate was rejected, with the remedy where OpenSSL's text gives none.
std::string describe_verdict(long verdict, bool is_server) {
  std::string text = X509_verify_cert_error_string(verdict);
  if (verdict == X509_V_ERR_INVALID_PURPOSE) {
    text += is_server ? " (the peer's certificate needs clientAuth in its extendedKeyUsage)"
                      : " (the peer's certificate needs serverAuth in its extendedKeyUsage)";
  } else if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH) {
    text += " (use a name from the server's certificate; tools take --sni or --no-verify-name)";
  }
  return text;
}

// Whether an error of OpenSSL is an alert by which a peer refuses a certificate or its absence.
bool is_certificate_alert(int reason) {
  constexpr auto kAlerts = std::to_array<int>(
      {SSL_AD_CERTIFICATE_REQUIRED, SSL_AD_BAD_CERTIFICATE, SSL_AD_UNSUPPORTED_CERTIFICATE,
       SSL_AD_CERTIFICATE_REVOKED, SSL_AD_CERTIFICATE_EXPIRED, SSL_AD_CERTIFICATE_UNKNOWN,
       SSL_AD_UNKNOWN_CA, SSL_AD_DECRYPT_ERROR,
       SSL_AD_HANDSHAKE_FAILURE});  // TLS 1.2 has no alert of its own for a missing certificate
  return std::ranges::find(kAlerts, reason - SSL_AD_REASON_OFFSET) != kAlerts.end();
}

// Keeps zero bytes, so that "admin\0.example.org" does not become "admin".
void append_as_utf8(const ASN1_STRING* name, std::vector<std::string>& names) {
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, name);
  if (size > 0) names.emplace_back(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
}

void append_common_name(const X509* certificate, std::vector<std::string>& names) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (index < 0) return;
  append_as_utf8(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)), names);
}

void append_uris(const X509* certificate, std::vector<std::string>& names) {
  auto* const alternatives = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(alternatives, i);
    if (name->type == GEN_URI) append_as_utf8(name->d.uniformResourceIdentifier, names);
  }
  GENERAL_NAMES_free(alternatives);
}

}  // namespace

bool Engine::begin(SslPtr ssl) {
  QUORIS_ASSERT(!has_begun_);
  BIO* const bio = ssl ? BIO_new(wire()) : nullptr;
  if (bio == nullptr) return false;
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl.get(), bio, bio);  // takes it
  ssl_ = std::move(ssl);
  has_begun_ = true;
  return true;
}

const bio_method_st* Engine::wire() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "quoris wire");
    QUORIS_ASSERT(made != nullptr);
    BIO_meth_set_read(made, &Engine::read_wire);
    BIO_meth_set_write(made, &Engine::write_wire);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

int Engine::read_wire(bio_st* bio, char* into, int size) {
  auto& self = *static_cast<Engine*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  if (self.input_.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t count = self.input_.copy(into, static_cast<size_t>(size));
  self.input_.remove_prefix(count);
  return static_cast<int>(count);
}

int Engine::write_wire(bio_st* bio, const char* bytes, int size) {
  auto& self = *static_cast<Engine*>(BIO_get_data(bio));
  BIO_clear_retry_flags(bio);
  self.output_.append({bytes, static_cast<size_t>(size)});
  return size;
}

void Engine::keep_rest() {
  std::string rest(input_);
  held_.swap(rest);  // an assignment would keep the room of what was held before
  input_ = held_;
}

bool Engine::has_more() const {
  return !input_.empty() || (ssl_ != nullptr && SSL_pending(ssl_.get()) > 0);
}

Engine::Outcome Engine::greet() {
  if (!ssl_) return Outcome::done;
  ERR_clear_error();
  return judge(SSL_do_handshake(ssl_.get()));
}

Engine::Read Engine::read(std::span<char> into) {
  if (!ssl_) {
    const size_t count = input_.copy(into.data(), into.size());
    input_.remove_prefix(count);
    return {.outcome = Outcome::done, .count = count};
  }
  ERR_clear_error();
  const int size = static_cast<int>(std::min<size_t>(into.size(), 1U << 30U));
  const int result = SSL_read(ssl_.get(), into.data(), size);
  if (result > 0) return {.outcome = Outcome::done, .count = static_cast<size_t>(result)};
  return {.outcome = judge(result), .count = 0};
}

bool Engine::seal(ByteChain& plain, size_t limit) {
  if (!ssl_) {
    output_.splice(std::move(plain));
    return true;
  }
  ERR_clear_error();
  while (!plain.empty() && limit > 0) {
    const std::string_view record = next_record(plain, limit);
    const int result = SSL_write(ssl_.get(), record.data(), static_cast<int>(record.size()));
    if (result <= 0) {
      // The wire takes everything, so nothing is ever put off.
      static_cast<void>(judge(result));
      return false;
    }
    plain.consume(static_cast<size_t>(result));
    limit -= static_cast<size_t>(result);
  }
  return true;
}

void Engine::say_end() {
  if (!ssl_ || !SSL_is_init_finished(ssl_.get())) return;
  ERR_clear_error();
  SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

Engine::Outcome Engine::judge(int result) {
  if (result > 0) return Outcome::done;
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return Outcome::starved;
    case SSL_ERROR_ZERO_RETURN:
      return Outcome::ended;
    default:
      note_error();
      return Outcome::failed;
  }
}

std::vector<std::string> Engine::peer_names(CertificateField field) const {
  std::vector<std::string> names;
  const X509* const certificate = ssl_ ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
  if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return names;
  if (field == CertificateField::common_name) append_common_name(certificate, names);
  if (field == CertificateField::uri) append_uris(certificate, names);
  return names;
}

bool Engine::has_rejected_certificate() const {
  return ssl_ != nullptr && SSL_get_verify_result(ssl_.get()) != X509_V_OK &&
         SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE;
}

void Engine::note_error() {
  // OpenSSL peers send this alert for a certificate with the wrong purpose.
  const bool is_ours_unsupported =
      ERR_GET_REASON(ERR_peek_error()) == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE;
  const bool is_server = SSL_is_server(ssl_.get()) == 1;
  is_refused_ = !is_server && is_certificate_alert(ERR_GET_REASON(ERR_peek_error()));
  error_ = take_openssl_error();
  if (has_rejected_certificate()) {
    error_ += ": " + describe_verdict(SSL_get_verify_result(ssl_.get()), is_server);
  } else if (is_ours_unsupported) {
    error_ += is_server ? ": check that our certificate has serverAuth in its extendedKeyUsage"
                        : ": check that our certificate has clientAuth in its extendedKeyUsage";
  }
}

}  // namespace quoris::tls
