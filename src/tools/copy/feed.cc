#include "tools/copy/feed.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/join_strings.h"
#include "resp/refusals.h"

namespace quoris::tools::copying {

namespace {

Client::Options feed_options(const Client& master) {
  Client::Options options = master.options().at(master.address());
  options.patience_us = 0;
  return options;
}

}  // namespace

Status try_transaction(Client& master) {
  const auto replies = master.pipeline(2, [](Connection& connection) {
    connection.send({"MULTI"});
    connection.send({"EXEC"});
  });
  if (!replies) return replies.error();
  for (const resp::Value& reply : *replies) {
    const std::string_view error = resp::error_in(reply);
    if (!error.empty()) return Error{Errc::unsupported, fmt::format("a transaction: {}", error)};
  }
  return ok();
}

Feed::Feed(const Client& master, const KeySelection& selection, Marks& marks)
    : client_(master.edge(), feed_options(master), master.on_wait()),
      selection_(selection),
      marks_(marks) {}

Status Feed::open(FeedKind kind) {
  Status done = client_.retry([this](Connection& connection) {
    connection_ = &connection;
    connection.listen([this](resp::Value& value) { on_value(value); });
    return ok();
  });
  if (!done) return done;
  if (kind == FeedKind::events) return call({"PSUBSCRIBE", "__key*@*__:*"});
  // REDIRECT would need a second connection, which a load balancer may send to another node.
  done = call({"HELLO", "3"});
  if (done) done = call({"CLIENT", "TRACKING", "ON", "BCAST"});
  return done ? call({"SUBSCRIBE", "__redis__:invalidate"}) : done;
}

Status Feed::call(std::initializer_list<std::string_view> words) {
  reply_.reset();
  connection_->send(words);
  if (!connection_->wait_until([this] { return reply_.has_value(); })) {
    return connection_->close("the feed is closed");
  }
  const std::string_view error = resp::error_in(*reply_);
  if (error.empty()) return ok();
  return Error{client_.is_transient(error) ? Errc::io : Errc::unsupported,
               fmt::format("{}: {}", join_strings(words, " "), error)};
}

void Feed::mark(std::string name) {
  if (selection_.matches(name)) marks_.add(std::move(name));
}

void Feed::on_value(resp::Value& value) {
  std::vector<resp::Value>& items = value.items;
  if (items.size() == 2 && items[0].text == "invalidate") {
    has_flushed_ |= items[1].kind == resp::Value::Kind::null;
    for (resp::Value& name : items[1].items) mark(std::move(name.text));
  } else if (items.size() == 4 && items[0].text == "pmessage") {
    on_event(items[2].text, std::move(items[3].text));
  } else if (items.empty() || items[0].text != "message") {
    reply_ = std::move(value);
  }
}

void Feed::on_event(std::string_view channel, std::string message) {
  std::string key = std::move(message);
  std::string event(channel.substr(channel.find(':') + 1));
  if (channel.starts_with("__keyspace@")) key.swap(event);
  if (key == probe_key_) {
    awaited_events_.erase(event);
  } else if (event != "keymiss") {  // our own reads would mark a missing key forever
    mark(std::move(key));
  }
}

Status Feed::probe_events(Client& master, const std::string& key) {
  const std::vector<std::vector<std::string_view>> writes = {
      {"set", key, "1"},       {"rpush", key, "1"},     {"sadd", key, "1"},
      {"hset", key, "1", "1"}, {"zadd", key, "1", "1"}, {"xadd", key, "*", "1", "1"}};
  // Behind a refused MULTI, the writes would run one by one, and might leave the key behind.
  if (Status allowed = try_transaction(master); !allowed) return allowed;
  probe_key_ = key;
  awaited_events_ = {"del"};
  for (const auto& words : writes) awaited_events_.emplace(words.front());
  const auto replies = master.pipeline(2 * writes.size() + 2, [&](Connection& connection) {
    connection.send({"MULTI"});
    for (const auto& words : writes) {
      connection.send(words);
      connection.send({"DEL", key});
    }
    connection.send({"EXEC"});
  });
  if (!replies) return replies.error();
  for (const resp::Value& reply : *replies) {
    const std::string_view error = resp::error_in(reply);
    if (!error.empty()) return Error{Errc::unsupported, fmt::format("the probe key: {}", error)};
  }
  // Behind a proxy or in a Quoris cluster, the events may come after the reply to PING.
  constexpr int kAttempts = 20;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (Status synced = sync(); !synced || awaited_events_.empty()) return synced;
    master.edge().pause(50'000);
  }
  return Error{Errc::unsupported,
               fmt::format("no keyspace event for {}; set notify-keyspace-events to EA",
                           join_strings(awaited_events_, ", "))};
}

}  // namespace quoris::tools::copying
