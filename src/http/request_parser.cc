#include "http/request_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <utility>

#include "base/text.h"

namespace quoris::http {

namespace {

namespace beast = boost::beast;

constexpr std::string_view kEmptyLine = "\r\n";

// True if a line holds a control character. A CR may only stand before the final LF, or at the end
// of an incomplete line. The bytes before `from` were checked already.
bool has_control_character(std::string_view line, size_t from) {
  if (line.ends_with(kEmptyLine)) {
    line.remove_suffix(2);
  } else if (line.ends_with('\r')) {
    line.remove_suffix(1);
  }
  line.remove_prefix(std::min(line.size(), from > 0 ? from - 1 : 0));
  return std::ranges::any_of(line, [](char c) {
    return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f;
  });
}

bool is_valid_target(std::string_view target) {
  return std::ranges::all_of(target, [](char c) { return c > ' ' && c < 0x7f; }) &&
         (target.starts_with('/') || target == "*" || target.find("://") != std::string_view::npos);
}

// True if the third word of a request line is its last, and has the form "HTTP/x.y".
bool is_version_well_formed(std::string_view line) {
  const std::string_view version = line.substr(line.find(' ', line.find(' ') + 1) + 1);
  return version.starts_with("HTTP/") && version.size() == std::string_view("HTTP/x.y\r\n").size();
}

// True if the headers leave no doubt about the host and about where the body ends.
bool has_unambiguous_headers(const Request& request) {
  const auto count_of = [&](std::string_view name) {
    return std::ranges::count(request.headers, name, &Header::name);
  };
  const auto hosts = count_of("host");
  if (hosts > 1 || (hosts == 0 && !request.is_old)) return false;
  const auto lengths = count_of("content-length");
  const auto encodings = count_of("transfer-encoding");
  if (lengths + encodings > 1) return false;
  if (encodings == 0) return request.header("content-length").find(',') == std::string_view::npos;
  return !request.is_old && equals_ignoring_case(request.header("transfer-encoding"), "chunked");
}

}  // namespace

// Beast's parser for one request. It writes into the RequestParser that owns it.
class RequestParser::Machine final : public beast::http::basic_parser<true> {
 public:
  explicit Machine(RequestParser& owner) : owner_(owner) {
    header_limit(2 * kHeadMax);  // the owner enforces both limits
    body_limit(boost::none);
  }

  // Consumes from the front what the library accepts.
  beast::error_code consume(std::string_view& bytes) {
    beast::error_code error;
    bytes.remove_prefix(put(boost::asio::const_buffer(bytes.data(), bytes.size()), error));
    return error;
  }

  [[nodiscard]] bool is_method_known() const { return is_method_known_; }

 private:
  using Text = beast::string_view;
  using Code = beast::error_code;

  void on_request_impl(beast::http::verb verb, Text method, Text target, int version,
                       Code& /*error*/) override {
    is_method_known_ = verb != beast::http::verb::unknown;
    owner_.request_.method = method;
    owner_.request_.target = target;
    owner_.request_.is_old = version == 10;
  }

  void on_field_impl(beast::http::field /*field*/, Text name, Text value,
                     Code& /*error*/) override {
    if (is_header_done()) return;  // a trailer
    owner_.request_.headers.push_back({.name = to_lower(name), .value = std::string(value)});
  }

  void on_chunk_header_impl(uint64_t size, Text /*extensions*/, Code& /*error*/) override {
    owner_.data_left_ = size;
  }

  size_t on_body_impl(Text body, Code& /*error*/) override {
    owner_.request_.body.append(body);
    return body.size();
  }

  size_t on_chunk_body_impl(uint64_t /*left*/, Text body, Code& error) override {
    return on_body_impl(body, error);
  }

  void on_response_impl(int /*status*/, Text /*reason*/, int /*version*/,
                        Code& /*error*/) override {}

  void on_header_impl(Code& /*error*/) override {}

  void on_body_init_impl(const boost::optional<uint64_t>& /*length*/, Code& /*error*/) override {}

  void on_finish_impl(Code& /*error*/) override {}

