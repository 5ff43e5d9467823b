#include "tls/tls_acceptor.h"

#include <catch2/catch.hpp>
#include <string>

#include "tests/tls/tls_world.h"

namespace quoris::tls {
namespace {

using testing::Certificates;
using testing::Talker;
using testing::World;

constexpr ServerTerms kPoliteTerms{.client_certificate = PeerCertificate::required,
                                   .answer_to_plain = "-ERR this port speaks TLS\r\n"};

// What becomes of a client that shows `name`'s certificate; empty: it shows none.
bool is_served(PeerCertificate wanted, const std::string& name) {
  World world({.client_certificate = wanted, .answer_to_plain = {}});
  world.certificates.make_authority("stranger");
  world.certificates.make("forged", "stranger");
  world.certificates.make("expired", "ca", -1);
  REQUIRE(world.client_context.load(world.certificates.options(name)));
  Talker& client = world.connect();
  client.say("hello");
  world.run();
  const bool served = !world.served.empty() && world.served.front().read == "hello";
  if (!served) {
    CHECK(world.served.empty());
    CHECK(client.stream == nullptr);
    CHECK(world.lines.has("certificate"));
  }
  return served;
}

TEST_CASE("TLS: clients show the certificates that the server wants", "[tls]") {
  CHECK(is_served(PeerCertificate::required, "client"));
  CHECK_FALSE(is_served(PeerCertificate::required, ""));
  CHECK_FALSE(is_served(PeerCertificate::required, "forged"));
  CHECK_FALSE(is_served(PeerCertificate::required, "expired"));
  CHECK(is_served(PeerCertificate::good_if_shown, ""));
  CHECK_FALSE(is_served(PeerCertificate::good_if_shown, "forged"));
  CHECK(is_served(PeerCertificate::none, ""));
  CHECK(is_served(PeerCertificate::none, "forged"));
}

TEST_CASE("TLS: a client refuses a server that it can't trust, and says why", "[tls]") {
  World world;
  world.certificates.make_authority("stranger");
  TlsOptions options = world.certificates.options("client");
  options.ca_cert_file = world.certificates.path("stranger.crt");
  REQUIRE(world.client_context.load(options));
  Talker& client = world.connect();
  world.run();
  CHECK(client.error ==
        "TLS with server:6380: certificate verify failed: self-signed certificate in certificate "
        "chain");
  CHECK(world.served.empty());
  CHECK(world.lines.has("unknown ca"));

  options.trusts_everybody = true;
  REQUIRE(world.client_context.load(options));
  CHECK(world.connect().error.empty());
  world.run();
  CHECK(world.served.size() == 1);
}

TEST_CASE("TLS: a client without TLS is told in its own words, and the log once", "[tls]") {
  World world(kPoliteTerms);
  for (int i = 0; i < 3; ++i) {
    Talker& client = world.connect(world.network.transport("plain"));
    world.run();
    client.say("PING\r\n");
    world.run();
    CHECK(client.read == "-ERR this port speaks TLS\r\n");
    CHECK(client.is_closed);
  }
  CHECK(world.served.empty());
  CHECK(world.lines.has("does not speak TLS"));
  CHECK(std::ranges::count(world.lines.all, '\n') == 1);
}

TEST_CASE("TLS: a port that takes both serves both", "[tls]") {
  World world({.takes_plain = true, .answer_to_plain = {}});
  Talker& plain = world.connect(world.network.transport("plain"));
  Talker& encrypted = world.connect();
  plain.say("as it is");
  encrypted.say("hidden");
  world.run();
  REQUIRE(world.served.size() == 2);
  CHECK(world.served.front().read + world.served.back().read == "as it ishidden");
  for (const Talker& server : world.served) server.say(std::string(100'000, 'z'));
  world.run();
  CHECK(plain.read.size() == 100'000);
  CHECK(encrypted.read.size() == 100'000);
}

TEST_CASE("TLS: a server without it is named in the client's error", "[tls]") {
  World world;
  world.network.listen(World::kAddress, world);
  Talker& client = world.connect();
  world.run();
  REQUIRE(world.served.size() == 1);
  world.served.front().say("-ERR what is this\r\n");
  world.run();
  CHECK(client.error == "TLS with server:6380: the server does not speak TLS on this port");
}

TEST_CASE("TLS: who says nothing has to go after a while, or when too many do so", "[tls]") {
  World world;
  Talker& silent = world.connect(world.network.transport("silent"));
  world.run();
  CHECK(world.acceptor->greetings() == 1);
  world.env.timers().advance(kGreetingUs - 1'000);
  CHECK(world.acceptor->greetings() == 1);
  world.env.timers().advance(1'000);
  CHECK(world.acceptor->greetings() == 0);
  world.run();
  CHECK(silent.is_closed);
  CHECK(world.lines.has("the handshake timed out"));

  for (size_t i = 0; i < kGreetingsMax + 10; ++i) {
    static_cast<void>(world.connect(world.network.transport("silent")));
  }
  world.run();
  CHECK(world.acceptor->greetings() == kGreetingsMax);
  world.connect().say("hello");
  world.run();
  REQUIRE(world.served.size() == 1);
  CHECK(world.served.front().read == "hello");
}

TEST_CASE("TLS: who is silent where no greeting is due isn't worth a word", "[tls]") {
  World world({.takes_plain = true, .answer_to_plain = {}});
  Talker& silent = world.connect(world.network.transport("silent"));
  world.run();
  world.env.timers().advance(kGreetingUs);
  world.run();
  CHECK(silent.is_closed);
  CHECK(world.lines.all.empty());
}

TEST_CASE("TLS: a client that called before the certificates were taken away is refused", "[tls]") {
  const bool takes_plain = GENERATE(false, true);
  World world({.takes_plain = takes_plain, .answer_to_plain = {}});
  Talker& client = world.connect(world.network.transport("late"));
  world.run();
  REQUIRE(world.server_context.load(world.certificates.options("")));
  client.say("\x16\x03\x01");
  world.run();
  CHECK(client.is_closed != takes_plain);  // whoever takes plain callers judges what it says
  CHECK(world.served.size() == (takes_plain ? 1U : 0U));
}

TEST_CASE("TLS: new files count for new connections, bad ones for none", "[tls]") {
  World world;
  Talker& first = world.connect();
  world.run();
  Certificates& certificates = world.certificates;
  const auto error_of = [&](const TlsOptions& options) {
    const Status status = world.server_context.load(options);
    return status ? std::string() : status.error().message;
  };
  TlsOptions options = certificates.options("server");
  options.server.cert_file = certificates.path("none.crt");
  CHECK(error_of(options) ==
        "tls-cert-file: cannot use " + options.server.cert_file + ": No such file or directory");
  options = certificates.options("server");
  options.server.key_file = certificates.path("client.key");
  CHECK(error_of(options) ==
        "tls-key-file: cannot use " + options.server.key_file + ": key values mismatch");
  options = certificates.options("server");
  options.protocols = "TLSv1.1";
  CHECK(error_of(options).starts_with("tls-protocols: TLSv1.1"));
  options = certificates.options("server");
  options.ciphers = "nonsense";
  CHECK(error_of(options) == "tls-ciphers: cannot use nonsense: no cipher match");

  certificates.make_authority("next");
  certificates.make("server", "next");
  first.say("still here");
  Talker& second = world.connect();
  world.run();
  CHECK(second.is_connected);  // the files that were there when they were read
  REQUIRE(world.server_context.load(certificates.options("server")));
  Talker& third = world.connect();
  first.say(" and here");
  world.run();
  CHECK(third.error.find("certificate verify failed") != std::string::npos);
  CHECK(world.served.front().read == "still here and here");
}

TEST_CASE("TLS: a certificate that has expired is in force, with a warning", "[tls]") {
  World world;
  CHECK(world.server_context.warning().empty());
  world.certificates.make("server", "ca", -1);
  REQUIRE(world.server_context.load(world.certificates.options("server")));
  CHECK(world.server_context.warning().find("has expired") != std::string::npos);
}

}  // namespace
}  // namespace quoris::tls
