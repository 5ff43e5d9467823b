// Scenario: queries on hashes and JSON documents, while indexes are created and dropped.
//
// Each group of documents is a register that transactions write and queries read. Its history must
// be linearizable, so a query is complete and current, and shows no write that is lost or undone. A
// query shows all documents of a group or none, and the writes of its own transaction. The
// existence of each index is a register too. A fault point makes indexes fail for memory, on some
// nodes or on all. Their queries then get -OOM, and they must be built again before the end.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "cluster/data/transport/peers.h"
#include "search/engine/errors.h"
#include "sim/scenarios/indexes/index_commands.h"
#include "sim/scenarios/indexes/register_history.h"
#include "sim/scenarios/transactions/transaction_scenario.h"

namespace quoris::sim {

namespace {

class IndexesScenario final : public TransactionScenario {
 public:
  explicit IndexesScenario(const Context& context)
      : TransactionScenario(context, "indexes"), rng_(context.world.rng_for("indexes")) {}

  void start() override {
    constexpr uint64_t kBurstGapMaxUs = 200'000;
    for (size_t i = 0; i < kWorkers; ++i) {
      senders_.push_back(&add_client());
      senders_.back()->set_setup({linearizable_levels(rng_)});
    }
    repeat(*senders_[0], kBurstGapMaxUs, [this] { send_burst(); });
    change_definitions(add_client());
  }

  // A new index shows what the keys really hold.
  void audit() override {
    Pipeline reads;
    for (const bool is_json : {false, true}) {
      Atom atom;
      const std::string name = "audit";
      atom.add(draw_index_definition(rng_, name, is_json));
      for (const auto& entry : rounds_) add_query(atom, name, is_json, entry.first);
      atom.add({"FT.DROPINDEX", name});
      reads.add_multi(atom.commands, handler_of(atom));
    }
    read_pipeline_at_end(reads, [this] { check_histories(); });
  }

 private:
  struct Group : DocumentGroup {
    RegisterHistory history = {};
    bool was_written = false;
    std::string tear = {};  // the first one
  };

  struct Definition {
    std::string name;
    RegisterHistory history = {};
    bool is_gone = false;
  };

  // Commands that run atomically. Each handler gets its command's part of the reply.
  struct Atom {
    using Handler = std::function<void(const Reply&, uint64_t lane)>;

    std::vector<Words> commands;
    std::vector<Handler> handlers;
    uint64_t lane = 0;  // shared by the atoms that must run in the order sent

    void add(Words command, Handler handler = {}) {
      commands.push_back(std::move(command));
      handlers.push_back(std::move(handler));
    }
  };

  [[nodiscard]] bool is_predicted_error(const Reply& reply) const override {
    if (reply.value.text.starts_with(search::engine_errors::kDoesNotFit)) {
      QUORIS_REACHED("sim: a transaction queries a failed index");
      return true;
    }
    return is_unknown_index(reply.value) ||
           reply.value.text.find("not enough memory") != std::string::npos;
  }

  // --- sending

  void send_burst() {
    const World::Options& options = world().options();
    const uint64_t hop_us = options.link.latency_us + options.link.jitter_us;
    const uint64_t burst_us = 12 * hop_us + 2 * options.disk_latency_us;
    for (ScriptedClient* const client : senders_) {
      pause(*client, burst_us, [this, client] { send_request(*client, client == senders_[0]); });
    }
  }

  // One client only reads, so that no write holds it up at a deposed primary.
  void send_request(ScriptedClient& client, bool is_reader) {
    if (!client.is_idle() || !has_created_) return;
    Pipeline pipeline;
    if (!is_reader && rng_.chance(600)) {
      Group& group = draw_writable_group();
      add_write(pipeline, group);
      return submit(client, pipeline, [this, &group] { query_at_once(group); });
    }
    Atom atom;
    do {
      add_query(atom, rng_.chance(500),
                current_round() - (current_round() > 0 && rng_.chance(150)));
    } while (rng_.chance(150));
    add_atom(pipeline, atom, {});
    submit(client, pipeline);
  }

  // Some nodes have yet to apply the write that has just been answered.
  void query_at_once(const Group& group) {
    ScriptedClient& client = *senders_[rng_.below(senders_.size())];
    if (!client.is_idle() || is_finished()) return;
    Atom atom;
    add_query(atom, group.is_json, group.round);
    Pipeline pipeline;
    add_atom(pipeline, atom, {});
    submit(client, pipeline);
  }

  void submit(ScriptedClient& client, const Pipeline& pipeline, const Step& then = {}) {
    send(client, pipeline.commands(), [&client, pipeline, then](const Replies& replies) {
      pipeline.handle(replies);
      roam(client, replies);
      if (client.rng().chance(50)) client.reconnect();
      if (then) then();
    });
  }

