// The server that a node copies (REPLICAOF), played by whoever uses this: it says what that says.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "rdb/crc64.h"
#include "rdb/value_writer.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::replica_test {

inline constexpr std::string_view kId = "1234567890123456789012345678901234567890";
inline constexpr std::string_view kMark = "abcdefghijabcdefghijabcdefghijabcdefghij";

// `keys` in database 0, as a dump. `notes`: encoded, in front of the keys.
inline std::string dump(const std::vector<std::pair<std::string, std::string>>& keys,
                        std::string_view notes = {}) {
  const auto text = [](const std::string& bytes) {
    return std::string(1, static_cast<char>(bytes.size())) + bytes;
  };
  std::string file = "REDIS0010" + std::string(notes);
  for (const auto& [key, value] : keys) file += std::string("\0", 1) + text(key) + text(value);
  file += "\xFF";
  uint64_t checksum = rdb::crc64(file);
  for (int i = 0; i < 8; ++i, checksum >>= 8) file += static_cast<char>(checksum & 0xFF);
  return file;
}

// Returns a list for dump()'s `notes`. Element i has 10,000 bytes, and begins with i and a dot.
inline std::string large_list(char key, size_t count) {
  std::string list{'\1', '\1', key};
  rdb::append_length(list, count);
  for (size_t i = 0; i < count; ++i) {
    std::string element = std::to_string(i);
    element.resize(10'000, '.');
    rdb::append_string(list, element);
  }
  return list;
}

// Takes the node's connections, one after the other.
class Source final : public Transport {
 public:
  std::unique_ptr<Stream> connect(const HostPort& to, ConnectHandler& handler) override {
    handler_ = &handler;
    record_ = std::make_shared<MemoryStream::Record>();
    ++connections;
    address = format_host_port(to);
    return std::make_unique<MemoryStream>(record_);
  }

  [[nodiscard]] bool is_connected() const { return record_ != nullptr && !record_->destroyed; }

  void accept() { handler_->on_connected(); }

  void hang_up() { handler_->on_closed(); }

  // `node`: whatever has advance_ms().
  template <class Running>
  void say(Running& node, std::string_view bytes, size_t part = SIZE_MAX) {
    constexpr int kPatienceMs = 100'000;
    for (int waited_ms = 0; !bytes.empty() && is_connected(); ++waited_ms) {
      QUORIS_ASSERT(waited_ms < kPatienceMs);
      const std::span<char> room = handler_->read_buffer();
      if (!room.empty()) {
        const size_t count = std::min({room.size(), bytes.size(), part});
        std::copy_n(bytes.data(), count, room.data());
        bytes.remove_prefix(count);
        handler_->on_read(count);
        waited_ms = 0;
      }
      node.advance_ms(1);
    }
    node.advance_ms(1);
  }

  // Answers the handshake, and returns the PSYNC. `kind` answers REPLCONF quoris.
  template <class Running>
  std::string greet(Running& node, std::string_view kind = "-ERR") {
    accept();
    say(node, "+PONG\r\n" + std::string(kind) + "\r\n");
    std::string request;
    while (is_connected() && (request = heard()).find("PSYNC") == std::string::npos)
      say(node, "+OK\r\n");
    return request;
  }

  // What the node has said since.
  std::string heard() { return std::exchange(record_->received, {}); }

  int connections = 0;
  std::string address;  // of the last connection

 private:
  ConnectHandler* handler_ = nullptr;
  std::shared_ptr<MemoryStream::Record> record_;
};

}  // namespace quoris::server::replica_test
