// LinkHolder: whether a full sync may replace the site's keys.
#include "base/planted.h"
#include "base/units.h"
#include "sites/replicaof/link_holder.h"
#include "sites/replicaof/site_keys.h"

namespace quoris::server {

std::optional<bool> LinkHolder::has_keys() {
  // The peers' reports may precede a flush by this long.
  constexpr uint64_t kReportLagNs = 5 * kNsPerSecond;
  if (replayer_->is_incomplete()) return false;
  if (holds_keys(parts_.storage)) return true;
  if (!do_peers_report_keys(runtime_)) return false;
  if (!keys_doubted_ns_) keys_doubted_ns_ = now_ns();
  if (now_ns() < *keys_doubted_ns_ + kReportLagNs) return std::nullopt;
  return true;
}

// Replication ids can't show whether a Redis has kept its data: a restart from an AOF forgets the
// former id, and a restart from an old dump keeps it.
std::optional<KeySample> LinkHolder::keys_to_find() {
  if (!is_new_history_ || source_.may_replace || source_.is_handover_forced ||
      QUORIS_PLANTED("server: a follower copies a source that has restarted empty")) {
    return std::nullopt;
  }
  // The keys of a site that has not followed are protected by may_discard_data().
  if (source_.is_unconfirmed && !stream_.journal().header.is_following) return std::nullopt;
  // The journal is removed only for a snapshot that was accepted.
  const bool was_removed =
      can_store_stream(parts_) && !stream_.journal().is_on() && stream_.id().empty();
  if (was_removed || offered_id_ == accepted_id_) return std::nullopt;
  KeySample sample(runtime_, parts_.storage);
  if (sample.is_empty()) return std::nullopt;
  return sample;
}

bool LinkHolder::accepts(const KeySample& searched) {
  // In doubt there are keys, unless may_discard_data() decides, which waits for certainty.
  if (!searched.are_most_missing() || !has_keys().value_or(!source_.is_unconfirmed)) {
    accepted_id_ = offered_id_;
    return true;
  }
  has_refused_history_ = true;
  stop("the source has a new history without most of this site's keys, and may have lost its data");
  if (runtime_.cluster() != nullptr || QUORIS_PLANTED("server: a restart ends a link's refusal"))
    return false;
  source_.is_unconfirmed = true;
  if (memory_.keep_role) memory_.keep_role();
  return false;
}

bool LinkHolder::may_discard_data() {
  const store::JournalStatus& journal = stream_.journal();
  bool must_be_exact = false;
  if (source_.is_unconfirmed && (is_new_history_ || has_own_journal()) &&
      !QUORIS_PLANTED("server: a full sync replaces keys of another history")) {
    const std::optional<bool> has_some = has_keys();
    if (!has_some) return false;
    must_be_exact = *has_some;
  }
  HistoryVerdict verdict = must_be_exact ? HistoryVerdict::keep : HistoryVerdict::discard;
  if (journal.is_on() && memory_.may_discard_history && (has_own_journal() || must_be_exact))
    verdict = memory_.may_discard_history({offered_id_, must_be_exact});
  if (verdict == HistoryVerdict::keep) {
    stop("this site has keys or writes that the source may lack, and can't save them");
  }
  if (verdict != HistoryVerdict::discard) return false;
  // The next holder must know this before the journal is gone.
  if (source_.is_unconfirmed) {
    SourceSetting confirmed = source_;
    confirmed.is_unconfirmed = false;
    change_setting(confirmed);
  }
  return !source_.is_unconfirmed && (!memory_.store_role || memory_.store_role());
}

}  // namespace quoris::server
