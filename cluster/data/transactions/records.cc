#include "cluster/data/transactions/records.h"

#include "base/assert.h"
#include "base/field_codec.h"

namespace quoris::data {

std::string_view Records::find(PartitionIndex partition, std::string_view name) const {
  store::Keyspace* const keyspace = store_.find(layout_.records(partition));
  const store::Entry* const entry =
      keyspace == nullptr ? nullptr : keyspace->find(keyspace->hashed(name));
  if (entry == nullptr || entry->type() != store::Type::string) return {};
  return entry->string().bytes;
}

Records::Summary Records::summary(PartitionIndex partition) const {
  FieldReader reader(find(partition, kPartitionRecordKey));
  Summary summary;
  return reader.get(summary.applied) && reader.get(summary.is_prepared) ? summary : Summary();
}

PartitionRecord Records::read(PartitionIndex partition) const {
  std::optional record = decode_fields<PartitionRecord>(find(partition, kPartitionRecordKey));
  return record ? std::move(*record) : PartitionRecord();
}

std::vector<CommitRecord> Records::read_commits() const {
  using Commits = std::vector<CommitRecord>;
  return decode_fields<Commits>(find(kSequencerPartition, kCommitRecordsKey)).value_or(Commits());
}

void Records::put(PartitionIndex partition, std::string_view name, std::string_view value,
                  int64_t now_ms) {
  const store::Mutation mutation{.kind = store::MutationKind::put_string,
                                 .db = layout_.records(partition),
                                 .encoding = store::Encoding::raw,
                                 .version = store_.versions().next(now_ms),
                                 .key = name,
                                 .value = value};
  const bool is_stored = store::apply(store_, mutation);
  QUORIS_ASSERT(is_stored);
  outbox_.begin();
  outbox_.emit(mutation);
  outbox_.end();
}

void Records::write(PartitionIndex partition, const PartitionRecord& record, int64_t now_ms) {
  put(partition, kPartitionRecordKey, encode_fields(record), now_ms);
}

void Records::write_commits(const std::vector<CommitRecord>& commits, int64_t now_ms) {
  put(kSequencerPartition, kCommitRecordsKey, encode_fields(commits), now_ms);
}

}  // namespace quoris::data
