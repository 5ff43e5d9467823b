#include "search/transaction/node_answer.h"

#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/key_slot.h"
#include "base/planted.h"
#include "search/engine.h"
#include "search/schema/catalog.h"
#include "search/transaction/atomic_query.h"
#include "search/transaction/errors.h"
#include "store/store.h"

namespace quoris::search {
namespace {

class NodeAnswerer {
 public:
  NodeAnswerer(Engine& engine, store::Store& store, std::span<const PartitionIndex> partitions,
               const NodeQuery& query, const Request& request)
      : store_(store),
        partitions_(partitions),
        index_(engine.ready_index(*request.schema)),
        atomic_(
            query, request, [this](std::string_view key, Slot slot) { return find(key, slot); },
            store.breath(), nullptr),
        scope_{.slots = own_slots(), .now_ms = query.now_ms} {
    if (QUORIS_PLANTED("indexes: a node answers for keys that the transaction wrote")) return;
    scope_.excluded_keys.insert(query.written_keys.begin(), query.written_keys.end());
  }

  [[nodiscard]] Status answer(std::vector<std::string>& items) {
    if (Status added = index_ == nullptr ? add_all_keys() : add_expired_fields(); !added) {
      return added;
    }
    if (index_ != nullptr) {
      if (Status ran = atomic_.run(*index_, scope_, items); !ran) return ran;
    }
    return atomic_.run_on_added(items);
  }

 private:
  // Database 0 of a partition has the partition's number.
  [[nodiscard]] DbIndex keyspace_of(Slot slot) const {
    return DbIndex{raw(key_slot::partition_of(slot, raw(store_.partitions())))};
  }

  [[nodiscard]] std::vector<bool> own_slots() const {
    std::vector<bool> slots(key_slot::kSlots);
    const auto width = static_cast<ptrdiff_t>(key_slot::kSlots / raw(store_.partitions()));
    for (const PartitionIndex partition : partitions_) {
      const auto first = slots.begin() + raw(partition) * width;
      std::fill(first, first + width, true);
    }
    return slots;
  }

  [[nodiscard]] const store::Entry* find(std::string_view key, Slot slot) const {
    store::Keyspace& keyspace = store_.db(keyspace_of(slot));
    return keyspace.find(keyspace.hashed(key));
  }

  [[nodiscard]] Status add_all_keys() {
    QUORIS_REACHED("indexes: a transaction's query scans the keys");
    if (QUORIS_PLANTED("indexes: a transaction's new index is empty")) return Done{};
    bool fits = true;
    for (const PartitionIndex partition : partitions_) {
      store_.db(DbIndex{raw(partition)}).for_each([&](const store::Entry& entry) {
        fits = scope_.excluded_keys.contains(entry.key()) || atomic_.add(entry).has_value();
        return fits;
      });
      if (!fits) return Error{Errc::limit_exceeded, std::string(errors::kNotBuiltForTransaction)};
    }
    return Done{};
  }

  // The locks keep expired fields from being removed, so their hashes are indexed without them.
  [[nodiscard]] Status add_expired_fields() {
    const DueList& due = index_->documents().due_fields();
    for (const DueList::Item* item = due.next({}, scope_.now_ms); item != nullptr;
         item = due.next(*item, scope_.now_ms)) {
      const Document& document = *item->document;
      if (!scope_.slots[raw(document.slot())]) continue;
      const store::Entry* const entry = find(document.key(), document.slot());
      if (!scope_.excluded_keys.emplace(document.key()).second || entry == nullptr) continue;
      if (Status added = atomic_.add(*entry); !added) return added;
    }
    return Done{};
  }

  store::Store& store_;
  std::span<const PartitionIndex> partitions_;
  const Index* index_;
  AtomicQuery atomic_;
  Scope scope_;
};

Result<Request> request_of_node_query(const NodeQuery& query) {
  auto decoded = decode_schema(query.schema);
  if (!decoded || query.words.size() < 2) {
    return Error{Errc::corrupt, std::string(errors::kMalformedNodeQuery)};
  }
  auto schema = std::make_shared<const Schema>(std::move(*decoded));
  if (query.wanted == NodeQuery::Wanted::keys) return Request{.schema = std::move(schema)};
  const std::vector<std::string_view> words(query.words.begin(), query.words.end());
  return parse_request(words, std::move(schema));
}

}  // namespace

std::string answer_node_query(Engine& engine, store::Store& store,
                              std::span<const PartitionIndex> partitions,
                              std::string_view encoded) {
  const NodeQuery query = decode_fields<NodeQuery>(encoded).value_or(NodeQuery());
  const Result<Request> request = request_of_node_query(query);
  if (!request) return encode_fields(NodeAnswer{.error = request.error().message});
  NodeAnswer answer;
  const Status done = NodeAnswerer(engine, store, partitions, query, *request).answer(answer.items);
  if (!done) answer = {.error = done.error().message};
  return encode_fields(answer);
}

}  // namespace quoris::search
