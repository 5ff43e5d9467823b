// Connection: one client of HTTP, and the session of the node that answers it.
//
// Requests are served one after the other. The session is opened by the first request that needs
// it, logs in by that request's Authorization header, and serves further ones with the same; so a
// body is taken only from who may send it. After commands of the client's own (POST /commands) it
// is dropped, since they may have changed it.
//
// Limits: below. What isn't parsed yet waits in held_, of at most a read beyond kHeldMax.
// Invariant: the node's sessions are told of an end behind the node's turn, or before it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/stream.h"
#include "http/exchange.h"
#include "http/reply_reader.h"
#include "http/request_parser.h"
#include "http/routes.h"
#include "http/session_line.h"

namespace quoris::http {

class Port;

class Connection final : public StreamHandler {
 public:
  static constexpr size_t kHeldMax = 64UL * 1024;
  // JSON is parsed in one go, which holds up everybody: 16 MiB take about 0.1 s.
  static constexpr uint64_t kJsonMax = 16UL * 1024 * 1024;
  // The next request isn't begun while so many bytes of answers wait for a slow reader.
  static constexpr size_t kUnreadMax = 1024UL * 1024;

  static constexpr uint64_t kIdleMs = 75'000;    // between two requests
  static constexpr uint64_t kHeadMs = 10'000;    // from its first byte to the end of its head
  static constexpr uint64_t kBodyMs = 30'000;    // for the next kBodyStepBytes of its body
  static constexpr uint64_t kAnswerMs = 60'000;  // for the node; bounds BLPOP and its like
  static constexpr uint64_t kUnreadMs = 60'000;  // without a byte that the client takes
  // With kBodyMs this is the lowest upload rate, about 550 bytes per second.
  static constexpr uint64_t kBodyStepBytes = 16UL * 1024;
  // Closing a socket with unread input resets it, and the client may lose the response. So the rest
  // of a refused request is discarded first: while it keeps coming, and for kLingerMs at most.
  static constexpr uint64_t kLingerQuietMs = 2'000;
  static constexpr uint64_t kLingerMs = 60'000;

  Connection(Port& port, uint64_t id, std::unique_ptr<Stream> stream);
  ~Connection() override;

  // --- StreamHandler --------------------------------------------------------------------------
  [[nodiscard]] std::span<char> read_buffer() override;
  void on_read(size_t count) override;
  [[nodiscard]] bool on_end() override;
  void on_drained() override;
  void on_closed() override;

  // --- called by Port ---------------------------------------------------------------------------
  void pump();
  void hear();
  // Once a second. False: it is of no use any more.
  [[nodiscard]] bool look(uint64_t now_ms);

  void read_now() { stream_->read_now(); }

  // The last response has been sent, and only the socket remains to be closed.
  [[nodiscard]] bool is_finished() const {
    return step_ == Step::closing && stream_->pending() == 0;
  }

  [[nodiscard]] bool has_session() const { return line_ != nullptr; }

  // Between two requests, with nothing left to send.
  [[nodiscard]] bool is_idle() const {
    return step_ == Step::request && parser_.is_idle() && stream_->pending() == 0;
  }

 private:
  enum class Step : uint8_t {
    request,    // head or body are read
    login,      // the session is asked whether it may begin
    answer,     // the session is asked something
    sending,    // a long body is converted and written, a slice per turn
    lingering,  // the last response is written; the rest of its request is discarded
    events,     // until the next event is due
    closing,
  };

  void advance();
  void take(std::string_view& bytes);
  void begin_request();
  void begin_body();
  void run_request();
  void open_session(std::string_view authorization);
  void drop_session();
  void ask(Ask&& ask);
  void follow(Outcome&& outcome);
  void take_replies();
  void conclude();
  void refuse(Response&& response);
  void finish(Response&& response);
  void send_slice();
  void end_response();
  void fail(Response&& response, bool lingers = true);
  void discard(std::string_view& bytes);
  void close();
  void set_body_bytes(uint64_t bytes);
  // Returns false if the node has no memory for the request, which has then been answered.
  bool take_memory(uint64_t more_bytes);
  void on_session_dropped();
  [[nodiscard]] bool has_unread_responses() const;

  [[nodiscard]] bool is_waiting() const { return step_ == Step::login || step_ == Step::answer; }

  [[nodiscard]] bool look_at_reader(uint64_t now_ms);

  Port& port_;
  uint64_t id_;
  std::unique_ptr<Stream> stream_;
  RequestParser parser_;
  std::string held_;  // read, and not parsed yet
  std::unique_ptr<SessionLine> line_;
  std::string login_;  // the Authorization header that the session has logged in by
  Found found_;
  std::optional<Response> refusal_;  // of a request that ends with its next byte
  Ask ask_;
  ReplyReader reader_;
  Replies replies_;
  std::unique_ptr<JsonBody> unsent_body_;
  Framing framing_;           // of the current response
  uint64_t since_ms_;         // of what look() bounds
  uint64_t unread_since_ms_;  // the client has taken nothing since
  size_t unsent_ = 0;         // at the last look
  uint64_t body_bytes_ = 0;   // as Port has counted them
  uint64_t body_mark_ = 0;    // the size of the body at since_ms_
  uint64_t discard_left_ = 0;
  uint64_t linger_end_ms_ = 0;
  Step step_ = Step::request;
  bool is_body_begun_ = false;
  bool is_reading_stopped_ = false;
  bool is_input_over_ = false;
  bool is_session_spent_ = false;  // it ran the client's own commands, and ends with the response
  bool sends_events_ = false;
};

}  // namespace quoris::http
