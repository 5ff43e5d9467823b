// Any lines as the arguments of a query command, expressions included. A request that parses merges
// rows with values of every kind. The same bytes also serve as a partial answer, and to damage one.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/assert.h"
#include "search/results/merge.h"
#include "search/results/request_plan.h"

namespace quoris::search {
namespace {

Result<Request> parse_lines(std::string_view command, std::string_view lines) {
  Schema schema;
  schema.fields = {{.identifier = "g", .name = "g", .type = FieldType::tag},
                   {.identifier = "n", .name = "n", .type = FieldType::numeric}};
  std::vector<std::string_view> words{command, "i", "*"};
  while (!lines.empty()) {
    words.push_back(lines.substr(0, lines.find('\n')));
    lines.remove_prefix(std::min(words.back().size() + 1, lines.size()));
  }
  return parse_request(words, std::make_shared<const Schema>(schema));
}

Partial sample_partial(const Request& request) {
  const std::array values{Cell::of("12"), Cell::of("a, b"), Cell::of(-2.5), Cell::null(), Cell()};
  RowArena records(nullptr);
  for (const Cell& value : values) {
    const CellRow row(request.plan->inputs.size(), value);
    QUORIS_ASSERT(!add_record(records, std::to_string(&value - values.data()), row).empty());
  }
  return {.total = values.size(), .blocks = records.take_blocks()};
}

void merge_encoded(const Request& request, std::string_view encoded) {
  const Result<Partial> partial = decode_partial(encoded);
  if (!partial) return;
  MemoryAccount memory(
      [&memory](size_t bytes, size_t) { return memory.used() + bytes <= 1 << 20; });
  {
    Merge merge(request, {*partial}, {.memory = &memory});
    Work work(kStepsPerMs);
    const Result<bool> is_done = merge.run(work);
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
    if (is_done && *is_done && request.cursor) {
      static_cast<void>(CursorTable().open(merge.take_rows(), {}, 0, reply));
    } else if (is_done && *is_done) {
      merge.write(reply);
    }
  }
  QUORIS_ASSERT(memory.used() == 0);
}

void run_input(std::string_view input) {
  for (const std::string_view command : {"FT.SEARCH", "FT.AGGREGATE"}) {
    const Result<Request> request = parse_lines(command, input);
    if (request) merge_encoded(*request, encode_partial(sample_partial(*request)));
  }
  const Request request = parse_lines("FT.AGGREGATE", "LOAD\n*\nSORTBY\n2\n@g\n@n").value();
  merge_encoded(request, input);
  std::string damaged = encode_partial(sample_partial(request));
  for (size_t at = 1; at < input.size(); at += 2) {
    damaged[static_cast<uint8_t>(input[at - 1]) % damaged.size()] = input[at];
    if (at < 16) merge_encoded(request, damaged);
  }
}

}  // namespace
}  // namespace quoris::search

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  quoris::search::run_input({reinterpret_cast<const char*>(data), size});
  return 0;
}
