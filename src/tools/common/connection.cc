#include "tools/common/connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text.h"
#include "resp/command_writer.h"

namespace quoris::tools {

namespace {

constexpr std::string_view kPortHint =
    "a TLS port needs --tls or rediss://, and the cluster bus port serves no clients";

}  // namespace

void ClientEnvironment::pause(uint64_t delay_us) const {
  bool is_over = false;
  static_cast<void>(timers.schedule(delay_us, [&] {
    is_over = true;
    wake();
  }));
  while (!is_over) sleep();
}

Connection::Connection(const ClientEnvironment& env, HostPort address, uint64_t silence_us,
                       const std::function<void()>& on_wait)
    : env_(env),
      address_(std::move(address)),
      silence_us_(silence_us),
      on_wait_(on_wait),
      stream_(env.transport.connect(address_, *this)) {}

void Connection::on_read(size_t count) {
  received_ += count;
  wake();
  if (listener_) return deliver({buffer_.data(), count});
  input_.erase(0, std::exchange(read_, 0));
  input_.append(buffer_.data(), count);
}

void Connection::deliver(std::string_view bytes) {
  parser_.feed(bytes);
  Result<std::optional<resp::Value>> value = parser_.next();
  for (; value && *value; value = parser_.next()) listener_(**value);
  if (!value) reject_protocol({});
}

void Connection::on_failed(const Error& error) {
  const std::string refusal = env_.take_refusal();
  is_rejected_ = error.code == Errc::corrupt || !refusal.empty();
  close(refusal.empty() ? error.message : refusal);
}

void Connection::on_closed() {
  std::string why = "the connection was closed before the end";
  if (received_ == 0) why += fmt::format(" of the first reply; {}", kPortHint);
  on_failed({Errc::io, why});
}

Error Connection::close(std::string_view why) {
  if (failure_.message.empty()) {
    failure_.message = fmt::format("{}: {}", format_host_port(address_), why);
  }
  stream_.reset();
  wake();
  return failure_;
}

Error Connection::reject_protocol(std::string_view received) {
  is_rejected_ = true;
  failure_.message.clear();
  return close(fmt::format(
      "the server does not use the Redis protocol; {}",
      received.starts_with("HTTP/") ? "this is an HTTP port, so name the client port" : kPortHint));
}

void Connection::wake() {
  if (is_waiting_) env_.wake();
}

// The output may end inside an argument, but never inside a line with a length.
void Connection::insert_asking() {
  std::string bytes;
  output_.copy_to(bytes);
  output_.clear();
  for (std::string_view rest = bytes; !rest.empty();) {
    size_t size = std::min<uint64_t>(bulk_left_, rest.size());
    bulk_left_ -= size;
    if (size == 0) {
      size = rest.find('\n') + 1;
      QUORIS_ASSERT(size > 3);
      if (rest.front() == '*') send({"ASKING"});
      if (rest.front() == '$') bulk_left_ = parse_uint64(rest.substr(1, size - 3)).value_or(0) + 2;
    }
    output_.append(rest.substr(0, size));
    rest.remove_prefix(size);
  }
}

void Connection::flush() {
  if (is_asking_) insert_asking();
  if (is_open() && !output_.empty()) stream_->write(std::exchange(output_, {}));
  output_.clear();
}

bool Connection::wait_until(const std::function<bool()>& is_done) {
  constexpr uint64_t kTickUs = 250'000;
  flush();
  uint64_t moved_us = env_.monotonic_us();
  while (!is_done()) {
    if (!is_open()) return false;
    const std::pair before(received_, stream_->unsent());
    const TimerId timer = env_.timers.schedule(kTickUs, [this] { wake(); });
    is_waiting_ = true;
    env_.sleep();
    is_waiting_ = false;
    env_.timers.cancel(timer);
    if (!is_open() || before != std::pair(received_, stream_->unsent())) {
      moved_us = env_.monotonic_us();
    } else if (env_.monotonic_us() > moved_us + silence_us_) {
      // A plain port of Redis takes a TLS handshake for an unfinished command.
      const bool may_be_plain = received_ == 0 && stream_->is_encrypted();
      close(fmt::format(
          "the server doesn't answer; {}it may be frozen, overloaded, or paused by CLIENT PAUSE",
          may_be_plain ? "this port may not speak TLS, or " : ""));
    }
    on_wait_();
  }
  return true;
}

void Connection::send(std::span<const std::string_view> words) {
  resp::CommandWriter(output_).command({words.front()}, words.subspan(1));
}

void Connection::drain() {
  // The server works on these while the rest of a batch is prepared.
  constexpr size_t kWriteBytes = size_t{8} << 10;
  constexpr size_t kUnsentMax = size_t{4} << 20;
  if (output_.size() < kWriteBytes) return;
  wait_until([this] { return is_open() && stream_->unsent() <= kUnsentMax; });
}

Result<std::string_view> Connection::read_some(uint64_t size_max) {
  if (!has_input() && !wait_until([this] { return has_input(); })) return failure_;
  const std::string_view bytes = std::string_view(input_).substr(read_, size_max);
  read_ += bytes.size();
  return bytes;
}

Result<std::string_view> Connection::read_line() {
  // Redis sends empty lines while it prepares an RDB file.
  constexpr std::string_view kFirstBytes = "+-:$*\n";
  for (;;) {
    const std::string_view rest = std::string_view(input_).substr(read_);
    if (!rest.empty() && kFirstBytes.find(rest.front()) == std::string_view::npos) {
      return reject_protocol(rest);
    }
    if (const size_t end = rest.find('\n'); end != std::string_view::npos) {
      read_ += end + 1;
      return rest.substr(0, end > 0 && rest[end - 1] == '\r' ? end - 1 : end);
    }
    if (rest.size() > resp::ReplyParser::kLineMax) return reject_protocol(rest);
    if (!wait_until([this, before = received_] { return received_ > before; })) return failure_;
  }
}

Result<std::string_view> Connection::read_first_line() {
  const Result<std::string_view> line = read_line();
  return line && is_asking_ ? read_line() : line;
}

// The parser gets no byte of the next reply, which the caller may want to read in parts.
Result<resp::Value> Connection::receive() {
  for (Result<std::string_view> line = read_first_line();; line = read_line()) {
    if (!line) return line.error();
    parser_.feed(*line);
    parser_.feed("\r\n");
    const auto length = line->starts_with('$') ? parse_uint64(line->substr(1)) : std::nullopt;
    for (uint64_t left = length ? *length + 2 : 0; left > 0;) {
      const Result<std::string_view> bytes = read_some(left);
      if (!bytes) return bytes.error();
      parser_.feed(*bytes);
      left -= bytes->size();
    }
    Result<std::optional<resp::Value>> reply = parser_.next();
    if (!reply) return reject_protocol({});
    if (*reply) return std::move(**reply);
  }
}

}  // namespace quoris::tools
