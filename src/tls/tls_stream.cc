#include "tls/tls_stream.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"

namespace quoris::tls {

namespace {

constexpr size_t kReadBytes = 64UL * 1024;

// Bytes encrypted at once; the stream below may take them before there are more.
constexpr size_t kSealBytes = 256UL * 1024;

// Records of a greeting and alerts begin like this.
constexpr char kAlert = 0x15;
constexpr char kHandshake = 0x16;

// Filled and used up between two calls of one stream.
std::array<char, kReadBytes>& read_room() {
  static std::array<char, kReadBytes> room;
  return room;
}

}  // namespace

// g++ 14 sees that the stream keeps the pointer if `gone_` is set, but it is destroyed by then.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wdangling-pointer"
#endif

class TlsStream::Watch {
 public:
  explicit Watch(TlsStream& stream)
      : stream_(stream), outer_(std::exchange(stream.gone_, &gone_)) {}

  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  ~Watch() {
    if (!gone_) {
      stream_.gone_ = outer_;
    } else if (outer_ != nullptr) {
      *outer_ = true;
    }
  }

  [[nodiscard]] bool is_gone() const { return gone_; }

 private:
  TlsStream& stream_;
  bool* outer_;
  bool gone_ = false;
};

#pragma GCC diagnostic pop

TlsStream::TlsStream(const Surroundings& around, const TlsContext& context,
                     const ServerTerms& terms, std::unique_ptr<Stream> inner, OnGreeted on_greeted)
    : around_(around),
      context_(context),
      terms_(&terms),
      inner_(std::move(inner)),
      on_greeted_(std::move(on_greeted)) {
  timer_ = around_.timers.schedule(kGreetingUs, [this] { note_silence(); });
}

TlsStream::TlsStream(const Surroundings& around, const TlsContext& context, OnGreeted on_greeted)
    : around_(around), context_(context), on_greeted_(std::move(on_greeted)) {}

TlsStream::~TlsStream() {
  if (gone_ != nullptr) *gone_ = true;
  around_.timers.cancel(timer_);
  // Others tell a connection that was closed from one that was cut.
  if (phase_ != Phase::open || !waiting_.empty() || inner_->pending() > 0) return;
  engine_.say_end();
  send();
}

void TlsStream::connect(Transport& transport, const HostPort& to,
                        const std::string& verified_name) {
  QUORIS_ASSERT(inner_ == nullptr);
  verifies_name_ = !verified_name.empty();
  host_ = verifies_name_ ? verified_name : to.host;
  inner_ = transport.connect(to, *this);
}

// The greeting.

void TlsStream::on_connected() {
  timer_ = around_.timers.schedule(kGreetingUs, [this] { note_silence(); });
  if (!engine_.begin(context_.new_client(host_, verifies_name_))) {
    return give_up(Errc::limit_exceeded, "out of memory");
  }
  static_cast<void>(go_on_greeting());
}

void TlsStream::on_failed(const Error& error) { greeted(error); }

void TlsStream::note_silence() {
  timer_ = TimerId{0};
  // Where no greeting is due, silence is nobody's fault: browsers connect ahead of their requests.
  const bool owes_nothing = terms_ != nullptr && terms_->takes_plain && !engine_.has_begun();
  give_up(Errc::io, owes_nothing ? "" : "the handshake timed out");
}

bool TlsStream::is_plain_peer() const {
  const char first = engine_.input().front();
  return first != kHandshake && first != kAlert;
}

// Of a server, which waits for the first byte: a client that says nothing costs little.
bool TlsStream::begin_engine() {
  if (!is_plain_peer() && context_.can_serve()) {
    if (engine_.begin(context_.new_server(terms_->client_certificate))) return true;
    give_up(Errc::limit_exceeded, "out of memory");
    return false;
  }
  if (terms_->takes_plain) {
    engine_.begin_plain();
    return true;
  }
  if (!is_plain_peer()) {  // the settings have changed since it called
    give_up(Errc::unsupported, "this port no longer has a certificate");
    return false;
  }
  ByteChain answer;
  answer.append(terms_->answer_to_plain);
  inner_->write(std::move(answer));
  give_up(Errc::unsupported, "the client does not speak TLS, which this port requires");
  return false;
}

bool TlsStream::go_on_greeting() {
  if (!engine_.has_begun() && !begin_engine()) return false;
  const Engine::Outcome outcome = engine_.greet();
  send();
  if (outcome == Engine::Outcome::starved) return false;
  if (outcome == Engine::Outcome::ended) {
    give_up(Errc::io, "the peer aborted the handshake");
    return false;
  }
  if (outcome == Engine::Outcome::failed) {
    if (engine_.is_refused()) around_.reports.note_refusal(engine_.error());
    // So OpenSSL puts it that an answer is no record of TLS.
    const bool is_plain = terms_ == nullptr && engine_.error() == "wrong version number";
    const Errc code = engine_.has_rejected_certificate() ? Errc::corrupt : Errc::io;
    give_up(code, is_plain ? "the server does not speak TLS on this port" : engine_.error());
    return false;
  }
  const Watch watch(*this);
  greeted(ok());
  return !watch.is_gone();
}

void TlsStream::greeted(const Status& status) {
  around_.timers.cancel(std::exchange(timer_, TimerId{0}));
  const OnGreeted tell = std::exchange(on_greeted_, nullptr);
  if (tell == nullptr) return;
  if (!status) {
    phase_ = Phase::finished;
    return tell(*this, status);
  }
  phase_ = Phase::open;
  if (paused_) inner_->pause_reading();
  flush();
  if (closes_) close_after_write();
  tell(*this, status);
}

void TlsStream::give_up(Errc code, std::string why) {
  // A client's caller hears of the reason alone; the log of a server names the peer itself.
  if (terms_ == nullptr) why = fmt::format("TLS with {}: {}", peer_address(), why);
  greeted(Error{code, std::move(why)});
}

// Reading.

std::span<char> TlsStream::read_buffer() {
  const bool is_greeting = phase_ == Phase::greeting;
  if (!is_greeting && (!reads() || paused_ || engine_.has_more())) return {};
  return read_room();
}

void TlsStream::on_read(size_t count) {
  engine_.feed({read_room().data(), count});
  if (phase_ == Phase::greeting && !go_on_greeting()) return;
  deliver();
}

// Until the handler wants no more, or there is no more.
void TlsStream::deliver() {
  const Watch watch(*this);
  while (reads() && !paused_ && engine_.has_more()) {
    const std::span<char> room = handler_->read_buffer();
    if (room.empty()) break;
    const Engine::Read read = engine_.read(room);
    if (read.count > 0) {
      handler_->on_read(read.count);
      if (watch.is_gone()) return;
      continue;
    }
    if (read.outcome == Engine::Outcome::ended) return end_input();
    if (read.outcome == Engine::Outcome::failed) return fail();
    break;
  }
  engine_.keep_rest();
  send();  // answers to what is not for the handler
  if (wire_ended_ && !engine_.has_more()) end_input();
}

void TlsStream::end_input() {
  if (!reads()) return;
  input_ended_ = true;
  const Watch watch(*this);
  const bool has_more_to_say = handler_->on_end();
  if (!watch.is_gone() && !has_more_to_say) close_after_write();
}

bool TlsStream::on_end() {
  if (phase_ == Phase::greeting) return false;  // on_closed() follows
  wire_ended_ = true;
  if (!engine_.has_more()) end_input();  // the stream may be gone
  return true;
}

void TlsStream::pause_reading() {
  paused_ = true;
  if (phase_ == Phase::open) inner_->pause_reading();
}

void TlsStream::resume_reading() {
  paused_ = false;
  if (phase_ != Phase::open) return;
  if (engine_.has_more()) {
    go_on_later();
  } else {
    inner_->resume_reading();
  }
}

void TlsStream::read_now() {
  if (phase_ == Phase::greeting) return inner_->read_now();
  if (!reads() || paused_) return;
  const Watch watch(*this);
  if (engine_.has_more()) deliver();
  if (!watch.is_gone() && !engine_.has_more()) inner_->read_now();
}

// Writing.

void TlsStream::write(ByteChain&& bytes) {
  if (phase_ == Phase::finished) {
    bytes.clear();
    return;
  }
  waiting_.splice(std::move(bytes));
  if (phase_ != Phase::greeting) flush();
}

void TlsStream::send() {
  if (!engine_.output().empty()) inner_->write(std::move(engine_.output()));
}

// Encrypts what the stream below takes at once, and a little more. The rest waits as it is.
void TlsStream::flush() {
  size_t budget = kSealPerTurnBytes;
  while (!waiting_.empty() && budget > 0 && inner_->pending() == 0) {
    if (!engine_.seal(waiting_, kSealBytes)) return fail();
    send();
    budget -= kSealBytes;
  }
  if (!waiting_.empty()) {
    if (inner_->pending() == 0) go_on_later();  // else on_drained() does it
    return;
  }
  if (phase_ == Phase::closing) finish();
}

void TlsStream::on_drained() {
  if (phase_ == Phase::greeting) return;
  flush();
  const bool is_through = waiting_.empty() && inner_->pending() == 0;
  if (is_through && handler_ != nullptr) handler_->on_drained();  // the stream may be gone
}

size_t TlsStream::pending() const { return waiting_.memory() + inner_->pending(); }

size_t TlsStream::unsent() const { return waiting_.size() + inner_->unsent(); }

void TlsStream::go_on_later() {
  if (timer_ == TimerId{0}) timer_ = around_.timers.schedule(0, [this] { go_on(); });
}

void TlsStream::go_on() {
  timer_ = TimerId{0};
  const Watch watch(*this);
  if (!waiting_.empty()) on_drained();
  if (watch.is_gone() || !reads() || paused_) return;
  deliver();
  if (!watch.is_gone() && reads() && !paused_ && !engine_.has_more()) inner_->resume_reading();
}

// The end.

void TlsStream::close_after_write() {
  closes_ = true;
  if (phase_ != Phase::open) return;
  phase_ = Phase::closing;
  inner_->pause_reading();
  flush();
}

void TlsStream::half_close() {
  lingers_ = true;
  close_after_write();
}

void TlsStream::finish() {
  phase_ = Phase::finished;
  engine_.say_end();
  send();
  if (lingers_) return inner_->half_close();
  inner_->close_after_write();
}

// The peer or the network changed bytes, or it sent an alert.
void TlsStream::fail() {
  if (phase_ == Phase::finished) return;
  around_.reports.note(peer_address(), engine_.error());
  if (engine_.is_refused()) around_.reports.note_refusal(engine_.error());
  phase_ = Phase::finished;
  waiting_.clear();
  send();
  inner_->close_after_write();
}

void TlsStream::on_closed() {
  if (on_greeted_ != nullptr) {
    // A look whether somebody listens is not worth a word.
    const bool has_spoken = terms_ == nullptr || engine_.has_begun();
    return give_up(Errc::io, has_spoken ? "the connection was closed during the handshake" : "");
  }
  phase_ = Phase::finished;
  waiting_.clear();
  if (handler_ != nullptr) std::exchange(handler_, nullptr)->on_closed();
}

}  // namespace quoris::tls
