// When the certificates in force expire: src/tls reads it, and the node's metrics report it.
#pragma once

#include <cstdint>
#include <string_view>

namespace quoris {

struct CertificateExpiry {
  std::string_view setting;  // a literal: the setting that names the file
  int64_t not_after_s = 0;   // Unix time; the earliest one if the file has several certificates
};

}  // namespace quoris
