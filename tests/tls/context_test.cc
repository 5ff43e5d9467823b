#include "tls/context.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/tls/certificates.h"

namespace quoris::tls {

TEST_CASE("tls context: a reload refuses a certificate that peers would refuse", "[tls]") {
  fails_with("tls: a reload takes any certificate");
  testing::Certificates certificates;
  certificates.make("good");
  certificates.make_authority("other");
  certificates.make("untrusted", "other");
  certificates.make("expired", "ca", -60);
  TlsContext context;
  TlsOptions options = certificates.options("good");
  options.must_accept_itself = true;
  REQUIRE(context.load(options));
  options.server = certificates.pair(GENERATE("untrusted", "expired"));
  CHECK_FALSE(context.load(options));
  CHECK(context.verify_own_certificates());
  CHECK(context.warning().empty());
}

}  // namespace quoris::tls