  void add_atom(Pipeline& pipeline, const Atom& atom, Words keys) {
    if (atom.commands.size() == 1 && rng_.chance(850)) {
      return pipeline.add(atom.commands[0],
                          [atom](const Reply& reply) { atom.handlers[0](reply, atom.lane); });
    }
    // Later commands may overtake a script that is redirected.
    if (atom.lane != 0 || rng_.chance(600))
      return pipeline.add_multi(atom.commands, handler_of(atom));
    // A new script with one key begins at that key's primary, and may be undone there.
    if (rng_.chance(500)) keys.resize(1, "indexes-script");
    pipeline.add(index_script(atom.commands, keys, rng_.below(30)), handler_of(atom));
  }

  [[nodiscard]] Pipeline::Handler handler_of(const Atom& atom) {
    return [this, atom](const Reply& reply) {
      if (reply.is_ok() && reply.value.items.size() != atom.handlers.size()) {
        return complain(fmt::format("a transaction replies {}", reply_text(reply.value)));
      }
      const uint64_t lane = atom.lane != 0 ? atom.lane : ++numbers_;
      Reply part = reply;
      for (size_t i = 0; i < atom.handlers.size(); ++i) {
        if (reply.is_ok()) {
          part.value = reply.value.items[i];
          part.outcome = part.code().empty() ? Outcome::ok : Outcome::refused;
          if (!part.is_ok() && !is_predicted_error(part)) {
            complain(fmt::format("{} fails inside a transaction: {} ({})", atom.commands[i][0],
                                 part.value.text, describe(reply)));
          }
        }
        if (atom.handlers[i]) atom.handlers[i](part, lane);
      }
    };
  }

  // --- documents

  std::deque<Group>& groups_of(uint64_t round) {
    constexpr size_t kGroups = 6;
    std::deque<Group>& groups = rounds_[round];
    while (groups.size() < kGroups) {
      groups.push_back({draw_document_group(rng_, round, groups.size())});
    }
    return groups;
  }

  Group& draw_writable_group() {
    std::deque<Group>& groups = groups_of(current_round());
    while (true) {
      Group& group = groups[rng_.below(groups.size())];
      if (!std::exchange(group.was_written, true) || group.style != Group::Style::expiring) {
        return group;
      }
    }
  }

  void add_write(Pipeline& pipeline, Group& group) {
    if (group.style == Group::Style::replaced && rng_.chance(200)) {
      return pipeline.add(renaming_script(group),
                          [&group](const Reply& reply) { group.history.add_write(reply, "", 0); });
    }
    const DocumentWrite write = draw_document_write(rng_, group, ++numbers_);
    Atom atom;
    if (rng_.chance(100)) add_query(atom, group.is_json, group.round);
    for (const Words& command : write.commands) atom.add(command);
    atom.handlers.back() = [&group, write](const Reply& reply, uint64_t lane) {
      group.history.add_write(reply, write.value, lane, write.ttl_us);
    };
    const bool is_undone = rng_.chance(60);
    if (is_undone || rng_.chance(200)) add_query(atom, group.is_json, group.round);
    if (is_undone) {
      if (rng_.chance(300)) atom.add({"FT.DROPINDEX", draw_definition(group.is_json).name, "DD"});
      return pipeline.add(index_script(atom.commands, group.keys, 0, true));
    }
    if (rng_.chance(800)) return add_atom(pipeline, atom, group.keys);
    // A pipeline of a write and a query, in either order.
    Atom other;
    add_query(other, group.is_json, group.round);
    other.lane = atom.lane = ++numbers_;
    if (rng_.chance(300)) std::swap(atom, other);
    add_atom(pipeline, atom, {});
    add_atom(pipeline, other, {});
  }

  // --- queries

  // Mostly the newest index, but also one that is being dropped.
  Definition& draw_definition(bool is_json) {
    std::deque<Definition>& all = definitions_[is_json];
    size_t index = all.size() - 1;
    while (index > 0 && rng_.chance(all[index].is_gone ? 900 : 250)) --index;
    return all[index];
  }

  void add_query(Atom& atom, bool is_json, uint64_t round) {
    Definition& definition = draw_definition(is_json);
    add_query(atom, definition.name, is_json, round, &definition);
  }

  void add_query(Atom& atom, const std::string& index, bool is_json, uint64_t round,
                 Definition* definition = nullptr) {
    const Words query = draw_index_query(rng_, index, round);
    atom.add(query, [this, query, is_json, round, definition](const Reply& reply, uint64_t lane) {
      if (definition != nullptr && (reply.is_ok() || is_unknown_index(reply.value))) {
        definition->history.add_read(reply, reply.is_ok() ? "exists" : "", lane);
      }
      if (!reply.is_ok()) return;
      auto found = found_documents(query, reply.value);
      for (Group& group : groups_of(round)) {
        if (found && group.is_json == is_json) take_group(group, *found, reply, lane);
      }
      if (found && found->empty()) return;
      complain(fmt::format("{} {} has a wrong total or wrong keys: {} ({})", query[0], query[2],
                           reply_text(reply.value), describe(reply)));
    });
  }

