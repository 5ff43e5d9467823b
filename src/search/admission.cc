#include "search/admission.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "command/data_context.h"
#include "search/engine/errors.h"
#include "search/engine/state.h"
#include "store/partition_layout.h"
#include "types/json/path/path.h"
#include "types/json/text/parser.h"

namespace quoris::search {
namespace {

// What a command writes to one key.
struct WrittenValues {
  KeyType type = KeyType::json;
  std::string_view key{};
  std::string_view path{};
  std::span<const std::string_view> words{};  // JSON texts, or the names and values of a hash
  bool are_elements = false;                  // of the array at the path
};

std::vector<WrittenValues> values_written_by(std::string_view name,
                                             std::span<const std::string_view> words) {
  if (words.size() < 4) return {};
  // The options of HSETEX come before its pairs.
  if (name.starts_with("HSET") || name == "HMSET") {
    return {{.type = KeyType::hash, .key = words[1], .words = words.subspan(2 + words.size() % 2)}};
  }
  if (name == "JSON.ARRAPPEND" || name == "JSON.ARRINSERT") {
    const auto elements = words.subspan(name == "JSON.ARRAPPEND" ? 3 : 4);
    return {{.key = words[1], .path = words[2], .words = elements, .are_elements = true}};
  }
  const bool has_one_key = name == "JSON.SET" || name == "JSON.MERGE" || name == "JSON.STRAPPEND";
  if (!has_one_key && name != "JSON.MSET") return {};
  std::vector<WrittenValues> all;
  for (size_t i = 1; i + 3 <= (has_one_key ? 4 : words.size()); i += 3) {
    all.push_back({.key = words[i], .path = words[i + 1], .words = words.subspan(i + 2, 1)});
  }
  return all;
}

// Returns a packed document that has nothing but the written values, at their path. Returns nothing
// if the arguments are invalid, which the command's handler reports.
std::optional<std::string> document_around(const WrittenValues& written,
                                           command::DataContext& context, MemoryCharge& memory) {
  namespace json = types::json;
  json::Budget budget(context.breath());
  const auto path = json::parse_path(written.path, budget);
  if (!path || path->segments.size() > json::kDepthMax) return std::nullopt;
  std::string values;
  json::Builder builder;
  for (const std::string_view text : written.words) {
    if (json::parse_json(text, builder, context.breath(), &memory)) return std::nullopt;
    if (!memory.add(2 * builder.value().size())) return std::nullopt;
    values += builder.value();
  }
  std::string headers;
  const auto enclose = [&](json::Kind kind, std::string_view member) {
    std::string name;
    if (kind == json::Kind::object) json::packed::append_string(name, member);
    std::string header;
    json::packed::append_header(header, kind, name.size() + headers.size() + values.size());
    headers.insert(0, header + name);
  };
  if (written.are_elements) enclose(json::Kind::array, {});
  for (auto at = path->segments.rbegin(); at != path->segments.rend(); ++at) {
    enclose(at->type == json::Segment::Type::name ? json::Kind::object : json::Kind::array,
            at->name);
  }
  values.insert(0, headers);
  if (json::packed::depth_of(values.data()) > json::kDepthMax) return std::nullopt;
  return values;
}

std::vector<const Index*> indexes_for(const IndexSet& indexes, const WrittenValues& written) {
  std::vector<const Index*> found;
  indexes.for_each_covering(written.key, [&](const LiveIndex& live) {
    const Index* const index = &live.index();
    if (index->schema().key_type == written.type &&
        std::ranges::find(found, index) == found.end()) {
      found.push_back(index);
    }
  });
  return found;
}

// Returns false if even the estimate does not fit.
bool add_cost_of(const WrittenValues& written, EngineState& state, command::DataContext& context,
                 DocumentCost& sum) {
  const IndexSet::Use use(state.indexes);
  const std::vector<const Index*> indexes = indexes_for(state.indexes, written);
  if (indexes.empty()) return true;
  MemoryCharge document_memory(&state.query_memory);
  std::optional<std::string> document;
  if (written.type == KeyType::json) {
    document = document_around(written, context, document_memory);
    if (!document) return true;
  }
  Work work = Work::unlimited();
  for (const Index* index : indexes) {
    MemoryCharge memory(&state.query_memory);
    const DocumentReader reader(index->schema(), context.breath());
    const auto contents = document
                              ? reader.read_json(types::json::Value(document->data()), work, memory)
                              : reader.read_pairs(written.words, work, memory);
    if (memory.is_refused()) return false;
    if (!contents) continue;
    const DocumentCost cost =
        estimate_document(*index, written.key, *contents, work, context.breath());
    sum.kept += cost.kept;
    sum.working = std::max(sum.working, cost.working + memory.bytes());
  }
  return true;
}

bool writes_database_zero(command::DataContext& context) {
  const DbIndex db = context.writer().db();
  const store::PartitionLayout layout(context.store().capacity());
  return (context.settings().is_partition ? layout.number_of(db) : db) == DbIndex{0};
}

}  // namespace

bool admit_documents(Engine& engine, std::string_view name, command::DataContext& context) {
  if (!writes_database_zero(context)) return true;
  EngineState& state = engine.state();
  // The sequencer undoes its runs, so they must not change the engine.
  const bool is_final = context.store().observer() == nullptr;
  if (is_final) engine.refresh();
  std::vector<WrittenValues> writes = values_written_by(name, context.arguments());
  // Small documents share most of their terms, so the sum of their estimates would be far too high.
  std::erase_if(writes, [](const WrittenValues& written) {
    return total_length(written.words) <= kLargeDocumentBytes;
  });
  size_t bound = 0;
  for (const WrittenValues& written : writes) {
    bound += indexes_for(state.indexes, written).size() * total_length(written.words) *
             kIndexBytesPerByteMax;
  }
  if (bound == 0) return true;

  DocumentCost cost;
  const size_t bound_of_all = state.marks.large_writes_bound() + bound;
  if (!state.owner.has_room_for({.kept = bound_of_all, .working = bound_of_all})) {
    // Earlier writes then count with their real size, and their terms are no longer new.
    Work work(kAtomicStepsMax);
    if (is_final && state.marks.large_writes_bound() > 0) state.marks.apply(work);
    const auto add = [&](const WrittenValues& one) {
      return add_cost_of(one, state, context, cost);
    };
    if (!std::ranges::all_of(writes, add) ||
        !state.owner.admit_write(cost, total_length(context.arguments()))) {
      context.reply().error(engine_errors::kDocumentDoesNotFit);
      return false;
    }
  }
  if (is_final) state.marks.note_large_write(cost, bound);
  return true;
}

}  // namespace quoris::search
