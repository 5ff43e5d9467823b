// Engine: one connection's TLS without the connection. Bytes of the wire go in and come out, and so
// does what they mean.
//
// It can also pass everything on as it is (begin_plain): then the rest of the room need not know.
// Limits: a record holds 16 KiB. Errors: failed, with error() as a text for people.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "base/stream.h"
#include "tls/context.h"

struct bio_st;
struct bio_method_st;

namespace quoris::tls {

class Engine {
 public:
  enum class Outcome : uint8_t {
    done,
    starved,  // the peer has to say more first
    ended,    // the peer says nothing more
    failed,
  };

  struct Read {
    Outcome outcome = Outcome::done;
    size_t count = 0;  // above 0 only if done
  };

  Engine() = default;
  Engine(const Engine&) = delete;  // OpenSSL knows its address
  Engine& operator=(const Engine&) = delete;

  // --- the beginning: one of the two, once. False: no memory.
  [[nodiscard]] bool begin(SslPtr ssl);

  void begin_plain() { has_begun_ = true; }

  [[nodiscard]] bool has_begun() const { return has_begun_; }

  [[nodiscard]] bool is_encrypted() const { return ssl_ != nullptr; }

  // --- what the peer sends
  // `bytes` stay where they are until keep_rest(). REQUIRES: !has_more().
  void feed(std::string_view bytes) { input_ = bytes; }

  [[nodiscard]] std::string_view input() const { return input_; }

  // Copies what was not used yet.
  void keep_rest();

  // read() has something to do.
  [[nodiscard]] bool has_more() const;

  // Goes on with the greeting. starved: as long as it is not through.
  [[nodiscard]] Outcome greet();

  // What the peer's bytes mean. REQUIRES: greet() was done; `into` is not empty.
  [[nodiscard]] Read read(std::span<char> into);

  // --- what is sent
  // Takes up to `limit` bytes from the front of `plain`. REQUIRES: greet() was done.
  [[nodiscard]] bool seal(ByteChain& plain, size_t limit);

  // Nothing more is said.
  void say_end();

  // What is to be sent as it is.
  [[nodiscard]] ByteChain& output() { return output_; }

  [[nodiscard]] const std::string& error() const { return error_; }

  // See Stream::peer_names().
  [[nodiscard]] std::vector<std::string> peer_names(CertificateField field) const;

  // The handshake failed because this side did not accept the peer's certificate.
  [[nodiscard]] bool has_rejected_certificate() const;

  // Whether a client failed because the server refused its certificate, or the lack of one.
  [[nodiscard]] bool is_refused() const { return is_refused_; }

 private:
  [[nodiscard]] Outcome judge(int result);
  void note_error();

  static int read_wire(bio_st* bio, char* into, int size);
  static int write_wire(bio_st* bio, const char* bytes, int size);
  [[nodiscard]] static const bio_method_st* wire();

  SslPtr ssl_;  // null: plain, or not begun
  std::string_view input_;
  std::string held_;  // what input_ shows, if it had to be kept
  ByteChain output_;
  std::string error_;
  bool has_begun_ = false;
  bool is_refused_ = false;
};

}  // namespace quoris::tls
