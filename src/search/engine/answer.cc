#include "search/engine/answer.h"

#include <string>
#include <utility>

#include "base/text.h"
#include "search/engine/errors.h"
#include "search/engine/state.h"
#include "search/schema/errors.h"

namespace quoris::search {
namespace {

// Also counts the query. The sequencer repeats its runs, which must draw the same samples.
MergeOptions begin_merge(Engine& engine, const Request& request, resp::Protocol protocol) {
  EngineState& state = engine.state();
  MergeOptions options{.protocol = protocol,
                       .secret = state.store.db(DbIndex{0}).secret(),
                       .memory = &engine.query_memory()};
  if (request.kind == RequestKind::info)
    options.cursors = state.cursors.counts(request.schema->name);
  LiveIndex* const index = state.indexes.find(*request.schema);
  if (index == nullptr) return options;
  if (request.dialect != 0 && state.store.observer() == nullptr) {
    options.secret.seed += ++index->usage.queries;
    index->usage.dialects.set(static_cast<size_t>(request.dialect));
  }
  options.usage = index->usage;
  return options;
}

}  // namespace

Result<std::shared_ptr<const Schema>> resolve_index(const Catalog& catalog,
                                                    std::span<const std::string_view> words) {
  if (auto schema = catalog.find(words[1])) return schema;
  if (catalog.is_damaged()) return schema_errors::of(schema_errors::kUnreadableCatalog);
  if (equals_ignoring_case(words[0], "FT.INFO") || equals_ignoring_case(words[0], "FT.TAGVALS")) {
    return Error{Errc::not_found, std::string(engine_errors::kUnknownIndex)};
  }
  // Not excerpt(): a line break that became a space would end an error code for INFO errorstats.
  constexpr size_t kShownNameMax = 256;
  std::string message(words[1].substr(0, kShownNameMax));
  message += engine_errors::kNoSuchIndexSuffix;
  return Error{Errc::not_found, std::move(message)};
}

Answer::Answer(Engine& engine, const Request& request, std::vector<Partial> partials,
               resp::Protocol protocol)
    : engine_(&engine),
      has_cursor_(request.cursor.has_value()),
      merge_(request, std::move(partials), begin_merge(engine, request, protocol)) {}

void Answer::write(const CursorCaller& caller, uint64_t random, resp::ReplyWriter& reply) {
  if (!has_cursor_) return merge_.write(reply);
  const Status opened = engine_->state().cursors.open(merge_.take_rows(), caller, random, reply);
  if (!opened) reply.error(opened.error().message);
}

}  // namespace quoris::search
