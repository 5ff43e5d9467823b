#include "monitoring/split/split_preview.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "access/user.h"
#include "base/field_codec.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/group_fit.h"
#include "cluster/topology/key_groups.h"
#include "command/errors.h"
#include "monitoring/split/group_census.h"
#include "monitoring/split/split_advice.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "server/stats/text_table.h"
#include "view/memory_figures.h"
#include "view/node_view.h"
#include "view/reply_fields.h"

namespace quoris::server {

struct PreviewQuery {
  // The values are sent between nodes: append only.
  enum class Step : uint8_t { begin, collect, measure };

  Step step = Step::begin;
  uint64_t reader = 0;
  uint64_t seconds = 0;
  std::string rules{};  // to measure

  static constexpr FieldList<&PreviewQuery::step, &PreviewQuery::reader, &PreviewQuery::seconds,
                             &PreviewQuery::rules>
      kFields{};
};

struct PreviewAnswer {
  NodeNumber node{0};
  bool has_failed = false;
  TrafficSample sample{};
  std::vector<GroupSize> groups{};

  static constexpr FieldList<&PreviewAnswer::node, &PreviewAnswer::has_failed,
                             &PreviewAnswer::sample, &PreviewAnswer::groups>
      kFields{};
};

namespace {

constexpr std::string_view kTooManyPreviews =
    "ERR too many CLUSTER PLAN SPLIT commands are sampling at this node";

constexpr size_t kShownGroupsMax = 5;
// A node scans some millions of keys in this time, and extrapolates if it has more.
constexpr uint64_t kPreviewCensusUs = 5 * kUsPerSecond;
// A busy node takes longer than usual to send a sample.
constexpr uint64_t kPreviewAnswerUs = 3 * kUsPerSecond;

std::string share_text(double share) { return fmt::format("{:.1f}%", 100 * share); }

// Before the split one node has all groups. Afterwards a proposed group has parts on all nodes.
std::vector<GroupSize> add_up_groups(const std::vector<PreviewAnswer>& answers) {
  std::map<std::string, GroupSize> sums;
  for (const PreviewAnswer& answer : answers) {
    for (const GroupSize& part : answer.groups) {
      GroupSize& sum = sums[part.name];
      sum = {part.name, sum.bytes + part.bytes, sum.unevictable + part.unevictable};
    }
  }
  std::vector<GroupSize> groups;
  groups.reserve(sums.size());
  for (auto& [name, sum] : sums) groups.push_back(std::move(sum));
  std::ranges::stable_sort(groups, std::greater(), &GroupSize::bytes);
  groups.resize(std::min(groups.size(), kShownGroupsMax));
  return groups;
}

}  // namespace

// Lives while its client waits.
class SplitPreview::Run : public std::enable_shared_from_this<Run> {
 public:
  Run(NodeView& node, SessionId session, PreviewQuery query)
      : node_(node),
        session_(session),
        query_(std::move(query)),
        nodes_(node.shared_data->node_queries().serving_nodes()) {}

  void begin() { ask(PreviewQuery::Step::begin, kPreviewAnswerUs, &Run::wait); }

  void write(Fields& fields) const {
    resp::ReplyWriter& reply = fields.reply();
    fields.number("sampled-seconds", query_.seconds);
    fields.number("sampled-requests", advice_->requests());
    fields.text("crossing-without-groups", share_text(advice_->crossing_share(KeyLayout())));
    fields.text("crossing-with-groups", share_text(advice_->crossing_share(configured_)));
    std::vector<std::string> prefixes;
    for (const SplitAdvice::Prefix& prefix : advice_->crossing_prefixes(configured_))
      prefixes.push_back(prefix.text + " " + share_text(prefix.share));
    fields.begin("crossing-prefixes");
    write_lines(reply, prefixes);
    fields.text("proposed-key-groups", proposed_.text());
    fields.text("crossing-with-proposal", share_text(advice_->crossing_share(proposed_)));
    fields.begin("largest-groups");
    write_lines(reply, describe_groups());
    std::vector<std::string> silent;
    for (const topology::Member& member : node_.runtime.cluster()->map().members) {
      if (std::ranges::count(nodes_, member.number) == 0) silent.push_back(member.name);
    }
    fields.begin("silent-nodes");
    write_lines(reply, silent);
  }

 private:
  using Answers = std::vector<PreviewAnswer>;

  void ask(PreviewQuery::Step step, uint64_t timeout_us, void (Run::*next)(Answers&)) {
    query_.step = step;
    const auto ended = [weak = weak_from_this(), next](const std::vector<std::string>& texts) {
      const std::shared_ptr<Run> run = weak.lock();
      if (run == nullptr) return;
      Answers answers;
      run->nodes_.clear();
      for (const std::string& text : texts) {
        auto decoded = decode_fields<PreviewAnswer>(text);
        if (!decoded || decoded->has_failed) continue;
        run->nodes_.push_back(decoded->node);
        answers.push_back(std::move(*decoded));
      }
      (run.get()->*next)(answers);
    };
    node_.shared_data->node_queries().ask(member::Notification::Kind::split_preview,
                                          encode_fields(query_), nodes_, ended, timeout_us);
  }

