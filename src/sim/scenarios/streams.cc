// Scenario: producers add entries to a stream, and the consumers of one group read and acknowledge
// them.
//
//  - XADD and XRANGE are linearizable (AppendHistory). Ids grow, and an entry keeps its id.
//  - The group gets the entries in order and without gaps, and no entry is delivered twice as new.
//  - A delivered entry is pending for its consumer until XACK, and not afterwards. Each XREADGROUP
//    uses a consumer name of its own, so the pending list shows what an uncertain one has taken.
// A new stream begins every few seconds, which keeps reads short and excuses narrow.
#include <fmt/format.h>

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class StreamsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "streams"; }

  void start() override {
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& client = add_client();
      client.set_setup({linearizable_levels(client.rng())});
      pause(client, kPauseMaxUs,
            [this, &client, i] { i % 2 == 0 ? produce(client) : consume(client); });
    }
  }

  void audit() override {
    std::vector<Words> reads;
    for (const auto& [round, stream] : streams_) {
      reads.push_back({"XRANGE", stream.key, "-", "+"});
      reads.push_back({"EVAL_RO", kPendingScript, "1", stream.key});
    }
    read_at_end(reads, [this](const Replies& replies) {
      size_t at = 0;
      for (auto& [round, stream] : streams_) {
        check(stream, replies[at], replies[at + 1]);
        at += 2;
      }
    });
  }

 private:
  static constexpr size_t kClients = 4;
  static constexpr uint64_t kRoundUs = 3'000'000;
  static constexpr uint64_t kPauseMaxUs = 120'000;

  // The group may never have been created.
  static constexpr const char* kPendingScript =
      "local pending = redis.pcall('XPENDING', KEYS[1], 'group', '-', '+', 100000) "
      "return pending.err and {} or pending";

  // One XREADGROUP, and the XACK of what it returned. Its index is its consumer's name.
  struct Delivery {
    Reply read = {};
    std::vector<std::string> ids = {};
    Outcome ack = Outcome::refused;  // also if there was no XACK
  };

  struct Stream {
    std::string key;
    RecordedHistory history;
    std::map<std::string, std::string> ids;  // by token
    std::deque<Delivery> deliveries;
    std::string violation;  // the first one that only a loss can excuse

    void note_id(const std::string& token, const std::string& id) {
      const std::string& known = ids.try_emplace(token, id).first->second;
      if (known == id || !violation.empty()) return;
      violation = fmt::format("entry {} has the ids {} and {}", token, known, id);
    }
  };

  [[nodiscard]] Stream& current_stream() {
    const uint64_t round = world().now_us() / kRoundUs;
    Stream& stream = streams_[round];
    stream.key = fmt::format("stream:{}", round);
    return stream;
  }

  void produce(ScriptedClient& client) {
    Stream& stream = current_stream();
    std::vector<Words> commands;
    std::vector<size_t> operations;
    for (uint64_t left = client.rng().between(1, 2); left > 0; --left) {
      operations.push_back(stream.history.begin(client, {{.log = 0}}));
      commands.push_back(
          {"XADD", stream.key, "*", "t", AppendHistory::token_of(operations.back())});
    }
    if (client.rng().chance(80)) {
      operations.push_back(stream.history.begin(client));
      commands.push_back({"XRANGE", stream.key, "-", "+"});
    }
    send(client, commands, [this, &client, &stream, operations](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) {
        AppendHistory::Entry& entry = stream.history.end(operations[i], replies[i]);
        if (!replies[i].is_ok()) continue;
        if (entry.appends.empty()) {
          entry.reads = {{.log = 0, .content = tokens_in(stream, replies[i].value)}};
        } else {
          stream.note_id(AppendHistory::token_of(operations[i]), replies[i].value.text);
        }
      }
      roam(client, replies);
      pause(client, kPauseMaxUs, [this, &client] { produce(client); });
    });
  }

  void consume(ScriptedClient& client) {
    SimRng& rng = client.rng();
    Stream& stream = current_stream();
    Words command = {"XREADGROUP", "GROUP",
                     "group",      std::to_string(stream.deliveries.size()),
                     "COUNT",      std::to_string(rng.between(1, 6))};
    if (rng.chance(700)) command.insert(command.end(), {"BLOCK", rng.chance(800) ? "200" : "1500"});
    command.insert(command.end(), {"STREAMS", stream.key, ">"});
    Delivery& delivery = stream.deliveries.emplace_back();
    send(client, {command}, [this, &client, &stream, &delivery](const Replies& replies) {
      const Reply& reply = delivery.read = replies[0];
      stream.history.period.add(reply);
      if (reply.code() == "NOGROUP") return create_group(client, stream);
      if (!reply.value.items.empty()) {
        const resp::Value& entries = reply.value.items[0].items.at(1);
        static_cast<void>(tokens_in(stream, entries));
        for (const resp::Value& entry : entries.items) delivery.ids.push_back(entry.items[0].text);
      }
      if (delivery.ids.empty() || client.rng().chance(200)) return consume_later(client, replies);
      acknowledge(client, stream, delivery);
    });
  }

  void create_group(ScriptedClient& client, Stream& stream) {
    send(client, {{"XGROUP", "CREATE", stream.key, "group", "0", "MKSTREAM"}},
         [this, &client](const Replies& replies) { consume_later(client, replies); });
  }

  void acknowledge(ScriptedClient& client, Stream& stream, Delivery& delivery) {
    Words command = {"XACK", stream.key, "group"};
    command.insert(command.end(), delivery.ids.begin(), delivery.ids.end());
    send(client, {command}, [this, &client, &stream, &delivery](const Replies& replies) {
      const Reply& reply = replies[0];
      stream.history.period.add(reply);
      delivery.ack = reply.outcome;
      const auto count = static_cast<size_t>(reply.value.integer);
      if (reply.is_ok() && count != delivery.ids.size() && stream.violation.empty()) {
        stream.violation = fmt::format("XACK finds {} of {} delivered entries pending ({})", count,
                                       delivery.ids.size(), describe(reply));
      }
      consume_later(client, replies);
    });
  }

  void consume_later(ScriptedClient& client, const Replies& last) {
    roam(client, last);
    pause(client, kPauseMaxUs, [this, &client] { consume(client); });
  }

  // Returns the tokens of a list of entries, and checks their ids.
  [[nodiscard]] std::string tokens_in(Stream& stream, const resp::Value& entries) {
    std::string tokens;
    std::pair<int64_t, int64_t> last;
    for (const resp::Value& entry : entries.items) {
      const std::string& id = entry.items.at(0).text;
      const std::string& token = entry.items.at(1).items.at(1).text;
      const size_t dash = id.find('-');
      const std::pair parts(parse_int64(id.substr(0, dash)).value_or(0),
                            parse_int64(id.substr(dash + 1)).value_or(0));
      if (parts <= std::exchange(last, parts)) {
        complain(fmt::format("{}: id {} follows one that is not smaller", stream.key, id));
      }
      stream.note_id(token, id);
      tokens += token;
    }
    return tokens;
  }

  void check(Stream& stream, const Reply& range, const Reply& pending) {
    stream.history.add_final(range, {{.log = 0, .content = tokens_in(stream, range.value)}});
    if (!check_history(stream.key, stream.history)) return;
    if (stream.violation.empty())
      stream.violation = check_group(stream, range.value, pending.value);
    complain_unless_lost(stream.key, stream.history.period, stream.violation);
  }

  // Returns the violation, or an empty string.
  [[nodiscard]] static std::string check_group(const Stream& stream, const resp::Value& range,
                                               const resp::Value& pending_list) {
    std::map<std::string, size_t> pending;  // consumers, by id
    for (const resp::Value& row : pending_list.items) {
      const std::string& id = row.items.at(0).text;
      if (row.items.at(3).integer != 1) return fmt::format("{} was delivered again", id);
      pending[id] = static_cast<size_t>(parse_int64(row.items[1].text).value_or(0));
    }
    std::map<std::string, size_t> delivered;  // likewise
    for (size_t consumer = 0; consumer < stream.deliveries.size(); ++consumer) {
      const Delivery& delivery = stream.deliveries[consumer];
      for (const std::string& id : delivery.ids) {
        const bool is_new = delivered.emplace(id, consumer).second;
        if (is_new && delivery.ack != (pending.contains(id) ? Outcome::ok : Outcome::refused))
          continue;
        const char* const state = pending.contains(id) ? "is pending after XACK" : "is not pending";
        return fmt::format("{} {} ({})", id, is_new ? state : "was delivered twice as new",
                           describe(delivery.read));
      }
    }
    for (const auto& [id, consumer] : pending) {
      const Reply& read = stream.deliveries.at(consumer).read;
      const auto [known, is_unreported] = delivered.emplace(id, consumer);
      if (is_unreported ? read.outcome == Outcome::unknown : known->second == consumer) continue;
      return fmt::format("{} is pending for a read that did not get it ({})", id, describe(read));
    }
    for (size_t i = 0; i < delivered.size(); ++i) {
      if (i == range.items.size()) return "a delivered entry is not in the stream";
      const std::string& id = range.items[i].items[0].text;
      if (!delivered.contains(id)) return fmt::format("the group has skipped {}", id);
    }
    return {};
  }

  std::map<uint64_t, Stream> streams_;  // by round
};

}  // namespace

extern constexpr ScenarioRow kStreamsScenario = {
    .name = "streams",
    .help = "XADD, XREADGROUP and XACK: ids grow, entries stay, each is delivered once",
    .permille = 200,
    .make = &make_scenario<StreamsScenario>};

}  // namespace quoris::sim
