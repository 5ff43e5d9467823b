#include "routing/locked_exports.h"

#include <utility>

#include "base/field_codec.h"
#include "command/export_errors.h"
#include "server/exec/exports/exports.h"
#include "store/write/key_observer.h"

namespace quoris::server {

namespace {

// A search's query begins with a small number. The reply has the mark too, unlike an error.
constexpr std::string_view kExportMark = "export";

struct PartitionAnswer {
  PartitionIndex partition{0};
  ExportAnswer answer = {};

  static constexpr FieldList<&PartitionAnswer::partition, &PartitionAnswer::answer> kFields{};
};

}  // namespace

std::string begin_locked_export(store::KeyObserver& transaction, const ExportRequest& begin) {
  const std::span<const std::string> answers =
      transaction.on_query(std::string(kExportMark) + encode_fields(begin));
  if (answers.empty()) return {};
  return std::string(kExportMark) +
         encode_fields(std::vector<std::string>(answers.begin(), answers.end()));
}

std::optional<std::string> answer_export_query(Exports& exports,
                                               std::span<const PartitionIndex> partitions,
                                               std::string_view query) {
  if (!query.starts_with(kExportMark)) return std::nullopt;
  const auto begin = decode_fields<ExportRequest>(query.substr(kExportMark.size()));
  std::vector<PartitionAnswer> answers;
  if (!begin || !begin->is_begin()) return encode_fields(answers);
  answers.reserve(partitions.size());
  for (const PartitionIndex partition : partitions) {
    answers.push_back({.partition = partition, .answer = exports.serve(partition, *begin)});
  }
  return encode_fields(answers);
}

std::vector<ExportAnswer> locked_export_answers(std::string_view reply, size_t partitions) {
  std::vector<ExportAnswer> all(partitions,
                                {.error = std::string(command::errors::kExportUnavailable)});
  if (!reply.starts_with(kExportMark)) return all;
  const auto nodes = decode_fields<std::vector<std::string>>(reply.substr(kExportMark.size()));
  if (!nodes) return all;
  for (const std::string& node : *nodes) {
    auto answers = decode_fields<std::vector<PartitionAnswer>>(node);
    if (!answers) continue;
    for (PartitionAnswer& one : *answers) {
      if (raw(one.partition) < partitions) all[raw(one.partition)] = std::move(one.answer);
    }
  }
  return all;
}

}  // namespace quoris::server
