// Settings of TLS. Names and values are redis.conf's.
#include <limits>

#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr int64_t kCacheMax = std::numeric_limits<int32_t>::max();
constexpr std::string_view kClientCertificates[] = {"no", "yes", "optional"};
constexpr std::string_view kCertificateFields[] = {"CN", "URI", "off"};

constexpr SettingRow kEncryptionRows[] = {
    {.name = "tls-port",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Integer{.field = &V::tls_port, .low = 0, .high = 65535},
     .help = "TLS port for clients, on the addresses of `bind`. 0: none. Add `port 0` to allow "
             "only encrypted connections. In a new data directory, `tls-cluster`, `tls-http`, "
             "`tls-sentinel` and `tls-replication` then default to `yes`."},
    {.name = "tls-cert-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_cert_file, .rule = Text::Rule::path},
     .help = "The server's certificate (PEM), followed by any intermediate certificates."},
    {.name = "tls-key-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_key_file, .rule = Text::Rule::path},
     .help = "The private key of `tls-cert-file` (PEM)."},
    {.name = "tls-key-file-pass",
     .group = SettingGroup::encryption,
     .flags = on_edge | sensitive,
     .kind = Text{.field = &V::tls_key_file_pass, .rule = Text::Rule::any},
     .help = "The password of `tls-key-file`, if it has one."},
    {.name = "tls-client-cert-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_client_cert_file, .rule = Text::Rule::path},
     .help = "The certificate for outgoing connections. Empty: `tls-cert-file`."},
    {.name = "tls-client-key-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_client_key_file, .rule = Text::Rule::path},
     .help = "The private key of `tls-client-cert-file`."},
    {.name = "tls-client-key-file-pass",
     .group = SettingGroup::encryption,
     .flags = on_edge | sensitive,
     .kind = Text{.field = &V::tls_client_key_file_pass, .rule = Text::Rule::any},
     .help = "The password of `tls-client-key-file`, if it has one."},
    {.name = "tls-dh-params-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_dh_params_file, .rule = Text::Rule::path},
     .help = "Parameters for the DH ciphers of TLS 1.2 (PEM). Empty: OpenSSL's defaults."},
    {.name = "tls-ca-cert-file",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_ca_cert_file, .rule = Text::Rule::path},
     .help = "CA certificates (PEM) for verifying clients and other nodes."},
    {.name = "tls-ca-cert-dir",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_ca_cert_dir, .rule = Text::Rule::path},
     .help = "Directory of CA certificates, prepared with `openssl rehash`."},
    {.name = "tls-auth-clients",
     .group = SettingGroup::encryption,
     .flags = on_edge | all_nodes,
     .kind = Choice{
         .names = kClientCertificates,
         .get = [](const V& values) { return static_cast<uint8_t>(values.tls_auth_clients); },
         .set =
             [](V& values, uint8_t value) {
               values.tls_auth_clients = static_cast<ClientCertificate>(value);
             }},
     .help = "Whether clients must present a certificate from a trusted CA. `optional`: a "
             "certificate is verified only if the client presents one."},
    {.name = "tls-auth-clients-user",
     .group = SettingGroup::encryption,
     .flags = protects | all_nodes,
     .kind = Choice{
         .names = kCertificateFields,
         .get = [](const V& values) { return static_cast<uint8_t>(values.tls_auth_clients_user); },
         .set =
             [](V& values, uint8_t value) {
               values.tls_auth_clients_user = static_cast<CertificateField>(value);
             }},
     .help = "Logs a client in as the ACL user that its certificate names. `CN`: by the common "
             "name. `URI`: by a URI in `subjectAltName`. If there is no such user, the client "
             "gets `-NOAUTH`."},
    {.name = "tls-auto-reload-interval",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Integer{.field = &V::tls_auto_reload_interval_s, .low = 0, .high = INT32_MAX},
     .help = "Seconds between automatic reloads of certificates, keys and CAs. 0: never. Each "
             "reload empties the TLS session cache."},
    {.name = "tls-replication",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = YesNo{&V::tls_replication},
     .help = "Whether REPLICAOF and MIGRATE connect over TLS."},
    {.name = "tls-replication-verify-name",
     .group = SettingGroup::encryption,
     .flags = not_in_redis | on_edge | protects | all_nodes,
     .kind = YesNo{&V::tls_replication_verify_name},
     .help = "Whether REPLICAOF, FAILOVER and MIGRATE require a certificate for the host that they "
             "name. With `no`, as in Redis, any certificate of a trusted CA is enough to be sent "
             "`masterauth` or keys."},
    {.name = "tls-cluster",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = YesNo{&V::tls_cluster},
     .help = "Whether links between nodes use TLS. It must be the same on all nodes."},
    {.name = "tls-cluster-accept-plain",
     .group = SettingGroup::encryption,
     .flags = on_edge | protects,
     .kind = YesNo{&V::tls_cluster_accept_plain},
     .help = "Accepts unencrypted links from other nodes despite `tls-cluster`. Use it only while "
             "a rolling restart turns `tls-cluster` on or off."},
    {.name = "tls-sentinel",
     .group = SettingGroup::encryption,
     .flags = not_in_redis | immutable,
     .kind = YesNo{&V::tls_sentinel},
     .help = "Whether `sentinel-port` uses TLS. It then directs clients to `tls-port`."},
    {.name = "tls-http",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = YesNo{&V::tls_http},
     .help = "Whether `http-port` uses TLS."},
    {.name = "tls-protocols",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_protocols, .rule = Text::Rule::any},
     .help = "Allowed versions: `TLSv1.2`, `TLSv1.3` or both, separated by a space. Empty: both."},
    {.name = "tls-ciphers",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_ciphers, .rule = Text::Rule::any},
     .help = "Ciphers of TLS 1.2, as `openssl ciphers` names them. Empty: OpenSSL's defaults."},
    {.name = "tls-ciphersuites",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Text{.field = &V::tls_ciphersuites, .rule = Text::Rule::any},
     .help = "Cipher suites of TLS 1.3. Empty: OpenSSL's defaults."},
    {.name = "tls-prefer-server-ciphers",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = YesNo{&V::tls_prefer_server_ciphers},
     .help = "Whether the server's cipher order overrides the client's."},
    {.name = "tls-session-caching",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = YesNo{&V::tls_session_caching},
     .help = "Whether clients may resume TLS sessions, which shortens the handshake."},
    {.name = "tls-session-cache-size",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Integer{.field = &V::tls_session_cache_size, .low = 0, .high = kCacheMax},
     .help = "Maximum number of cached TLS sessions. 0: no limit."},
    {.name = "tls-session-cache-timeout",
     .group = SettingGroup::encryption,
     .flags = on_edge,
     .kind = Integer{.field = &V::tls_session_cache_timeout_s, .low = 0, .high = kCacheMax},
     .help = "Lifetime of a cached TLS session, in seconds."},
};

}  // namespace

std::span<const SettingRow> encryption_rows() { return kEncryptionRows; }

}  // namespace quoris::server
