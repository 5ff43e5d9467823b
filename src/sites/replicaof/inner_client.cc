#include "sites/replicaof/inner_client.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/stream.h"
#include "server/connection/connections.h"
#include "server/connection/session.h"
#include "server/exec/command_memory.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

// The session's connection.
class InnerClient::Pipe final : public Stream {
 public:
  explicit Pipe(InnerClient& client) : client_(&client), address_(client.address_) {}

  // The session is gone, or is being taken apart.
  ~Pipe() override {
    if (client_ == nullptr) return;
    client_->pipe_ = nullptr;
    client_->session_ = nullptr;
    client_->later(&InnerClient::end);
  }

  void forget_client() { client_ = nullptr; }

  void write(ByteChain&& bytes) override {
    std::vector<std::string_view> pieces;
    bytes.pieces(pieces, SIZE_MAX);
    if (client_ != nullptr) {
      for (const std::string_view piece : pieces) client_->replies_.feed(piece);
      while (client_ != nullptr) {
        Result<std::optional<resp::Value>> reply = client_->replies_.next();
        // A value that is too large for a reply.
        if (!reply) client_->later(&InnerClient::end);
        if (!reply || !*reply) break;
        client_->owner_.on_reply(std::move(**reply));
      }
    }
    bytes.clear();
  }

  [[nodiscard]] size_t pending() const override { return 0; }

  [[nodiscard]] size_t unsent() const override { return 0; }

  void pause_reading() override {}

  void resume_reading() override {
    if (client_ != nullptr) client_->later(&InnerClient::flush);
  }

  void close_after_write() override {
    if (client_ != nullptr) client_->later(&InnerClient::end);
  }

  [[nodiscard]] std::string peer_address() const override { return address_; }

  [[nodiscard]] std::string local_address() const override { return address_; }

  [[nodiscard]] int descriptor() const override { return -1; }

  [[nodiscard]] bool is_local() const override { return true; }

  [[nodiscard]] bool is_unix() const override { return false; }

 private:
  InnerClient* client_;  // null: gone
  std::string address_;
};

InnerClient::InnerClient(Runtime& runtime, Connections& connections, std::string address,
                         Owner& owner, CallerPolicy policy, LinkHooks* link)
    : runtime_(runtime), connections_(connections), address_(std::move(address)), owner_(owner) {
  auto pipe = std::make_unique<Pipe>(*this);
  pipe_ = pipe.get();
  session_ = &connections_.clients().open(std::move(pipe));
  session_->trust();
  session_->consistency = runtime_.values().consistency;  // whatever the default user's is
  // At a lower level a write of the source could be lost, or become a hint that outlives the link.
  if (policy.is_replayed) session_->consistency = {.read = Level::quorum, .write = Level::quorum};
  session_->order = StrictOrder::no;
  session_->no_evict = true;
  session_->policy = policy;
  session_->link = link;
  session_->is_inner = true;
  session_->is_asking = true;  // it gets all keys, whatever cluster-client-mode says
}

InnerClient::~InnerClient() {
  runtime_.env().timers.cancel(timer_);
  if (pipe_ == nullptr) return;
  pipe_->forget_client();
  session_->link = nullptr;
  session_->close_now();
}

void InnerClient::flush() {
  constexpr size_t kUnsentKeptBytesMax = size_t{2} << 20;
  while (session_ != nullptr && sent_ < unsent_.size()) {
    const std::span<char> room = session_->read_buffer();
    if (room.empty()) {  // resume_reading() follows
      if (sent_ > unsent_.size() / 2) unsent_.erase(0, std::exchange(sent_, 0));
      return;
    }
    const size_t count = std::min(room.size(), unsent_.size() - sent_);
    std::copy_n(unsent_.data() + sent_, count, room.data());
    sent_ += count;
    session_->on_read(count);
  }
  if (unsent_.capacity() > kUnsentKeptBytesMax) {
    const size_t bytes = unsent_.size();
    std::string().swap(unsent_);
    connections_.storage().budget().release_free_pages_for(bytes);
  }
  unsent_.clear();
  sent_ = 0;
}

// One thing waits at a time: an end is the last one.
void InnerClient::later(void (InnerClient::*what)()) {
  if (timer_ != TimerId{0}) {
    if (what == &InnerClient::flush) return;
    runtime_.env().timers.cancel(timer_);
  }
  timer_ = runtime_.env().timers.schedule(0, [this, what] {
    timer_ = TimerId{0};
    (this->*what)();
  });
}

void InnerClient::end() {
  // The node takes the session apart in its next turn, and the pipe comes here once more.
  if (session_ != nullptr) return session_->on_closed();
  owner_.on_gone();
}

}  // namespace quoris::server
