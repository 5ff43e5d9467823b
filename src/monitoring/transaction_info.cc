#include "monitoring/transaction_info.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "cluster/member/replication.h"
#include "monitoring/parts.h"
#include "monitoring/scrape.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

using member::TransactionStats;

constexpr std::string_view kCounterSuffix = "_total";

struct TransactionField {
  uint64_t TransactionStats::*value = nullptr;
  Metric metric;

  // The metric's name without "quoris_" and "_total".
  [[nodiscard]] constexpr std::string_view info_name() const {
    std::string_view name = metric.name.substr(metric.name.find('_') + 1);
    if (metric.kind == MetricKind::counter) name.remove_suffix(kCounterSuffix.size());
    return name;
  }
};

template <uint64_t TransactionStats::*Value>
double read_transaction_field(const Scrape& scrape) {
  return as_number(scrape.transactions.*Value);
}

template <uint64_t TransactionStats::*Value>
constexpr TransactionField transaction_field(std::string_view name, std::string_view help) {
  const bool is_counter = name.ends_with(kCounterSuffix);
  return {.value = Value,
          .metric = {.name = name,
                     .kind = is_counter ? MetricKind::counter : MetricKind::gauge,
                     .help = help,
                     .of_cluster = true,
                     .value = &read_transaction_field<Value>}};
}

constexpr auto kTransactionFields = std::to_array({
    transaction_field<&TransactionStats::batches>(
        "quoris_transaction_batches_total", "Batches that this node committed as the sequencer."),
    transaction_field<&TransactionStats::requests>("quoris_transaction_requests_total",
                                                   "Transactions in the committed batches."),
    transaction_field<&TransactionStats::reruns>(
        "quoris_transaction_reruns_total", "Runs of a batch that were repeated with more locks."),
    transaction_field<&TransactionStats::aborts>("quoris_transaction_aborts_total",
                                                 "Batches that were aborted."),
    transaction_field<&TransactionStats::borrowed_bytes>(
        "quoris_transaction_borrowed_bytes_total",
        "Bytes of values that the sequencer fetched from other nodes."),
    transaction_field<&TransactionStats::waits>("quoris_transaction_waits_total",
                                                "Requests and hints that waited for a lock."),
    transaction_field<&TransactionStats::redirects>(
        "quoris_transaction_redirects_total",
        "Scripts that were undone at their primary and sent to the sequencer."),
    transaction_field<&TransactionStats::losses>(
        "quoris_transaction_losses_total",
        "Committed batches of which a partition has lost its part."),
    transaction_field<&TransactionStats::queued>("quoris_transaction_queued",
                                                 "Transactions that wait for a batch."),
    transaction_field<&TransactionStats::locked_keys>("quoris_transaction_locked_keys",
                                                      "Keys that are locked on this node."),
    transaction_field<&TransactionStats::prepare_records>(
        "quoris_transaction_prepare_records", "Replicas on this node that have a prepare record."),
    transaction_field<&TransactionStats::prepare_age_seconds>(
        "quoris_transaction_prepare_age_seconds",
        "Longest time for which a primary on this node has held its current prepare record."),
    transaction_field<&TransactionStats::commit_records>(
        "quoris_transaction_commit_records",
        "Committed batches that some partition may not have applied yet."),
    transaction_field<&TransactionStats::pinned_partitions>(
        "quoris_transaction_pinned_partitions",
        "Partitions that are kept on the sequencer's nodes because of their large values."),
});

constexpr auto kTransactionMetrics = [] {
  std::array<Metric, kTransactionFields.size()> metrics{};
  std::ranges::transform(kTransactionFields, metrics.begin(), &TransactionField::metric);
  return metrics;
}();

}  // namespace

void write_transactions_section(MonitoringParts& node, InfoWriter& out) {
  const member::Replication* const replication = node.runtime.replication();
  const TransactionStats stats =
      replication == nullptr ? TransactionStats() : replication->transaction_stats();
  for (const TransactionField& field : kTransactionFields) {
    out.add(field.info_name(), stats.*field.value);
  }
}

std::span<const Metric> transaction_metrics() { return kTransactionMetrics; }

}  // namespace quoris::server
