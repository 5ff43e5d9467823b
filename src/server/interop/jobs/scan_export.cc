#include "server/interop/jobs/scan_export.h"

#include <algorithm>
#include <array>
#include <utility>

#include "cluster/member/member.h"
#include "command/export_errors.h"
#include "rdb/payload.h"
#include "resp/refusals.h"
#include "server/interop/replicaof/parcel.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

constexpr size_t kKeysAtOnce = 200;
constexpr size_t kBytesAtOnce = size_t{4} << 20;

}  // namespace

bool ScanExport::is_needed(Runtime& runtime) {
  return runtime.replication() != nullptr && !runtime.cluster()->uses_databases() &&
         runtime.cluster()->has_seen_first_release();
}

void ScanExport::step() {
  if (!is_needed(runtime())) return fail(command::errors::kExportUpgraded);
  if (!keys_.empty()) return dump();
  if (!is_scanned_) return scan();
  end();
}

bool ScanExport::are_good(const Answers& answers) {
  std::string_view error;
  for (const resp::Value& answer : answers) {
    if (error.empty()) error = resp::error_in(answer);
  }
  if (!error.empty()) retry(error);
  return error.empty();
}

void ScanExport::scan() {
  Parcel parcel;
  parcel.add(std::array<std::string_view, 2>{"SELECT", "0"});
  const std::string count = std::to_string(kKeysAtOnce);
  parcel.add(std::array<std::string_view, 4>{"SCAN", cursor_, "COUNT", count});
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { take_keys(answers); });
}

void ScanExport::take_keys(Answers& answers) {
  if (!are_good(answers)) return;
  std::vector<resp::Value>& found = answers.back().items;
  cursor_ = found.front().text;
  is_scanned_ = cursor_ == "0";
  for (resp::Value& key : found.back().items) keys_.push_back(std::move(key.text));
  go_on();
}

void ScanExport::dump() {
  Parcel parcel;
  for (size_t i = keys_.size() - std::min(keys_.size(), at_once_); i < keys_.size(); ++i) {
    parcel.add(std::array<std::string_view, 2>{"DUMP", keys_[i]});
    parcel.add(std::array<std::string_view, 2>{"PEXPIRETIME", keys_[i]});
  }
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { take_values(answers); });
}

void ScanExport::take_values(Answers& answers) {
  if (!are_good(answers)) return;
  const size_t first = keys_.size() - answers.size() / 2;
  for (size_t i = 0; i < answers.size(); i += 2) {
    const auto value = rdb::value_of(answers[i].text);
    const int64_t expire_at_ms = answers[i + 1].integer;
    // The key was removed after the scan.
    if (!value || expire_at_ms < -1) continue;
    file().add(DbIndex{0}, keys_[first + i / 2], expire_at_ms, *value);
  }
  keys_.resize(first);
  at_once_ = flush() > kBytesAtOnce ? std::max<size_t>(at_once_ / 2, 1)
                                    : std::min(at_once_ * 2, kKeysAtOnce);
  go_on();
}

}  // namespace quoris::server
