#include "http/connection.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "http/guard.h"
#include "http/json.h"
#include "http/media_type.h"
#include "http/page.h"
#include "http/port.h"

namespace quoris::http {

namespace {

// A connection that holds less is not worth asking for, or closing for its memory.
constexpr uint64_t kSmallConnectionBytes = 64UL * 1024;

// The text is copied, parsed, split into words, and encoded as commands.
uint64_t memory_to_parse(const ByteChain& json) {
  std::vector<std::string_view> pieces;
  json.pieces(pieces, SIZE_MAX);
  size_t values = 1;
  for (const std::string_view piece : pieces) {
    values += static_cast<size_t>(
        std::ranges::count_if(piece, [](char c) { return c == ',' || c == '['; }));
  }
  return 4 * json.size() +
         std::min(values, Json::kValuesMax) * (sizeof(Json) + 2 * sizeof(std::string));
}

// Browsers prompt for a password at each Basic challenge, so the console's script gets one that
// they ignore.
void adapt_challenge(const Request& request, bool is_console, Response& response) {
  if (request.header("x-requested-with") == "quoris-console") {
    response.headers = "WWW-Authenticate: Bearer realm=\"quoris\"\r\n";
  } else if (is_console && accepts_html(request)) {
    response.type = "text/html; charset=utf-8";
    response.body.clear();
    response.body.append(login_page());
  }
}

}  // namespace

Connection::Connection(Port& port, uint64_t id, std::unique_ptr<Stream> stream)
    : port_(port),
      id_(id),
      stream_(std::move(stream)),
      since_ms_(port.now_ms()),
      unread_since_ms_(since_ms_) {}

Connection::~Connection() {
  drop_session();
  set_body_bytes(0);
}

// --- input --------------------------------------------------------------------------------------

std::span<char> Connection::read_buffer() {
  if (step_ == Step::closing || held_.size() >= kHeldMax) {
    is_reading_stopped_ = true;
    return {};
  }
  return port_.scratch();
}

void Connection::on_read(size_t count) {
  std::string_view bytes(port_.scratch().data(), count);
  if (step_ == Step::request && parser_.is_idle()) since_ms_ = port_.now_ms();
  if (line_ != nullptr) line_->note_unseen(count);
  if (held_.empty()) take(bytes);
  held_ += bytes;
}

// Goes on with what was read meanwhile.
void Connection::advance() {
  std::string held = std::exchange(held_, {});
  std::string_view bytes = held;
  take(bytes);
  if (step_ == Step::closing) return;
  held_ = bytes;
  if (is_input_over_ && step_ == Step::request && !has_unread_responses()) return close();
  if (held_.size() < kHeldMax && std::exchange(is_reading_stopped_, false)) {
    stream_->resume_reading();
  }
}

// Only a session's output is within the node's memory budget.
bool Connection::has_unread_responses() const {
  return stream_->pending() >
         (line_ == nullptr || is_session_spent_ ? kSmallConnectionBytes : kUnreadMax);
}

void Connection::take(std::string_view& bytes) {
  while (step_ == Step::request && !has_unread_responses()) {
    const RequestParser::Event event = parser_.next(bytes);
    if (event == RequestParser::Event::failed) {
      const RequestParser::Failure& failure = parser_.failure();
      const bool is_too_long = failure.status == 413 || failure.status == 431;
      fail(error_response(failure.status, "ERR", failure.message), is_too_long);
      break;
    }
    if (event == RequestParser::Event::head) {
      begin_request();
      continue;
    }
    set_body_bytes(parser_.request().body.size());
    if (event == RequestParser::Event::starved || step_ != Step::request) break;
    run_request();
  }
  if (step_ == Step::lingering) discard(bytes);
}

bool Connection::on_end() {
  is_input_over_ = true;
  const bool has_more = is_waiting() || step_ == Step::sending || !held_.empty();
  if (!has_more || sends_events_) return false;
  if (is_waiting() && ask_.is_free) line_->end_input();
  return true;
}

void Connection::on_drained() {
  if (step_ == Step::request && is_session_spent_) drop_session();
  if (step_ == Step::request) advance();
  if (step_ == Step::sending) port_.note_news(id_);
}

void Connection::on_closed() { port_.remove(id_); }

void Connection::set_body_bytes(uint64_t bytes) {
  if (bytes >= body_mark_ + kBodyStepBytes) {
    body_mark_ = bytes;
    since_ms_ = port_.now_ms();
  }
  const uint64_t before = std::exchange(body_bytes_, bytes);
  if (before == bytes) return;
  if (!port_.count_body(before, bytes)) {
    return fail(
        error_response(503, "ERR", "too many request bodies are being received; try again later"));
  }
  take_memory(bytes > before ? bytes - before : 0);
}

bool Connection::take_memory(uint64_t more_bytes) {
  StreamHandler* const session = line_ == nullptr ? nullptr : line_->session();
  if (session == nullptr || port_.take_memory(*session, body_bytes_, more_bytes)) return true;
  fail(error_response(507, "OOM", "the request needs more memory than this node has available"));
  return false;
}

// The node may have closed the session to get this memory back.
void Connection::on_session_dropped() {
  if (body_bytes_ + line_->memory() >= kSmallConnectionBytes) port_.remove(id_);
}

// --- requests -----------------------------------------------------------------------------------

void Connection::begin_request() {
  if (is_session_spent_) drop_session();
  const Request& request = parser_.request();
  std::variant<Found, Response> found = find_route(request);
  if (auto* const response = std::get_if<Response>(&found)) return refuse(std::move(*response));
  found_ = std::move(std::get<Found>(found));
  const Port::Facts facts = port_.facts();
  const std::string_view authorization = request.header("authorization");
  const bool is_by_trust =
      facts.is_protected && stream_->is_local() && is_default_user(authorization);
  if (std::optional<Response> refusal =
          refusal_of(request, is_by_trust && !found_.route->is_open)) {
    return refuse(std::move(*refusal));
  }
  const uint64_t body_max =
      has_json_body(request) ? std::min(kJsonMax, facts.body_max) : facts.body_max;
  if (request.length > body_max) {
    return refuse(error_response(413, "ERR", "the request body is too large"));
  }
  parser_.limit_body(found_.route->is_open ? 0 : body_max);
  if (found_.route->is_open) return begin_body();
  if (line_ != nullptr && !line_->has_ended() && authorization == login_) return begin_body();
  open_session(authorization);
}

void Connection::begin_body() {
  step_ = Step::request;
  is_body_begun_ = true;
  body_mark_ = 0;
  since_ms_ = port_.now_ms();
  const Request& request = parser_.request();
  const std::string_view expected = request.header("expect");
  if (expected.empty() || request.is_old || !request.has_body()) return;
  if (!equals_ignoring_case(expected, "100-continue")) {
    return refuse(error_response(417, "ERR", "only Expect: 100-continue is supported"));
  }
  ByteChain go_on;
  go_on.append("HTTP/1.1 100 Continue\r\n\r\n");
  stream_->write(std::move(go_on));
}

void Connection::run_request() {
  if (refusal_) return finish(std::move(*refusal_));
  const Request& request = parser_.request();
  if (!request.body.empty() && has_json_body(request) &&
      !take_memory(memory_to_parse(request.body)))
    return;
  Call call{.request = parser_.request(), .query = found_.query, .rest = found_.rest};
  if (found_.route->begin == &tell_ready) {
    call.unready = port_.probe_readiness();
    call.keeps_clients = !call.unready.empty() && port_.keeps_clients();
  }
  if (found_.route->begin == &tell_ok_to_stop) call.stop_obstacle = port_.probe_stop();
  follow(found_.route->begin(call));
}

void Connection::follow(Outcome&& outcome) {
  if (auto* const response = std::get_if<Response>(&outcome.next)) {
    finish(std::move(*response));
  } else {
    ask(std::move(std::get<Ask>(outcome.next)));
  }
}

// --- the session --------------------------------------------------------------------------------

void Connection::open_session(std::string_view authorization) {
  drop_session();
  const std::optional<Credentials> credentials = credentials_of(
      authorization, [this](std::string_view text) { return port_.is_password_prefix(text); });
  if (!authorization.empty() && !credentials) {
    return refuse(
        error_response(401, "NOAUTH", "authenticate with Basic, or with Bearer name:password"));
  }
  line_ = std::make_unique<SessionLine>(
      *stream_, [this] { port_.note_news(id_); }, [this] { on_session_dropped(); });
  port_.count_session(1);
  login_ = authorization;
  if (!line_->open(port_.clients())) {
    std::string why;
    line_->take_replies().copy_to(why);
    drop_session();
    return refuse(
        why.starts_with("-DENIED")
            ? error_response(403, "DENIED",
                             "protected mode: without a password, only local clients are accepted")
            : error_response(503, "ERR", "the maximum number of clients is reached"));
  }
  Ask hello;
  if (credentials) {
    hello.commands.add(
        {"HELLO", "3", "AUTH", credentials->user, credentials->password, "SETNAME", "http"});
  } else {
    hello.commands.add({"HELLO", "3", "SETNAME", "http"});
  }
  reader_ = {};
  ask(std::move(hello));
  step_ = Step::login;
}

void Connection::drop_session() {
  is_session_spent_ = false;
  if (line_ == nullptr) return;
  line_.reset();
  port_.count_session(-1);
}

void Connection::ask(Ask&& ask) {
  ask_ = std::move(ask);
  replies_.clear();
  reader_.begin(ask_.first_as_bytes);
  step_ = Step::answer;
  since_ms_ = port_.now_ms();
  line_->send(ask_.commands.take(), !ask_.is_free);
  if (is_input_over_ && ask_.is_free) line_->end_input();
  port_.note_pump(id_);
}

void Connection::pump() {
  if (line_ != nullptr) line_->pump();
}

void Connection::hear() {
  if (step_ == Step::sending) return send_slice();
  if (line_ == nullptr) return;
  if (is_waiting()) {
    take_replies();
  } else {
    line_->take_replies().clear();
  }
  if (line_ == nullptr) return;
  if (line_->has_unsent()) port_.note_pump(id_);
  if (is_waiting() && reader_.has_backlog()) return port_.note_news(id_);
  if (is_session_spent_ && step_ == Step::request) return;  // only its output is left
  if (!line_->has_ended() || step_ == Step::closing || step_ == Step::sending) return;
  if (step_ == Step::request && parser_.is_idle()) return close();
  if (step_ == Step::answer) {
    return fail(error_response(504, "UNCERTAIN",
                               "the server closed this client's session before it answered: the "
                               "request may have been executed"));
  }
  fail(error_response(503, "ERR", "the server has closed this client's session"));
}

void Connection::take_replies() {
  ByteChain bytes = line_->take_replies();
  line_->set_held_bytes(line_->held_bytes() + bytes.size());
  reader_.feed(std::move(bytes));
  while (replies_.size() < ask_.commands.count()) {
    std::optional<Reply> reply = reader_.next();
    if (!reply) return;
    replies_.push_back(std::move(*reply));
  }
  line_->set_held_bytes(0);
  conclude();
  advance();
}

void Connection::conclude() {
  Replies replies = std::exchange(replies_, {});
  if (step_ == Step::login) {
    const resp::Value& answer = replies[0].value;
    if (answer.kind != resp::Value::Kind::error) return begin_body();
    step_ = Step::request;
    drop_session();
    return refuse(
        answer.text.starts_with("NOAUTH")
            ? error_response(401, "NOAUTH", "authenticate with Basic, or with Bearer name:password")
            : error_response(answer.text));
  }
  const Ask asked = std::exchange(ask_, {});
  is_session_spent_ = asked.is_free;
  follow(asked.then(replies));
}

// --- output -------------------------------------------------------------------------------------

// A request isn't served, whatever its body says: that isn't waited for.
void Connection::refuse(Response&& response) {
  if (response.status == 401)
    adapt_challenge(parser_.request(), found_.route->begin == &show_page, response);
  if (parser_.request().has_body()) return fail(std::move(response));
  refusal_ = std::move(response);
}

void Connection::finish(Response&& response) {
  const Request& request = parser_.request();
  const bool is_event = response.is_event;
  if (sends_events_ && !is_event) return close();  // the client comes again, and hears why
  const bool ends_by_close = is_event || (response.rest != nullptr && request.is_old);
  framing_ = {.keeps_alive = request.keeps_alive && !ends_by_close,
              .is_old = request.is_old,
              .has_body = request.method != "HEAD"};
  ByteChain out;
  if (!is_event || !std::exchange(sends_events_, true)) {
    write_response(out, response, framing_);
  } else {
    out = std::move(response.body);
  }
  stream_->write(std::move(out));
  parser_.request().body.clear();
  set_body_bytes(0);
  refusal_.reset();
  is_body_begun_ = false;
  if (response.rest == nullptr || !framing_.has_body) return end_response();
  unsent_body_ = std::move(response.rest);
  step_ = Step::sending;
  if (line_ != nullptr && line_->has_ended()) drop_session();
  port_.note_news(id_);
}

// The session stays meanwhile, so that the limits for clients and their output buffers hold.
void Connection::send_slice() {
  if (line_ != nullptr) {
    if (line_->has_ended() && !is_input_over_) return close();  // the node has killed this client
    line_->take_replies().clear();
    line_->set_held_bytes(unsent_body_->bytes_left());
  }
  if (stream_->pending() > kUnreadMax) return;  // until on_drained()
  ByteChain slice;
  slice.append(unsent_body_->next_slice());
  ByteChain out;
  write_body_part(out, std::move(slice), framing_, unsent_body_->is_done());
  stream_->write(std::move(out));
  unread_since_ms_ = port_.now_ms();
  if (!unsent_body_->is_done()) return port_.note_news(id_);
  unsent_body_.reset();
  if (line_ != nullptr) line_->set_held_bytes(0);
  end_response();
  advance();
}

void Connection::end_response() {
  if (is_session_spent_ && !has_unread_responses()) drop_session();
  since_ms_ = port_.now_ms();
  step_ = sends_events_ && framing_.has_body ? Step::events : Step::request;
  if (step_ == Step::request && !framing_.keeps_alive) close();
}

// The last answer: what else the client sends isn't looked at, and what it waits for is given up
// before the next turn, in which an element of a list could be taken for it.
void Connection::fail(Response&& response, bool lingers) {
  if (step_ == Step::closing || step_ == Step::lingering) return;
  if (!sends_events_) {
    ByteChain out;
    write_response(out, response,
                   {.keeps_alive = false, .has_body = parser_.request().method != "HEAD"});
    stream_->write(std::move(out));
  }
  drop_session();
  reader_ = {};
  replies_.clear();
  parser_.request().body.clear();
  set_body_bytes(0);
  if (!lingers || is_input_over_) return close();
  step_ = Step::lingering;
  discard_left_ = parser_.bytes_to_end().value_or(UINT64_MAX);
  linger_end_ms_ = port_.now_ms() + kLingerMs;
  const std::string held = std::exchange(held_, {});
  std::string_view bytes = held;
  discard(bytes);
  if (step_ == Step::lingering && std::exchange(is_reading_stopped_, false)) {
    stream_->resume_reading();
  }
}

void Connection::discard(std::string_view& bytes) {
  discard_left_ -= std::min<uint64_t>(discard_left_, std::exchange(bytes, {}).size());
  since_ms_ = port_.now_ms();
  if (discard_left_ == 0) close();
}

void Connection::close() {
  step_ = Step::closing;
  held_.clear();
  unsent_body_.reset();
  stream_->close_after_write();
}

// --- time ---------------------------------------------------------------------------------------

// False: the client hasn't taken a byte for too long.
bool Connection::look_at_reader(uint64_t now_ms) {
  const size_t unsent = stream_->unsent() + (step_ == Step::closing ? stream_->send_queue() : 0);
  if (unsent == 0 || std::exchange(unsent_, unsent) != unsent) unread_since_ms_ = now_ms;
  if (now_ms - unread_since_ms_ <= kUnreadMs) return true;
  stream_->reset_on_close();  // no budget counts the send queue of a closed socket
  return false;
}

bool Connection::look(uint64_t now_ms) {
  if (!look_at_reader(now_ms)) return false;
  const uint64_t waited_ms = now_ms - since_ms_;
  switch (step_) {
    case Step::request:
      if (parser_.is_idle()) return waited_ms <= kIdleMs || stream_->pending() > 0;
      if (waited_ms > (is_body_begun_ ? kBodyMs : kHeadMs)) {
        fail(error_response(408, "ERR", "the request arrives too slowly"), false);
      }
      return true;
    case Step::login:
    case Step::answer:
      if (waited_ms > kAnswerMs && !reader_.has_backlog()) {
        fail(error_response(504, "TIMEOUT", "the request timed out after a minute"));
      }
      return true;
    case Step::events:
      if (stream_->pending() == 0) run_request();
      return true;
    case Step::lingering:
      if (waited_ms > kLingerQuietMs || now_ms > linger_end_ms_) close();
      return true;
    case Step::sending:
    case Step::closing:
      return true;
  }
  return true;
}

}  // namespace quoris::http
