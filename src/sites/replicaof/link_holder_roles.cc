// LinkHolder: how a site begins to follow, and how it is promoted.
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/member.h"
#include "routing/spools/cuts.h"
#include "sites/replicaof/link_holder.h"

namespace quoris::server {

bool LinkHolder::has_own_journal() const {
  return stream_.journal().is_on() && !stream_.journal().header.is_following;
}

void LinkHolder::advance_stage() {
  if (stage_ == Stage::opening && replayer_->is_idle() && stream_.is_idle()) open();
  if (stage_ == Stage::adopting && replayer_->is_idle()) stage_ = Stage::following;
  if (stage_ == Stage::reopening && replayer_->is_idle()) reopen();
  // The reply has gone to an earlier holder, or was lost. Pending replies would name the cause.
  if (memory_.missing_data.empty() && replayer_->has_failed_command() && replayer_->is_idle())
    leave_out("a command that failed", "", true);
  // A withdrawal may commit late.
  if (stage_ == Stage::promoted && !source_.is_promoting) end_ = End::may_resume;
  if (!source_.is_promoting || end_ != End::none) return;
  if (stage_ == Stage::following) promote();
  if (stage_ == Stage::promoted && stream_.is_idle()) {
    propose_setting(format_no_source(runtime_.env().rng.below(UINT64_MAX)));
  }
}

// --- the start -----------------------------------------------------------------------------------

void LinkHolder::open() {
  stage_ = Stage::following;
  // Release 0.4.0 has stored only this flag.
  if (has_diverged_ && memory_.missing_data.empty())
    memory_.missing_data = "a failed command or key";
  if (!may_resume_ || replayer_->is_incomplete()) return;
  if (has_own_journal()) return open_own_journal();
  const store::JournalStatus& journal = stream_.journal();
  if (runtime_.cluster() == nullptr) {
    if (!journal.is_on()) return;
    stream_.resume(journal.header.id);
    return replayer_->begin_stream(stream_.received());
  }
  const std::optional<LinkCheckpoint> checkpoint = replayer_->common_checkpoint(source_.origin);
  if (!checkpoint) return;
  QUORIS_REACHED("server: a link resumes from a checkpoint");
  if (journal.continues(checkpoint->replication_id, checkpoint->offset) &&
      journal.first <= checkpoint->offset &&
      !QUORIS_PLANTED("server: a new holder drops the stored stream")) {
    stream_.resume(journal.header.id);
    stream_.rewind(checkpoint->offset);
  } else {
    stream_.restart(*checkpoint);
  }
  replayer_->resume(*checkpoint);
}

// The data is at the end of the site's own journal, so the source may be able to continue there.
// The checkpoint precedes any change of the journal, so that a later holder finds one of the two.
void LinkHolder::open_own_journal() {
  if (source_.is_promoting) return;
  if (runtime_.replication() != nullptr && runtime_.partitions() > 1 && !is_merged_) {
    stage_ = Stage::merging;
    return take_cut(runtime_, std::nullopt, [self = self_.ref()](const Result<Cut>& cut) {
      LinkHolder* const holder = self.get();
      if (holder == nullptr) return;
      if (!cut) {
        holder->end_ = End::may_resume;
        return;
      }
      holder->is_merged_ = true;
      holder->stage_ = Stage::opening;
      holder->stream_.open();
    });
  }
  QUORIS_REACHED("server: a former source offers its own history");
  // Each restart adds an id, which the other site can't know unless it has bytes of that id.
  const store::JournalStatus& journal = stream_.journal();
  std::string id = journal.header.id;
  for (const store::FormerJournalId& former : journal.header.former) {
    if (former.end == journal.end && id != source_.handover_id) id = former.id;
  }
  stream_.resume(std::move(id));
  replayer_->adopt(FullCopyId::of(source_.generation, ++memory_.copies, 0), stream_.received());
  stage_ = Stage::adopting;
}

// Each new partition has the old marker. The connection stays, so the source needs no backlog.
void LinkHolder::on_map() {
  if (replayer_->fits_map()) return;
  const bool keeps_connection =
      stage_ == Stage::following && is_streaming() && stream_.journal().header.is_following;
  make_replayer();
  stage_ = Stage::reopening;
  if (keeps_connection) return;
  link_.reset();
  if (end_ == End::none) end_ = End::may_resume;
}

void LinkHolder::reopen() {
  const std::optional<LinkCheckpoint> checkpoint = replayer_->common_checkpoint(source_.origin);
  if (!checkpoint || checkpoint->offset < stream_.journal().first ||
      !stream_.journal().continues(checkpoint->replication_id, checkpoint->offset)) {
    end_ = End::may_resume;
    return;
  }
  QUORIS_REACHED("server: a link continues across the split");
  stage_ = Stage::following;
  stream_.rewind(checkpoint->offset);
  replayer_->resume(*checkpoint);
  if (major_version_ != 0) replayer_->set_major_version(major_version_);
}

// --- the promotion -------------------------------------------------------------------------------

// Every step may be repeated by the next holder.
void LinkHolder::promote() {
  if (replayer_->is_incomplete() || replayer_->may_have_holes() || !memory_.missing_data.empty()) {
    SourceSetting withdrawn = source_;
    withdrawn.is_promoting = false;
    return propose_setting(format_source(withdrawn));
  }
  link_.reset();
  stream_.hold(0);
  // One partition holds a state of the source at every offset, so it need not wait for memory.
  const bool gives_up = (runtime_.partitions() == 1 && replayer_->problem().starts_with("OOM")) ||
                        QUORIS_PLANTED("server: a promotion leaves the stored remainder");
  if (!stream_.is_idle() || is_flagged() || (!replayer_->is_drained() && !gives_up)) return;
  QUORIS_REACHED("server: a holder completes a promotion");
  stage_ = Stage::promoted;
  replayer_->halt();
  const uint64_t end = stream_.stored();
  const bool is_exact = replayer_->is_streaming() && replayer_->offset() == end &&
                        !replayer_->has_passed(end) && !replayer_->has_lost_writes();
  if (is_exact || has_own_journal()) return stream_.promote();
  if (!stream_.journal().is_on()) return;
  runtime_.log().write(LogLevel::warning,
                       "REPLICAOF NO ONE could not apply all writes that were received from {}. "
                       "The last of them may be missing, and followers need a full sync",
                       format_host_port(source_.address));
}

// --- the setting ---------------------------------------------------------------------------------

void LinkHolder::update_setting() {
  if (source_.is_promoting || !stream_.journal().header.is_following) return;
  SourceSetting wanted = source_;
  wanted.is_guarded = peer_.is_quoris;
  wanted.is_stopped = has_diverged_;
  if (was_up_) wanted.is_unconfirmed = wanted.may_replace = false;
  // The next holder must not copy that source either, although it may have the keys by then.
  if (has_refused_history_) wanted.is_unconfirmed = true;
  wanted.other_addresses = peer_.addresses;
  if (stream_.journal().header.id != source_.handover_id) {
    wanted.handover_id.clear();
    wanted.is_handover_forced = false;
  }
  if (wanted != source_) change_setting(wanted);
}

void LinkHolder::change_setting(const SourceSetting& wanted) {
  if (runtime_.cluster() != nullptr) return propose_setting(format_source(wanted));
  source_ = wanted;
}

// The caller repeats this until the setting has changed.
void LinkHolder::propose_setting(std::string value) {
  member::Member& cluster = *runtime_.cluster();
  if (is_proposing_ || source_in(cluster.map()) != source_) return;
  is_proposing_ = true;
  cluster.propose(
      while_source_unchanged(cluster.map(), std::string(kSourceSetting), std::move(value)),
      [self = self_.ref()](const member::ProposalResult& /*result*/) {
        if (LinkHolder* const holder = self.get()) holder->is_proposing_ = false;
      });
}

}  // namespace quoris::server
