#include "cluster/member/switchboard.h"

#include <string>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "cluster/member/contract/message_watcher.h"

namespace quoris::member {

namespace {

// Under load, control still sees within a few turns what the server has told it.
constexpr uint32_t kSkippedTurnsMax = 16;

}  // namespace

// --- a turn -------------------------------------------------------------------------------------

void Switchboard::run_turn() {
  control_->begin_turn();
  if (!is_breathing_) dispatch_events();
  bus_.receive(is_breathing_ ? bus::Bus::Serve::control_only : bus::Bus::Serve::all);
  if (!may_skip_control()) {
    has_control_event_ = false;
    skipped_turns_ = 0;
    control_->end_turn();
  }
  if (data_ == nullptr || is_breathing_) return;
  dispatch_events();
  data_->run_turn();
  bus_.flush();
}

// Data frames give control no work, and its deadlines have a timer.
bool Switchboard::may_skip_control() {
  return std::exchange(has_data_frame_, false) && !has_control_event_ && !control_->wants_turn() &&
         ++skipped_turns_ <= kSkippedTurnsMax;
}

bool Switchboard::wants_turn() const {
  if (bus_.wants_turn() || control_->wants_turn()) return true;
  return data_ != nullptr && !is_breathing_ && (has_events() || data_->wants_turn());
}

void Switchboard::begin_breath() {
  is_breathing_ = true;
  control_->begin_breath();
  busy_->note_breath();
}

void Switchboard::end_breath() {
  is_breathing_ = false;
  control_->end_breath();
}

// --- bus callbacks -------------------------------------------------------------------------------

std::optional<bus::Notice> Switchboard::admit(const bus::PeerFacts& peer) {
  has_control_event_ = true;
  return control_->admit(peer);
}

void Switchboard::on_refused(const bus::RefusalReport& report) {
  has_control_event_ = true;
  control_->on_refused(report);
}

void Switchboard::on_link_up(bus::PeerId peer, bus::LinkKind link) {
  has_control_event_ = true;
  if (link == bus::LinkKind::control) return control_->on_link_up(peer, link);
  const NodeNumber member = bus_.number_of(peer);
  if (data_ == nullptr || member == topology::kNoNode) return;
  up_[{peer, link}] = member;
  link_events_.push_back({.kind = LinkEvent::Kind::up, .member = member, .link = link});
}

void Switchboard::on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason) {
  has_control_event_ = true;
  if (link == bus::LinkKind::control) return control_->on_link_down(peer, link, reason);
  const auto known = up_.find({peer, link});
  if (known == up_.end()) return;
  link_events_.push_back({.kind = LinkEvent::Kind::down, .member = known->second, .link = link});
  up_.erase(known);
}

void Switchboard::on_room(bus::PeerId peer, bus::LinkKind link) {
  const auto known = up_.find({peer, link});
  if (known == up_.end()) return;
  link_events_.push_back({.kind = LinkEvent::Kind::room, .member = known->second, .link = link});
}

Status Switchboard::on_message(const bus::Sender& from, bus::Words words) {
  if (MessageWatcher::installed != nullptr && !words.empty()) [[unlikely]] {
    MessageWatcher::installed->on_bus_message(words.front());
  }
  const bus::RowInfo* row = data_ != nullptr && !words.empty()
                                ? bus::find_row(data_->messages(), words.front())
                                : nullptr;
  (row == nullptr ? has_control_event_ : has_data_frame_) = true;
  if (row == nullptr && BusyNodes::takes(words)) return busy_->on_message(from, words);
  if (row == nullptr) return control_->on_message(from, words);
  if (row->link != from.link) {
    return Error{Errc::corrupt,
                 std::string(row->name) + " on the " + std::string(name_of(from.link)) + " link"};
  }
  QUORIS_ASSERT(from.link != bus::LinkKind::control);
  QUORIS_ASSERT(!is_breathing_);
  control_->monitor().note_data(from.number, total_length(words));
  return data_->on_message(from, words);
}

// --- events for the data path --------------------------------------------------------------------

bool Switchboard::may_report_lease() const {
  const std::optional<LogIndex> named = control_->leases().first_map();
  return !is_lease_told_ && named && *named <= control_->map().version;
}

bool Switchboard::has_events() const {
  return !link_events_.empty() || control_->map().version != told_map_ || may_report_lease();
}

void Switchboard::dispatch_events() {
  if (data_ == nullptr) return;
  const topology::ClusterMap& map = control_->map();
  if (map.version != told_map_) {
    told_map_ = map.version;
    data_->on_map(map);
  }
  if (may_report_lease()) {
    is_lease_told_ = true;
    data_->on_lease(*control_->leases().first_map());
  }
  for (const LinkEvent& news : std::exchange(link_events_, {})) {
    if (news.link == bus::LinkKind::data && bypassed_.contains(news.member)) continue;
    switch (news.kind) {
      case LinkEvent::Kind::up:
        data_->on_link_up(news.member, news.link);
        break;
      case LinkEvent::Kind::down:
        data_->on_link_down(news.member, news.link);
        break;
      case LinkEvent::Kind::room:
        data_->on_room(news.member, news.link);
        break;
    }
  }
  follow_bypasses();
}

// The data path looks for a relay when it is told that a link is down.
void Switchboard::follow_bypasses() {
  constexpr bus::LinkKind kLink = bus::LinkKind::data;
  const std::set<NodeNumber>& wanted = control_->health().bypassed();
  if (wanted == bypassed_) return;
  for (const NodeNumber member : wanted) {
    if (!bypassed_.contains(member) && bus_.is_up(member, kLink))
      data_->on_link_down(member, kLink);
  }
  for (const NodeNumber member : bypassed_) {
    if (!wanted.contains(member) && bus_.is_up(member, kLink)) data_->on_link_up(member, kLink);
  }
  bypassed_ = wanted;
}

}  // namespace quoris::member