  RequestParser& owner_;
  bool is_method_known_ = true;
};

RequestParser::RequestParser() = default;

RequestParser::~RequestParser() = default;

RequestParser::Event RequestParser::fail(int status, std::string message) {
  failure_ = {.status = status, .message = std::move(message)};
  return Event::failed;
}

std::optional<uint64_t> RequestParser::bytes_to_end() const {
  if (is_idle()) return 0;
  if (!machine_->is_header_done() || request_.is_chunked) return std::nullopt;
  return std::max(data_left_, data_left_ + (is_line_feed_due_ ? 1U : 0U));  // saturates
}

RequestParser::Event RequestParser::next(std::string_view& bytes) {
  if (failure_.status != 0) return Event::failed;
  while (!bytes.empty()) {
    if (is_idle()) {
      request_ = {};
      machine_ = std::make_unique<Machine>(*this);
    }
    Event event = Event::starved;
    if (std::exchange(is_line_feed_due_, false)) {
      bytes.remove_prefix(1);
    } else {
      event = data_left_ > 0 ? read_data(bytes) : read_line(bytes);
    }
    if (event != Event::starved) return event;
    if (machine_->is_done()) {
      machine_.reset();
      return Event::end;
    }
  }
  return Event::starved;
}

RequestParser::Event RequestParser::read_data(std::string_view& bytes) {
  const size_t count = std::min<uint64_t>(bytes.size(), data_left_);
  if (request_.body.size() + count > body_max_) {
    return fail(413, fmt::format("the body has more than {} bytes", body_max_));
  }
  std::string_view data = bytes.substr(0, count);
  if (machine_->consume(data) || !data.empty()) return fail(400, "malformed body");
  bytes.remove_prefix(count);
  data_left_ -= count;
  return Event::starved;
}

RequestParser::Event RequestParser::read_line(std::string_view& bytes) {
  const size_t count = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
  line_bytes_ += count;
  if (line_bytes_ > kHeadMax) return fail(431, "the headers have more than 16 KiB");
  lines_ += bytes.substr(0, count);
  const std::string_view line = std::string_view(lines_).substr(line_offset_);
  const bool is_folded = line[0] == ' ' || line[0] == '\t';
  if (is_folded || has_control_character(line, line.size() - count)) {
    return fail(400, "malformed line");
  }
  const Event event = line.ends_with('\n') ? parse_lines(line == kEmptyLine) : Event::starved;
  is_line_feed_due_ = event == Event::head;
  bytes.remove_prefix(is_line_feed_due_ ? count - 1 : count);
  return event;
}

// A line is complete. The library sees the request line and each chunk size at once, and headers
// and trailers when their empty line has come: so it scans no byte more than twice.
RequestParser::Event RequestParser::parse_lines(bool is_empty_line) {
  const bool is_head = !machine_->is_header_done();
  if (is_empty_line && !machine_->got_some()) lines_.clear();  // allowed before a request
  line_offset_ = lines_.size();
  const bool ends_chunk_data = !is_head && lines_ == kEmptyLine;
  if (lines_.empty() || ends_chunk_data || (is_in_fields_ && !is_empty_line)) return Event::starved;
  std::string_view rest = lines_;
  const beast::error_code error = machine_->consume(rest);
  is_in_fields_ = error == beast::http::error::need_more && !is_empty_line;
  if (error == beast::http::error::bad_version) {
    if (is_version_well_formed(lines_)) return fail(505, "only HTTP/1.1 is supported");
    return fail(400, "malformed request line; a space in the path must be sent as %20");
  }
  if (error && !is_in_fields_) return fail(400, "malformed request: " + error.message());
  if (!machine_->is_method_known()) return fail(501, "unknown method");
  lines_.erase(0, lines_.size() - rest.size());
  line_offset_ = lines_.size();
  if (is_in_fields_) return Event::starved;
  line_bytes_ = 0;
  return is_head ? finish_head() : Event::starved;
}

RequestParser::Event RequestParser::finish_head() {
  if (request_.headers.size() > kHeadersMax) return fail(431, "too many headers");
  if (!is_valid_target(request_.target)) {
    return fail(400, "malformed request target; percent-encode spaces and non-ASCII characters");
  }
  if (!has_unambiguous_headers(request_)) {
    return fail(400, "Host, Content-Length or Transfer-Encoding is missing, repeated or invalid");
  }
  request_.is_chunked = machine_->chunked();
  request_.length = machine_->content_length().value_or(0);
  request_.keeps_alive = machine_->keep_alive();
  data_left_ = request_.length;
  return Event::head;
}

}  // namespace quoris::http
