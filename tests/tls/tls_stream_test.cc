#include "tls/tls_stream.h"

#include <openssl/ssl.h>

#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "tests/tls/tls_world.h"

namespace quoris::tls {
namespace {

using testing::Talker;
using testing::World;

TEST_CASE("TLS: both sides read what the other writes, whatever the pieces", "[tls]") {
  const size_t fragment = GENERATE(1U, 2U, 5U, 1'000U, 1'000'000U);
  World world;
  world.network.set_fragment(fragment);
  Talker& client = world.connect();
  client.say("early ");  // waits for the greeting
  world.run();
  REQUIRE(client.is_connected);
  REQUIRE(world.served.size() == 1);
  Talker& server = world.served.front();
  client.say("and late");
  server.say(std::string(40'000, 'x'));
  world.run();
  CHECK(server.read == "early and late");
  CHECK(client.read == std::string(40'000, 'x'));
}

TEST_CASE("TLS: nothing that is said can be read on the way", "[tls]") {
  World world;
  std::string wire;
  world.network.set_tap(
      [&wire](const std::string&, const std::string&, std::string& bytes) { wire += bytes; });
  world.connect().say("a secret word");
  world.run();
  CHECK(world.served.front().read == "a secret word");
  CHECK(wire.find("secret") == std::string::npos);
}

TEST_CASE("TLS: many megabytes arrive whole, in steps, and the handler hears that they are gone",
          "[tls]") {
  World world;
  Talker& client = world.connect();
  world.run();
  std::string much;
  for (size_t i = 0; much.size() < 8'000'000; ++i) much += std::to_string(i) + ",";
  client.say(much);
  // What waits is encrypted when the other has taken what went before.
  CHECK(client.stream->pending() >= much.size());
  CHECK(world.served.front().read.empty());
  client.drained = 0;
  world.run();
  CHECK(world.served.front().read == much);
  CHECK(client.stream->pending() == 0);
  CHECK(client.drained > 0);
}

TEST_CASE("TLS: many small pieces go in few records", "[tls]") {
  World world;
  Talker& client = world.connect();
  world.run();
  size_t wire = 0;
  world.network.set_tap([&wire](const std::string&, const std::string&, std::string& bytes) {
    wire += bytes.size();
  });
  ByteChain bytes;
  for (int i = 0; i < 50; ++i) {
    const ByteChain::Gap gap = bytes.gap();
    bytes.append("some words");
    bytes.fill(gap, "gap");
  }
  client.stream->write(std::move(bytes));
  world.run();
  CHECK(world.served.front().read.size() == 50 * 13);
  CHECK(wire < 50 * 13 + 2 * 30);
}

TEST_CASE("TLS: a handler that takes nothing for a while misses nothing", "[tls]") {
  World world;
  Talker& client = world.connect();
  world.run();
  Talker& server = world.served.front();
  server.is_full = true;
  client.say(std::string(100'000, 'a') + "end");
  world.run();
  CHECK(server.read.empty());
  server.is_full = false;
  server.stream->resume_reading();
  CHECK(server.read.empty());  // not from within its own call
  world.run();
  CHECK(server.read.size() == 100'003);

  server.stream->pause_reading();
  client.say("later");
  world.run();
  CHECK(server.read.size() == 100'003);
  server.stream->resume_reading();
  world.run();
  CHECK(server.read.ends_with("later"));
}

TEST_CASE("TLS: the end of one direction leaves the other", "[tls]") {
  World world;
  Talker& client = world.connect();
  world.run();
  Talker& server = world.served.front();
  server.stays_after_end = true;
  client.say("last words");
  client.stream->close_after_write();
  world.network.deliver();
  CHECK(server.read == "last words");
  CHECK(server.has_ended);
  CHECK_FALSE(server.is_closed);
  server.say("goodbye");
  server.stream->close_after_write();
  world.run();
  CHECK(server.is_closed);
  CHECK(client.is_closed);
  CHECK(world.lines.all.empty());
}

TEST_CASE("TLS: bytes that were changed on the way end the connection", "[tls]") {
  World world;
  Talker& client = world.connect();
  world.run();
  Talker& server = world.served.front();
  world.network.set_tap([](const std::string& from, const std::string&, std::string& bytes) {
    if (from == "client") bytes.back() = static_cast<char>(bytes.back() ^ 1);
  });
  client.say("DEL everything");
  world.run();
  CHECK(server.read.empty());
  CHECK(server.is_closed);
  CHECK(client.is_closed);
  CHECK(world.lines.has("TLS connection with client:"));
}

// Moves what one side has said to the other.
void pass_on(Engine& engine, SSL* other) {
  std::string wire;
  engine.output().copy_to(wire);
  engine.output().clear();
  BIO_write(SSL_get_rbio(other), wire.data(), static_cast<int>(wire.size()));
}

std::string said_by(SSL* side) {
  std::string wire(BIO_ctrl_pending(SSL_get_wbio(side)), '\0');
  BIO_read(SSL_get_wbio(side), wire.data(), static_cast<int>(wire.size()));
  return wire;
}

TEST_CASE("TLS: a client that wants to greet again is refused", "[tls]") {
  World world;
  TlsOptions options = world.certificates.options("client");
  options.protocols = "TLSv1.2";  // TLS 1.3 has no such thing
  REQUIRE(world.client_context.load(options));
  const SslPtr client = world.client_context.new_client("server");
  SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  SSL_clear_options(client.get(), SSL_OP_NO_RENEGOTIATION);
  Engine server;
  REQUIRE(server.begin(world.server_context.new_server(PeerCertificate::required)));
  std::string wire;
  const auto shake_hands = [&] {
    for (int step = 0; step < 4; ++step) {
      SSL_do_handshake(client.get());
      wire = said_by(client.get());
      server.feed(wire);
      if (server.greet() == Engine::Outcome::failed) return;
      pass_on(server, client.get());
    }
  };
  shake_hands();
  REQUIRE(SSL_is_init_finished(client.get()) == 1);
  REQUIRE(server.greet() == Engine::Outcome::done);
  REQUIRE(SSL_renegotiate(client.get()) == 1);
  SSL_do_handshake(client.get());
  wire = said_by(client.get());
  server.feed(wire);
  std::array<char, 100> room{};
  CHECK(server.read(room).outcome != Engine::Outcome::done);
  pass_on(server, client.get());
  CHECK(SSL_do_handshake(client.get()) <= 0);
  CHECK(take_openssl_error() == "no renegotiation");
}

struct SessionFree {
  void operator()(SSL_SESSION* session) const noexcept { SSL_SESSION_free(session); }
};

// All ports share a context, and some want certificates while others don't.
TEST_CASE("TLS: a session that began without a certificate isn't good where one is wanted",
          "[tls]") {
  const std::string version = GENERATE("TLSv1.2", "TLSv1.3");
  World world;
  TlsOptions options = world.certificates.options("");
  options.protocols = version;
  REQUIRE(world.client_context.load(options));
  std::unique_ptr<SSL_SESSION, SessionFree> session;
  bool is_resumed = false;
  const auto greet = [&](PeerCertificate wanted) {
    const SslPtr client = world.client_context.new_client("server");
    SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (session) SSL_set_session(client.get(), session.get());
    Engine server;
    REQUIRE(server.begin(world.server_context.new_server(wanted)));
    Engine::Outcome outcome = Engine::Outcome::starved;
    std::string wire;
    for (int step = 0; step < 4 && outcome == Engine::Outcome::starved; ++step) {
      SSL_do_handshake(client.get());
      wire = said_by(client.get());
      server.feed(wire);
      outcome = server.greet();
      pass_on(server, client.get());
    }
    SSL_do_handshake(client.get());
    char nothing = 0;
    SSL_read(client.get(), &nothing, 1);  // takes the ticket
    is_resumed = SSL_session_reused(client.get()) == 1;
    session.reset(SSL_get1_session(client.get()));
    // A connection that ends without a goodbye takes its session along.
    SSL_set_shutdown(client.get(), SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    return outcome;
  };
  CHECK(greet(PeerCertificate::none) == Engine::Outcome::done);
  CHECK_FALSE(is_resumed);
  CHECK(greet(PeerCertificate::none) == Engine::Outcome::done);
  CHECK(is_resumed);
  CHECK(greet(PeerCertificate::required) == Engine::Outcome::failed);
}

}  // namespace
}  // namespace quoris::tls
