// TlsStream: an encrypted Stream over another one, on either side.
//
// It begins with the greeting, in which the two sides agree on keys and look at certificates. Until
// that is through nobody is told of bytes, and what is written waits. After that it keeps every
// promise of base/stream.h to its handler; in addition:
// - What the peer ends with close_notify is an end as that of TCP, and the other way round. A peer
//   that ends without it (many do) is believed: requests and messages say where they end.
// - A peer that breaks the rules gets an alert, and the handler on_closed().
//
// Invariants: while the handler takes nothing, nothing more is read from below. An idle connection
// holds no buffers. No handler is called from within its own call: what is put off waits for a
// timer.
// Limits: below. All on the reactor thread, also with several loops: the buffer for reading is one
// for all.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/env.h"
#include "base/transport.h"
#include "tls/engine.h"
#include "tls/reports.h"

namespace quoris::tls {

// Time for a greeting. It takes two round trips and some milliseconds of work; a client that needs
// longer is more likely one that says nothing and holds a descriptor.
inline constexpr uint64_t kGreetingUs = 10'000'000;

// Bytes encrypted in a row for one peer that takes them as fast: about a millisecond's work. More
// is done behind the next turn.
inline constexpr size_t kSealPerTurnBytes = 1024UL * 1024;

// Pending handshakes of one port. Each costs a descriptor beside those that clients may have.
// Less: clients that all come at once over slow links are in each other's way.
inline constexpr size_t kGreetingsMax = 512;

// What a connection needs of the world. All of it outlives the stream.
struct Surroundings {
  Timers& timers;
  Reports& reports;
  size_t handshakes_max = kGreetingsMax;
};

// How a server behaves towards those who call.
struct ServerTerms {
  PeerCertificate client_certificate = PeerCertificate::required;
  // Callers without TLS are served as well.
  bool takes_plain = false;
  // Said to them otherwise, as it is.
  std::string_view answer_to_plain;
};

class TlsStream final : public Stream, public ConnectHandler {
 public:
  // Called once, with the greeting's end; the stream may be destroyed within. If it went well,
  // attach() has to be called within. An error without a text is nobody's fault.
  using OnGreeted = std::function<void(TlsStream&, const Status&)>;

  // A server's side of `inner`, whose handler this is to become. `terms` and `context` outlive the
  // greeting.
  TlsStream(const Surroundings& around, const TlsContext& context, const ServerTerms& terms,
            std::unique_ptr<Stream> inner, OnGreeted on_greeted);

  // A client's; connect() follows.
  TlsStream(const Surroundings& around, const TlsContext& context, OnGreeted on_greeted);

  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;
  ~TlsStream() override;

  // With a `verified_name`, the server's certificate must be valid for that name.
  void connect(Transport& transport, const HostPort& to, const std::string& verified_name = {});

  void attach(StreamHandler& handler) { handler_ = &handler; }

  // --- Stream -----------------------------------------------------------------------------------
  void write(ByteChain&& bytes) override;
  [[nodiscard]] size_t pending() const override;
  [[nodiscard]] size_t unsent() const override;

  [[nodiscard]] size_t send_queue() const override { return inner_->send_queue(); }

  [[nodiscard]] size_t counted_send_queue() const override { return inner_->counted_send_queue(); }

  void reset_on_close() const override { inner_->reset_on_close(); }

  void pause_reading() override;
  void resume_reading() override;
  void read_now() override;
  void close_after_write() override;
  void half_close() override;

  [[nodiscard]] std::string peer_address() const override { return inner_->peer_address(); }

  [[nodiscard]] std::string local_address() const override { return inner_->local_address(); }

  [[nodiscard]] bool has_hung_up() const override { return inner_->has_hung_up(); }

  [[nodiscard]] int descriptor() const override { return inner_->descriptor(); }

  [[nodiscard]] bool is_local() const override { return inner_->is_local(); }

  [[nodiscard]] bool is_unix() const override { return inner_->is_unix(); }

  [[nodiscard]] bool is_encrypted() const override { return engine_.is_encrypted(); }

  [[nodiscard]] std::vector<std::string> peer_names(CertificateField field) const override {
    return engine_.peer_names(field);
  }

  // --- ConnectHandler, for the stream below -----------------------------------------------------
  void on_connected() override;
  void on_failed(const Error& error) override;
  [[nodiscard]] std::span<char> read_buffer() override;
  void on_read(size_t count) override;
  [[nodiscard]] bool on_end() override;
  void on_drained() override;
  void on_closed() override;

 private:
  // closing: nothing is read any more, what waits is still sent. finished: the stream below has all
  // that is sent, and closes.
  enum class Phase : uint8_t { greeting, open, closing, finished };

  // Whether the stream was destroyed within a call.
  class Watch;

  // --- the greeting. False: the stream may be gone.
  [[nodiscard]] bool go_on_greeting();
  [[nodiscard]] bool begin_engine();
  [[nodiscard]] bool is_plain_peer() const;
  void greeted(const Status& status);
  void give_up(Errc code, std::string why);
  void note_silence();

  void deliver();
  void end_input();
  void flush();
  void send();
  void finish();
  void fail();

  // Calls go_on() behind the turn.
  void go_on_later();
  void go_on();

  [[nodiscard]] bool reads() const { return phase_ == Phase::open && !input_ended_; }

  Surroundings around_;
  const TlsContext& context_;
  const ServerTerms* terms_ = nullptr;  // null: a client
  std::unique_ptr<Stream> inner_;
  std::string host_;  // the name or address that a client expects
  bool verifies_name_ = false;
  OnGreeted on_greeted_;
  StreamHandler* handler_ = nullptr;
  Engine engine_;
  ByteChain waiting_;  // not encrypted yet
  TimerId timer_{0};   // the greeting's end, later go_on()
  bool* gone_ = nullptr;
  Phase phase_ = Phase::greeting;
  bool closes_ = false;   // close_after_write() was called during the greeting
  bool lingers_ = false;  // the close is a half_close()
  bool paused_ = false;
  bool wire_ended_ = false;   // the stream below has nothing more
  bool input_ended_ = false;  // the handler knows that there is nothing more
};

}  // namespace quoris::tls
