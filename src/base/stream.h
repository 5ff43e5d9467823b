// A client connection as the core sees it, and the core's session as the edge sees it.
//
// Stream is implemented by src/net over libuv and by the simulator; StreamHandler by
// server::Session. The edge reads straight into the handler's buffer, tells it how much came, and
// runs the node's turn once all readable sockets have been read (TurnHandler). The core hands
// replies over once per turn. All on the reactor thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/byte_chain.h"
#include "base/dialog.h"

namespace quoris {

// A kind of name in a certificate: the subject's common name, or a URI in subjectAltName.
enum class CertificateField : uint8_t { common_name, uri, none };

class Stream {
 public:
  // Destroying a stream closes the connection at once; what was not sent yet is dropped, and no
  // handler is called any more.
  virtual ~Stream() = default;

  // Takes all of `bytes`, sends what the socket takes now and the rest as it drains, freeing
  // memory on the way.
  virtual void write(ByteChain&& bytes) = 0;

  // Bytes of memory (not only of data) that wait for the socket.
  [[nodiscard]] virtual size_t pending() const = 0;

  // Bytes of data among them: tells whether a slow reader makes progress.
  [[nodiscard]] virtual size_t unsent() const = 0;

  // Bytes that the kernel has taken and not yet delivered. This costs a system call.
  [[nodiscard]] virtual size_t send_queue() const { return 0; }

  // The same without a system call, as it counts in Host::send_queue_bytes().
  [[nodiscard]] virtual size_t counted_send_queue() const { return 0; }

  // Makes the close a reset if output is undelivered. Otherwise the kernel keeps the send queue.
  virtual void reset_on_close() const {}

  // Stops and starts the reading of requests: a session that must not be served now.
  virtual void pause_reading() = 0;
  virtual void resume_reading() = 0;

  // Returns true if the peer has ended its input, even if some of it is unread. This costs a system
  // call.
  [[nodiscard]] virtual bool has_hung_up() const { return false; }

  // Reads what has come without waiting for the loop, which a long command holds.
  virtual void read_now() {}

  // Sends what is pending, then closes and calls on_closed. Reads nothing more.
  virtual void close_after_write() = 0;

  // Sends what is pending, then ends only the sending side, and discards input until the peer
  // closes; on_closed follows then. A full close answers further input with a reset, which can make
  // the peer drop what it has not read yet. REQUIRES: nothing is written afterwards.
  virtual void half_close() { close_after_write(); }

  // "127.0.0.1:54321", "[::1]:54321" or "/path/to.sock:0", as CLIENT LIST shows them.
  [[nodiscard]] virtual std::string peer_address() const = 0;
  [[nodiscard]] virtual std::string local_address() const = 0;

  // The file descriptor, for CLIENT LIST; -1 where there is none.
  [[nodiscard]] virtual int descriptor() const = 0;

  // True for a unix socket or an address of the loopback interface (protected mode).
  [[nodiscard]] virtual bool is_local() const = 0;
  [[nodiscard]] virtual bool is_unix() const = 0;

  // The peer speaks TLS.
  [[nodiscard]] virtual bool is_encrypted() const { return false; }

  // Returns these names from the peer's certificate. Empty unless the certificate was verified.
  [[nodiscard]] virtual std::vector<std::string> peer_names(CertificateField /*field*/) const {
    return {};
  }

  // True if the commands on this stream are translated from HTTP requests.
  [[nodiscard]] virtual bool is_http() const { return false; }

  // Bytes that have come from the peer and that the handler isn't given as they are: a request of
  // HTTP becomes a command at its end. Tells, as unsent() does, whether the peer makes progress.
  [[nodiscard]] virtual uint64_t unseen() const { return 0; }

  // For a command that talks with its client while it runs. Null: that is impossible, because the
  // peer gets other bytes than those that are written here (TLS), or because some still wait.
  [[nodiscard]] virtual std::unique_ptr<Dialog> begin_dialog() { return nullptr; }

  // The connection goes on in a copy of this process: destroying the stream leaves it alone.
  virtual void leave_to_copy() {}

  // The commands that come now are this program's own, on behalf of a client that speaks another
  // protocol: they go by their own names, whatever rename-command has made of those.
  [[nodiscard]] virtual bool says_own_names() const { return false; }
};

class StreamHandler {
 public:
  virtual ~StreamHandler() = default;

  // Where the next bytes go; empty: read nothing now. Followed by on_read, or by another call.
  [[nodiscard]] virtual std::span<char> read_buffer() = 0;

  // `count` bytes are in read_buffer(). Only parses; nothing is executed before the turn.
  virtual void on_read(size_t count) = 0;

  // The peer sends nothing more; it may still listen. True: the handler has more to say to it, and
  // calls close_after_write() when that is written. False: the stream sends what is pending, then
  // closes. Either way on_closed() follows.
  [[nodiscard]] virtual bool on_end() { return false; }

  // All pending output has been sent.
  virtual void on_drained() = 0;

  // The peer is gone, or close_after_write() is through. The stream may be destroyed within.
  virtual void on_closed() = 0;
};

// What the edge runs after it has read from all sockets that had something to say.
class TurnHandler {
 public:
  virtual ~TurnHandler() = default;

  virtual void run_turn() = 0;

  // True when there is work left that needs no new input (a turn cut short for fairness): the
  // loop must not sleep.
  [[nodiscard]] virtual bool wants_turn() const = 0;
};

// Takes new connections.
class StreamAcceptor {
 public:
  virtual ~StreamAcceptor() = default;

  // Takes the stream; the handler lives until its on_closed() or until it destroys the stream.
  // Null: refused (an error may have been written; the stream is gone).
  virtual StreamHandler* accept(std::unique_ptr<Stream> stream) = 0;

  // A connection was closed unseen, because the system had no descriptor left for it.
  virtual void on_unserved() = 0;
};

}  // namespace quoris
