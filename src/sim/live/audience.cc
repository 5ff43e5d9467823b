#include "sim/live/audience.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "resp/request_reader.h"

namespace quoris::sim {

class Audience::Watcher final : public StreamHandler {
 public:
  Watcher(Audience& audience, uint64_t id, std::unique_ptr<Stream> stream)
      : audience_(audience), id_(id), stream_(std::move(stream)) {}

  [[nodiscard]] std::span<char> read_buffer() override { return reader_.prepare(); }

  void on_read(size_t count) override { status_ = reader_.commit(count, kLimits); }

  void on_drained() override {}

  // The last thing that happens to it.
  void on_closed() override { audience_.watchers_.erase(id_); }

  void run_turn() {
    ByteChain out;
    resp::ReplyWriter reply(out, resp::Protocol::resp3);
    for (const resp::RequestReader::Command& command : reader_.commands()) {
      audience_.answer(reader_.arguments(command), reply);
    }
    reader_.drop(reader_.commands().size());
    const bool is_over = status_ != resp::ReadStatus::ok;
    if (is_over) reply.error(fmt::format("ERR {}", reader_.error()));
    if (!out.empty()) stream_->write(std::move(out));
    if (is_over) stream_->close_after_write();
  }

 private:
  static constexpr resp::RequestLimits kLimits = {.bulk_max = kRequestMax,
                                                  .buffer_max = 4 * kRequestMax};

  Audience& audience_;
  uint64_t id_;
  std::unique_ptr<Stream> stream_;
  resp::RequestReader reader_;
  resp::ReadStatus status_ = resp::ReadStatus::ok;
};

Audience::Audience(Show& show) : show_(show) {}

Audience::~Audience() = default;

StreamHandler* Audience::accept(std::unique_ptr<Stream> stream) {
  if (watchers_.size() >= kWatchersMax) return nullptr;
  const uint64_t id = ++last_id_;
  return watchers_.emplace(id, std::make_unique<Watcher>(*this, id, std::move(stream)))
      .first->second.get();
}

void Audience::run_turn() {
  for (const auto& [id, watcher] : watchers_) watcher->run_turn();
}

void Audience::answer(std::span<const std::string_view> words, resp::ReplyWriter& reply) {
  const std::string name = to_upper(words[0]);
  if (name == "HELLO") {
    const bool has_name = std::ranges::any_of(
        words, [](std::string_view word) { return equals_ignoring_case(word, "AUTH"); });
    // Pages of other sites could use any name that is let in.
    if (has_name) return reply.error("WRONGPASS this simulation has no users");
    return reply.ok();
  }
  if (name == "STATUS") {
    const bool wants_history = words.size() == 2 && equals_ignoring_case(words[1], "HISTORY");
    return reply.verbatim("txt", wants_history ? show_.history() : show_.status());
  }
  if (name != "SIM") {
    return reply.error(
        "ERR this is a simulation: its page, /admin/status, /admin/events, /admin/history and "
        "the command SIM are all it serves");
  }
  const Status done = show_.take_order(words.subspan(1));
  if (done) return reply.ok();
  reply.error("ERR " + done.error().message);
}

}  // namespace quoris::sim