  void wait(Answers& /*answers*/) {
    static_cast<void>(node_.runtime.env().timers.schedule(
        query_.seconds * kUsPerSecond, [weak = weak_from_this()] {
          if (const std::shared_ptr<Run> run = weak.lock())
            run->ask(PreviewQuery::Step::collect, kPreviewAnswerUs, &Run::propose);
        }));
  }

  void propose(Answers& answers) {
    std::vector<TrafficSample> samples;
    for (PreviewAnswer& one : answers) samples.push_back(std::move(one.sample));
    advice_ = std::make_unique<SplitAdvice>(std::move(samples));
    configured_ = topology::planned_key_layout(node_.runtime.cluster()->map());
    proposed_ = advice_->propose(configured_);
    if (!proposed_.has_groups()) return end(answers);
    query_.rules = proposed_.text();
    ask(PreviewQuery::Step::measure, kPreviewCensusUs + kPreviewAnswerUs, &Run::end);
  }

  void end(Answers& answers) {
    groups_ = add_up_groups(answers);
    Session* const session = node_.connections.clients().find(session_);
    if (session != nullptr) node_.connections.clients().unblock(*session, UnblockReason::ready);
  }

  [[nodiscard]] std::vector<std::string> describe_groups() const {
    const member::Member& cluster = *node_.runtime.cluster();
    const topology::GroupRoom room = topology::room_for_group(
        cluster.map(), [&cluster](NodeNumber number) { return cluster.room_of(number); });
    std::vector<std::string> lines;
    for (const GroupSize& group : groups_) {
      lines.push_back(quote_for_display(group.name) + " " + human_bytes(group.bytes));
      if (room.member != nullptr && group.unevictable > room.bytes)
        lines.back() += ", too large for " + room.member->name;
    }
    return lines;
  }

  NodeView& node_;
  SessionId session_;
  PreviewQuery query_;
  std::vector<NodeNumber> nodes_;  // those that have answered every query
  std::unique_ptr<SplitAdvice> advice_;
  KeyLayout configured_;
  KeyLayout proposed_;
  std::vector<GroupSize> groups_;
};

bool SplitPreview::is_permitted(ContextOf<NodeView> context) {
  constexpr std::array<std::string_view, 1> kHotKeysRequest{"HOTKEYS"};
  const access::User* const user = context.session().bound_by;
  if (user == nullptr) return true;
  const command::Command* const hot_keys =
      context.node().runtime.commands().find_original(kHotKeysRequest[0]);
  return hot_keys != nullptr && user->may_read_all(*hot_keys, kHotKeysRequest);
}

void SplitPreview::start(ContextOf<NodeView> context, int64_t seconds, WritePlan write_plan) {
  auto* const unused = std::ranges::find_if(runs_, &std::weak_ptr<Run>::expired);
  if (unused == runs_.end()) return context.reply().error(kTooManyPreviews);
  const uint64_t reader = uint64_t{raw(node_.runtime.cluster()->number())} << 32 | ++started_;
  const auto run = std::make_shared<Run>(
      node_, context.session().id(),
      PreviewQuery{.reader = reader, .seconds = static_cast<uint64_t>(seconds)});
  *unused = run;
  node_.connections.clients().block(
      context.session(), 0,
      [run, plan = std::move(write_plan)](resp::ReplyWriter& reply, UnblockReason reason) {
        if (reason != UnblockReason::ready) return reply.error(command::errors::kUnblocked);
        Fields fields(reply);
        plan(fields);
        run->write(fields);
      });
  run->begin();
}

void SplitPreview::answer(const member::Notification& question) {
  const auto query = decode_fields<PreviewQuery>(question.subject);
  if (!query) return;
  NodeQueries& queries = node_.shared_data->node_queries();
  KeySetSampler& sampler = node_.exec.dispatcher().reporter().key_sets();
  PreviewAnswer own{.node = node_.runtime.cluster()->number(), .has_failed = true};
  if (query->step == PreviewQuery::Step::begin) {
    const uint64_t lasts_us = std::min<uint64_t>(query->seconds, kSecondsMax) * kUsPerSecond;
    const uint64_t now_us = node_.runtime.env().clock.monotonic_ns() / kNsPerUs;
    own.has_failed =
        !sampler.open(query->reader, (now_us + lasts_us + 2 * kPreviewAnswerUs) / kUsPerMs);
  } else if (query->step == PreviewQuery::Step::collect) {
    own.has_failed = !sampler.is_open(query->reader);
    own.sample = sampler.close(query->reader);
  } else if (auto layout = KeyLayout::parse(query->rules);
             layout && node_.runtime.replication() != nullptr) {
    const auto done = [&queries, question, number = own.node](std::vector<GroupSize> groups) {
      queries.answer(question,
                     encode_fields(PreviewAnswer{.node = number, .groups = std::move(groups)}));
    };
    censuses_[counted_++ % kRunsMax] = start_census(
        node_, {.layout = std::move(*layout), .time_limit_us = kPreviewCensusUs, .done = done});
    return;
  }
  queries.answer(question, encode_fields(own));
}

}  // namespace quoris::server
