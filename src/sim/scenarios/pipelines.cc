// Scenario: deep pipelines of appends and reads on several keys of one partition.
//
// Writers do not wait for replies, and change their levels in mid-pipeline. STRONG readers stay at
// the node that was the primary when they connected, also after it is deposed, and keep sending
// while it is frozen. All keys of a hash tag are checked as one object (AppendHistory): each append
// runs at most once, a connection's commands run in order, -UNCERTAIN is final, and no read is
// stale.
#include <fmt/format.h>

#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class PipelinesScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "pipelines"; }

  void start() override {
    for (size_t i = 0; i < kWriters; ++i) {
      Sender& writer = senders_.emplace_back(Sender{.client = add_client()});
      repeat(writer.client, kWriterPauseMaxUs, [this, &writer] { write(writer); });
    }
    for (size_t tag = 0; tag < kTags; ++tag) {
      Sender& reader = senders_.emplace_back(Sender{.client = add_client()});
      reader.client.set_setup({{"CONSISTENCY", "STRONG"}});
      repeat(reader.client, kReaderPauseMaxUs, [this, &reader, tag] { read_strong(reader, tag); });
    }
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(groups_.size());
    for (const auto& [name, group] : groups_) reads.push_back(group.read_all());
    read_at_end(reads, [this](const Replies& replies) {
      auto reply = replies.begin();
      for (auto& [name, group] : groups_) {
        group.history.add_final(*reply, logs_in(*reply));
        check_history(name, group.history);
        ++reply;
      }
    });
  }

 private:
  static constexpr size_t kWriters = 3;
  static constexpr size_t kTags = 2;
  static constexpr size_t kLogs = 3;
  static constexpr uint64_t kRoundUs = 4'000'000;
  static constexpr uint64_t kWriterPauseMaxUs = 200'000;
  static constexpr uint64_t kReaderPauseMaxUs = 120'000;
  static constexpr uint64_t kDepthMax = 16;
  static constexpr size_t kOpenSendsMax = 48;

  // The keys of one hash tag in one round.
  struct Group {
    std::string prefix;
    RecordedHistory history{kLogs};

    [[nodiscard]] std::string key(size_t log) const { return fmt::format("{}:{}", prefix, log); }

    [[nodiscard]] Words read_all() const { return {"MGET", key(0), key(1), key(2)}; }
  };

  struct Sender {
    ScriptedClient& client;
    size_t open_sends = 0;
  };

  enum class Kind : uint8_t { append, weak_append, transaction, get, mget };

  struct Sent {
    Kind kind = Kind::get;
    size_t id = 0;
    size_t log = 0;
    size_t reply = 0;  // its index in the pipeline
  };

  struct Pipeline {
    Group* group = nullptr;
    std::vector<Words> commands = {};
    std::vector<Sent> operations = {};
  };

  [[nodiscard]] Group& current_group(size_t tag) {
    std::string prefix = fmt::format("{{pipeline:{}}}:{}", tag, world().now_us() / kRoundUs);
    Group& group = groups_[prefix];
    group.prefix = std::move(prefix);
    return group;
  }

  void write(Sender& writer) {
    if (writer.open_sends >= kOpenSendsMax) return;
    ScriptedClient& client = writer.client;
    SimRng& rng = client.rng();
    Pipeline pipeline{.group = &current_group(rng.below(kTags))};
    // Commands at the primary's own node take another path than forwarded ones.
    client.pin(rng.chance(300) ? primary_of(pipeline.group->prefix) : std::nullopt);
    constexpr std::array kKinds = {Kind::append, Kind::append, Kind::append, Kind::append,
                                   Kind::get,    Kind::get,    Kind::mget,   Kind::weak_append};
    for (uint64_t left = rng.between(1, rng.chance(150) ? kDepthMax : 3); left > 0; --left) {
      if (rng.chance(80)) {
        Words levels = linearizable_levels(rng);
        // An APPEND at ANY needs the primary and a majority, as at QUORUM.
        if (rng.chance(200)) levels.back() = "ANY";
        pipeline.commands.push_back(std::move(levels));
      }
      add(client, rng.chance(40) ? Kind::transaction : kKinds[rng.below(kKinds.size())], pipeline);
    }
    submit(writer, std::move(pipeline));
  }

  void read_strong(Sender& reader, size_t tag) {
    if (reader.open_sends >= kOpenSendsMax) return;
    Pipeline pipeline{.group = &current_group(tag)};
    reader.client.pin(primary_of(pipeline.group->prefix));
    if (reader.open_sends == 0 && reader.client.rng().chance(30)) reader.client.reconnect();
    add(reader.client, Kind::mget, pipeline);
    submit(reader, std::move(pipeline));
  }

  static void add(ScriptedClient& client, Kind kind, Pipeline& pipeline) {
    Group& group = *pipeline.group;
    std::vector<Words>& commands = pipeline.commands;
    const size_t log = client.rng().below(kLogs);
    const size_t other = (log + 1) % kLogs;
    const size_t id = group.history.begin(client);
    const std::string token = AppendHistory::token_of(id);
    std::vector<AppendHistory::Append>& appends = group.history.at(id).appends;
    switch (kind) {
      case Kind::append:
        appends = {{.log = log}};
        commands.push_back({"APPEND", group.key(log), token});
        break;
      case Kind::weak_append:
        appends = {{.log = log}};
        commands.push_back({"CONSISTENCY", "ONE", "APPEND", group.key(log), token});
        break;
      case Kind::transaction:
        appends = {{.log = log}, {.log = other}};
        commands.insert(commands.end(), {{"MULTI"},
                                         {"APPEND", group.key(log), token},
                                         {"APPEND", group.key(other), token},
                                         {"EXEC"}});
        break;
      case Kind::get:
        commands.push_back({"GET", group.key(log)});
        break;
      case Kind::mget:
        commands.push_back(group.read_all());
        break;
    }
    pipeline.operations.push_back(
        {.kind = kind, .id = id, .log = log, .reply = commands.size() - 1});
  }

  void submit(Sender& sender, Pipeline pipeline) {
    ++sender.open_sends;
    const std::vector<Words> commands = std::exchange(pipeline.commands, {});
    send(sender.client, commands,
         [&sender, pipeline = std::move(pipeline)](const Replies& replies) {
           for (const Sent& sent : pipeline.operations) {
             record(pipeline.group->history, sent, replies[sent.reply]);
           }
           if (--sender.open_sends == 0) roam(sender.client, replies);
         });
  }

  static void record(RecordedHistory& history, const Sent& sent, const Reply& reply) {
    AppendHistory::Entry& entry = history.end(sent.id, reply);
    if (sent.kind == Kind::weak_append) entry.is_final = false;
    if (!reply.is_ok()) return;
    const std::vector<resp::Value>& items = reply.value.items;
    switch (sent.kind) {
      case Kind::append:
        entry.appends[0].length = reply.value.integer;
        break;
      case Kind::weak_append:
        entry.outcome = Outcome::unknown;  // ONE may lose it
        break;
      case Kind::transaction:
        for (size_t i = 0; i < entry.appends.size(); ++i) {
          entry.appends[i].length = i < items.size() ? items[i].integer : 0;
        }
        break;
      case Kind::get:
        entry.reads = {{.log = sent.log, .content = reply.value.text}};
        break;
      case Kind::mget:
        entry.reads = logs_in(reply);
        break;
    }
  }

  [[nodiscard]] static std::vector<AppendHistory::Read> logs_in(const Reply& mget) {
    const std::vector<resp::Value>& items = mget.value.items;
    std::vector<AppendHistory::Read> reads;
    reads.reserve(kLogs);
    for (size_t log = 0; log < kLogs; ++log) {
      reads.push_back({.log = log, .content = log < items.size() ? items[log].text : "missing"});
    }
    return reads;
  }

  std::deque<Sender> senders_;
  std::map<std::string, Group> groups_;  // by prefix
};

}  // namespace

extern constexpr ScenarioRow kPipelinesScenario = {
    .name = "pipelines",
    .help = "deep pipelines and STRONG readers on one partition: in order, once, never stale",
    .permille = 350,
    .make = &make_scenario<PipelinesScenario>};

}  // namespace quoris::sim
