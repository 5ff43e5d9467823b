#include "http/session_line.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace quoris::http {

// The session's stream. It may outlive the line, by a turn.
class SessionLine::End final : public Stream {
 public:
  explicit End(SessionLine& line)
      : line_(&line),
        peer_(line.outside_.peer_address()),
        local_(line.outside_.local_address()),
        descriptor_(line.outside_.descriptor()),
        is_local_(line.outside_.is_local()),
        is_unix_(line.outside_.is_unix()),
        is_encrypted_(line.outside_.is_encrypted()) {}

  ~End() override {
    if (line_ == nullptr) return;
    line_->end_ = nullptr;
    const bool was_open = std::exchange(line_->session_, nullptr) != nullptr;
    line_->on_news_();
    if (was_open) std::exchange(line_->on_dropped_, nullptr)();
  }

  void forget_line() { line_ = nullptr; }

  void write(ByteChain&& bytes) override {
    if (line_ == nullptr) return bytes.clear();
    line_->replies_.splice(std::move(bytes));
    line_->on_news_();
  }

  // What waits for the client outside counts, too, so that the limits for slow readers hold.
  [[nodiscard]] size_t pending() const override {
    if (line_ == nullptr) return 0;
    return line_->replies_.memory() + line_->held_bytes_ + line_->outside_.pending();
  }

  [[nodiscard]] size_t unsent() const override {
    if (line_ == nullptr) return 0;
    return line_->replies_.size() + line_->held_bytes_ + line_->outside_.unsent();
  }

  [[nodiscard]] size_t counted_send_queue() const override {
    return line_ == nullptr ? 0 : line_->outside_.counted_send_queue();
  }

  void reset_on_close() const override {
    if (line_ != nullptr) line_->outside_.reset_on_close();
  }

  // A session stops reading by giving no room, and says here when it goes on.
  void pause_reading() override {}

  void resume_reading() override {
    if (line_ != nullptr) line_->on_news_();
  }

  [[nodiscard]] bool has_hung_up() const override {
    return line_ == nullptr || line_->outside_.has_hung_up();
  }

  void read_now() override {
    if (line_ != nullptr) line_->pump();
  }

  void close_after_write() override {
    if (line_ == nullptr) return;
    line_->is_closing_ = true;
    line_->on_news_();
  }

  [[nodiscard]] std::string peer_address() const override { return peer_; }

  [[nodiscard]] std::string local_address() const override { return local_; }

  [[nodiscard]] int descriptor() const override { return descriptor_; }

  [[nodiscard]] bool is_local() const override { return is_local_; }

  [[nodiscard]] bool is_unix() const override { return is_unix_; }

  [[nodiscard]] bool is_encrypted() const override { return is_encrypted_; }

  [[nodiscard]] std::vector<std::string> peer_names(CertificateField field) const override {
    return line_ == nullptr ? std::vector<std::string>() : line_->outside_.peer_names(field);
  }

  [[nodiscard]] bool is_http() const override { return true; }

  [[nodiscard]] uint64_t unseen() const override { return line_ == nullptr ? 0 : line_->unseen_; }

  [[nodiscard]] bool says_own_names() const override {
    return line_ != nullptr && line_->says_own_names_;
  }

 private:
  SessionLine* line_;
  std::string peer_;
  std::string local_;
  int descriptor_;
  bool is_local_;
  bool is_unix_;
  bool is_encrypted_;
};

SessionLine::SessionLine(const Stream& outside, std::function<void()> on_news,
                         std::function<void()> on_dropped)
    : outside_(outside), on_news_(std::move(on_news)), on_dropped_(std::move(on_dropped)) {}

SessionLine::~SessionLine() {
  if (end_ == nullptr) return;
  end_->forget_line();
  if (session_ != nullptr) session_->on_closed();
}

bool SessionLine::open(StreamAcceptor& node) {
  auto end = std::make_unique<End>(*this);
  end_ = end.get();
  session_ = node.accept(std::move(end));
  return session_ != nullptr;
}

void SessionLine::pump() {
  std::vector<std::string_view> pieces;
  while (!unsent_.empty() && session_ != nullptr) {
    const std::span<char> room = session_->read_buffer();
    if (room.empty()) return;  // until resume_reading()
    unsent_.pieces(pieces, 1);
    const std::string_view piece = pieces[0].substr(0, room.size());
    std::ranges::copy(piece, room.begin());
    const size_t count = piece.size();
    unsent_.consume(count);
    session_->on_read(count);
  }
  if (is_input_over_ && session_ != nullptr && !std::exchange(has_told_end_, true)) {
    if (!session_->on_end()) is_closing_ = true;
  }
}

void SessionLine::end_input() {
  is_input_over_ = true;
  on_news_();
}

}  // namespace quoris::http
