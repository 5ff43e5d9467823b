#include "cluster/data/kept_values.h"

#include <algorithm>
#include <utility>

#include "store/link_marker_key.h"

namespace quoris::data {

namespace {

// What a key costs beside its bytes.
constexpr size_t kKeyOverhead = 8;

// One that was not there (DEL of an absent key) is emitted for owed writes alone.
bool changes_key(const store::Mutation& mutation) {
  return mutation.kind != store::MutationKind::remove || mutation.base_version != store::kNoVersion;
}

}  // namespace

// --- clients of this node ------------------------------------------------------------------------

void KeptValues::tell(NodeNumber node) {
  if (!is_following_ && told_.empty()) return;
  if (told_.contains(node) == is_following_ || !is_told_by(node)) return;
  around_.peers().send(node, Following{.is_on = is_following_});
  if (is_following_) {
    told_.insert(node);
  } else {
    told_.erase(node);
  }
}

void KeptValues::lose_track() {
  if (is_following_) around_.executor().on_changed({.is_all = true, .keys = {}});
}

bool KeptValues::is_told_by(NodeNumber node) const {
  return node == around_.self() || around_.peers().has_heard(node);
}

bool KeptValues::is_told_by_all() const {
  return std::ranges::all_of(around_.map().members, [this](const topology::Member& member) {
    return is_told_by(member.number);
  });
}

// --- clients of others ---------------------------------------------------------------------------

void KeptValues::on_following(NodeNumber from, const Following& message) {
  if (message.is_on) {
    followers_.try_emplace(from, false);
  } else {
    followers_.erase(from);
  }
}

void KeptValues::note_all() {
  changed_ = {.is_all = true, .keys = {}};
  bytes_ = 0;
}

void KeptValues::note(std::span<const store::Mutation> batch) {
  if (followers_.empty() || changed_.is_all) return;
  const Asker by = around_.executor().asker();
  for (const store::Mutation& mutation : batch) {
    if (mutation.kind == store::MutationKind::flush || bytes_ > kBytesMax) return note_all();
    if (!changes_key(mutation) || mutation.key == store::kLinkMarkerKey) continue;
    const bool is_by_client = mutation.kind != store::MutationKind::expire;
    changed_.keys.push_back({.key = std::string(mutation.key), .by = is_by_client ? by : Asker{}});
    bytes_ += mutation.key.size() + kKeyOverhead;
  }
}

void KeptValues::end_turn() {
  if (is_following_ || !told_.empty()) {
    for (const topology::Member& member : around_.map().members) {
      if (member.number != around_.self()) tell(member.number);
    }
  }
  const bool has_news = changed_.is_all || !changed_.keys.empty();
  for (auto& [node, has_missed] : followers_) {
    if (!has_news && !has_missed) continue;
    const bool is_sent = around_.peers().is_linked(node) && around_.peers().fits(node, bytes_);
    if (is_sent)
      around_.peers().send(node, has_missed ? Changed{.is_all = true, .keys = {}} : changed_);
    has_missed = !is_sent;
  }
  if (has_news) changed_ = {};
  bytes_ = 0;
}

void KeptValues::on_restart(NodeNumber node) {
  told_.erase(node);
  followers_.erase(node);
}

}  // namespace quoris::data