  // Records a read of the group, and removes its documents from `found`.
  static void take_group(Group& group, std::map<std::string, std::string>& found,
                         const Reply& reply, uint64_t lane) {
    Words values;
    for (const std::string& key : group.keys) {
      values.push_back(found[key]);
      found.erase(key);
    }
    if (!values[0].empty()) QUORIS_REACHED("sim: a query finds a document");
    if (values == Words(values.size(), values[0])) {
      group.history.add_read(reply, values[0], lane);
    } else if (group.tear.empty()) {
      group.tear = fmt::format("a query shows half a transaction: {} ({})", reply_text(reply.value),
                               describe(reply));
    }
  }

  // --- definitions

  void change_definitions(ScriptedClient& client) {
    constexpr uint64_t kPauseMaxUs = 3'000'000;
    Pipeline pipeline;
    for (const bool is_json : {false, true}) {
      if (!has_created_ || rng_.chance(500)) add_creation(pipeline, is_json);
      add_drops(pipeline, is_json);
    }
    pipeline.add({"FT._LIST"});
    submit(client, pipeline, [this, &client] {
      pause(client, has_created_ ? kPauseMaxUs : kPauseMaxUs / 10,
            [this, &client] { change_definitions(client); });
    });
  }

  void add_creation(Pipeline& pipeline, bool is_json) {
    Definition& made =
        definitions_[is_json].emplace_back(Definition{.name = fmt::format("index{}", ++numbers_)});
    Atom atom;
    atom.add(draw_index_definition(rng_, made.name, is_json),
             [this, &made](const Reply& reply, uint64_t lane) {
               made.history.add_write(reply, "exists", lane);
               made.is_gone = reply.outcome == Outcome::refused;
               has_created_ = has_created_ || reply.is_ok();
             });
    if (rng_.chance(300)) add_query(atom, made.name, is_json, current_round(), &made);
    if (rng_.chance(200)) atom.add({"FT.ALTER", made.name, "SCHEMA", "ADD", "$.more", "TAG"});
    add_atom(pipeline, atom, {});
  }

  // Keeps the two newest indexes.
  void add_drops(Pipeline& pipeline, bool is_json) {
    std::deque<Definition>& all = definitions_[is_json];
    auto left = std::ranges::count(all, false, &Definition::is_gone);
    for (Definition& old : all) {
      if (old.is_gone || left-- <= 2) continue;
      Atom atom;
      atom.add({"FT.DROPINDEX", old.name}, [&old](const Reply& reply, uint64_t lane) {
        old.history.add_write(reply, "", lane);
        if (is_unknown_index(reply.value)) old.history.add_read(reply, "", lane);
        old.is_gone = reply.is_ok() || is_unknown_index(reply.value);
      });
      if (rng_.chance(200)) add_query(atom, old.name, is_json, current_round(), &old);
      add_atom(pipeline, atom, {});
    }
  }

  // --- the verdict

  void check_histories() {
    for (const auto& [round, groups] : rounds_) {
      for (const Group& group : groups) {
        complain_unless_torn(group.keys, group.history.period(), group.tear);
        check_register_history(group.keys, group.history, group.style == Group::Style::expiring);
      }
    }
    for (const auto& [is_json, all] : definitions_) {
      for (const Definition& one : all) check_register_history({one.name}, one.history, false);
    }
  }

  void check_register_history(const Words& keys, const RegisterHistory& history, bool expires) {
    const std::optional<uint64_t> slack_us = context().time.expiry_slack_us();
    const LinearizabilityVerdict verdict = history.check(slack_us.value_or(0));
    if (verdict.outcome == Linearizability::undecided) note_undecided();
    if (verdict.outcome != Linearizability::broken) return;
    if (excuse_if(expires && !slack_us, Excuse::indexes_clocks)) return;
    complain_unless_any_lost(keys, history.period(),
                             "the queries are not linearizable: " + verdict.explanation);
  }

  SimRng rng_;
  std::vector<ScriptedClient*> senders_;
  std::map<uint64_t, std::deque<Group>> rounds_;
  std::map<bool, std::deque<Definition>> definitions_;  // those on JSON under `true`
  uint64_t numbers_ = 0;                                // for values, lanes and names
  bool has_created_ = false;
};

void configure_indexes(SimRng& rng, SimOptions& options) {
  if (options.has_fault_points && rng.chance(600)) {
    options.favoured_fault_points.push_back(data::kLateFramesPoint);
  }
  options.settings.emplace_back("script-memory-limit", "2mb");
  options.think_us *= 4;  // leaves more of the CPU to this scenario
}

}  // namespace

extern constexpr ScenarioRow kIndexesScenario = {
    .name = "indexes",
    .help = "queries are complete and current, and each node's indexes match its keys",
    .permille = 120,
    .configure = &configure_indexes,
    .make = &make_scenario<IndexesScenario>};

}  // namespace quoris::sim
