#include "net/direct_writer.h"

#include <fcntl.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "net/os_error.h"

namespace quoris::net {

namespace {

// Despite RWF_NOWAIT, io_submit waits for a frozen file system, and on ext4 for a journal commit
// that the disk holds up. Either may have begun during a pause, so a thread makes the next write.
// Shorter: more writes pay for the hops. Longer: the loop blocks at lower rates of writes.
constexpr uint64_t kIdleDiskNs = 5'000'000;

Error direct_refusal(std::string_view why) {
  return Error{Errc::unsupported, "cannot write directly: " + std::string(why)};
}

}  // namespace

Status DirectWriter::submit(Target target, uint64_t offset,
                            std::span<const std::string_view> pieces,
                            std::function<void(Status)> done) {
  if (done_ != nullptr) return direct_refusal("another write is in flight");
  if (Status opened = open_aio(); !opened) return opened;
  path_ = target.path;
  request_ = {.kind = Aio::Request::Kind::write,
              .file = target.file,
              .offset = offset,
              .buffer = gather(pieces),
              .may_block = false};
  const bool was_idle = ended_ns_ != 0 && uv_hrtime() - ended_ns_ > kIdleDiskNs;
  const int64_t started = was_idle ? -EAGAIN : aio_->submit({&request_, 1});
  if (started == -EAGAIN) {
    hand_to_thread();
  } else if (started < 0) {
    return direct_refusal(os_message(static_cast<int>(-started)));
  } else {
    loop_.set_busy_polling(true);
  }
  done_ = std::move(done);
  return ok();
}

Status DirectWriter::open_aio() {
  if (aio_ != nullptr) return ok();
  auto aio = Aio::open(loop_, 1, [this](uint64_t /*tag*/, int64_t result) { on_aio_done(result); });
  if (!aio) return direct_refusal(aio.error().message);
  aio_ = std::move(aio).value();
  return ok();
}

std::span<char> DirectWriter::gather(std::span<const std::string_view> pieces) {
  size_t size = 0;
  for (const std::string_view piece : pieces) size += piece.size();
  if (size > buffer_.bytes().size()) buffer_ = AlignedBuffer(size);
  char* end = buffer_.bytes().data();
  for (const std::string_view piece : pieces) end = std::ranges::copy(piece, end).out;
  return buffer_.bytes().first(size);
}

void DirectWriter::on_aio_done(int64_t result) {
  loop_.set_busy_polling(false);
  if (result == -EAGAIN) return hand_to_thread();
  finish(status_of(result));
}

void DirectWriter::finish(Status status) {
  ended_ns_ = uv_hrtime();
  std::exchange(done_, nullptr)(std::move(status));
}

void DirectWriter::hand_to_thread() {
  const auto write = [this] {
    // While the prewritten zeros are cached, each further block would be handed over too.
    posix_fadvise(request_.file, 0, 0, POSIX_FADV_DONTNEED);
    const ssize_t written = retried([this] {
      return pwrite(request_.file, request_.buffer.data(), request_.buffer.size(),
                    static_cast<off_t>(request_.offset));
    });
    return status_of(written < 0 ? -errno : written);
  };
  threads_.submit({.write = write}, [this](Status status) { finish(std::move(status)); });
}

// EINVAL means that the device needs larger blocks.
Status DirectWriter::status_of(int64_t result) const {
  if (std::cmp_equal(result, request_.buffer.size())) return ok();
  if (result >= 0) return direct_refusal("only a part was written");
  const int error = static_cast<int>(-result);
  if (error == EINVAL || error == EOPNOTSUPP) return direct_refusal(os_message(error));
  return os_error("cannot write " + std::string(path_), error);
}

}  // namespace quoris::net
