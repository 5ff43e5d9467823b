// What the source of a copy (REPLICAOF) may say: the node takes it or ends the link with a reason,
// serves its clients meanwhile, and takes writes again when it is told to stop copying.
//
// The first byte says how many bytes come at a time, and whether the rest begins with the answer to
// PSYNC or is the stream of commands behind an empty snapshot.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "tests/server/replica_source.h"

namespace quoris::server::replica_test {
namespace {

constexpr uint8_t kStreamOnly = 1;

// Up to the answer to PSYNC.
void greet(TestNode& node, Source& source) {
  source.accept();
  for (const std::string_view answer :
       {"+PONG\r\n", "-ERR\r\n", "-ERR\r\n", "+OK\r\n", "+OK\r\n", "+OK\r\n", "-ERR\r\n"}) {
    source.say(node, answer);
  }
}

void copy(uint8_t way, std::string_view bytes) {
  Source source;
  TestNode node;
  // Strings are as large as a command says.
  node.give_flag("memory-limit", "16mb");
  QUORIS_ASSERT(node.set("proto-max-bulk-len", "1mb"));
  node.edge().outgoing = &source;
  TestClient client = node.connect();
  QUORIS_ASSERT(client.ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
  while (source.connections == 0) node.advance_ms(100);
  greet(node, source);
  if ((way & kStreamOnly) != 0) {
    const std::string empty = dump({});
    source.say(node, fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kId, empty.size(), empty));
  }
  source.say(node, bytes, size_t{way} * 4 + 1);

  const std::string info = client.ask({"INFO", "replication"});
  if (!source.is_connected()) {
    QUORIS_ASSERT(info.find("master_link_problem:\r") == std::string::npos);
  }
  QUORIS_ASSERT(client.ask({"SET", "k", "v"}).starts_with('-'));
  QUORIS_ASSERT(client.ask({"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
  QUORIS_ASSERT(client.ask({"SET", "k", "v"}) == "+OK\r\n");
}

}  // namespace
}  // namespace quoris::server::replica_test

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  quoris::server::replica_test::copy(data[0], {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
