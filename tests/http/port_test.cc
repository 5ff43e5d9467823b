// HTTP over a whole node in memory.
#include "http/port.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <string_view>

#include "http/connection.h"
#include "http/encodings.h"
#include "tests/server/node_fixture.h"

namespace quoris::http::port_test {
namespace {

class Client;

// A node with a port for HTTP before it, as the program joins them.
struct Place {
  Place()
      : port({.clock = node.node().runtime().env().clock,
              .timers = node.node().runtime().env().timers,
              .clients = node.node().connections().clients(),
              .node = node.node(),
              .facts = [this] { return facts; },
              .probe_readiness = [this] { return unready; }}) {}

  void turn() {
    do {
      port.run_turn();
    } while (port.wants_turn());
  }

  void advance_ms(uint64_t ms) {
    node.advance_ms(ms);
    turn();
  }

  server::TestNode node;
  Port::Facts facts{.body_max = 1000};
  std::string unready;
  Port port;
};

class Client {
 public:
  explicit Client(Place& place, bool is_local = true)
      : place_(place), record_(std::make_shared<server::MemoryStream::Record>()) {
    record_->local = is_local;
    handler_ = place.port.accept(std::make_unique<server::MemoryStream>(record_));
  }

  void send(std::string_view bytes) {
    while (!bytes.empty() && !record_->closed_after_write) {
      const std::span<char> room = handler_->read_buffer();
      if (room.empty()) return;
      const size_t count = std::min(room.size(), bytes.size());
      std::copy_n(bytes.data(), count, room.data());
      bytes.remove_prefix(count);
      handler_->on_read(count);
    }
  }

  // All that was answered, after what was sent has been served.
  [[gnu::noinline]] std::string received() {
    place_.turn();
    return std::exchange(record_->received, {});
  }

  std::string ask(std::string_view line, std::string_view headers = "",
                  std::string_view body = "") {
    send(fmt::format("{} HTTP/1.1\r\nHost: localhost\r\n{}Content-Length: {}\r\n\r\n{}", line,
                     headers, body.size(), body));
    return received();
  }

  std::string command(std::string_view json) {
    return ask("POST /commands", "Content-Type: application/json\r\n", json);
  }

  // A slow reader takes all that waits, and reads at full speed from now on.
  void drain() {
    record_->takes_nothing = false;
    record_->stuck = 0;
    handler_->on_drained();
  }

  void hang_up() { handler_->on_closed(); }

  [[nodiscard]] bool end_input() { return handler_->on_end(); }

  [[nodiscard]] server::MemoryStream::Record& stream() { return *record_; }

 private:
  Place& place_;
  std::shared_ptr<server::MemoryStream::Record> record_;
  StreamHandler* handler_;
};

int status_of(std::string_view answer) {
  return answer.size() < 12 ? 0 : std::stoi(std::string(answer.substr(9, 3)));
}

std::string body_of(std::string_view answer) {
  return std::string(answer.substr(std::min(answer.size(), answer.find("\r\n\r\n") + 4)));
}

bool has(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

TEST_CASE("http: a key is written, read and removed, whatever its bytes are", "[http]") {
  Place place;
  Client client(place);
  const std::string value("a\0\r\n\xff", 5);
  CHECK(status_of(client.ask("PUT /keys/a%2F%00%FF", "", value)) == 204);
  const std::string found = client.ask("GET /keys/a%2F%00%FF");
  CHECK(status_of(found) == 200);
  CHECK(body_of(found) == value);
  CHECK(has(found, "Content-Type: application/octet-stream\r\n"));
  CHECK(has(found, "X-Content-Type-Options: nosniff\r\n"));
  CHECK(body_of(client.ask("GET /keys/a%2F%00%FF", "Accept: application/json\r\n")) ==
        "{\"type\":\"string\",\"value\":{\"base64\":\"YQANCv8=\"}}\n");
  const std::string head = client.ask("HEAD /keys/a%2F%00%FF");
  CHECK(has(head, "Content-Length: 5\r\n"));
  CHECK(body_of(head).empty());
  CHECK(status_of(client.ask("DELETE /keys/a%2F%00%FF")) == 204);
  CHECK(status_of(client.ask("DELETE /keys/a%2F%00%FF")) == 404);
  const std::string missing = client.ask("GET /keys/a%2F%00%FF");
  CHECK(status_of(missing) == 404);
  CHECK(has(missing, "\"code\":\"NOTFOUND\""));
}

TEST_CASE("http: a value of any length comes back whole", "[http]") {
  Place place;
  place.facts.body_max = 10'000'000;
  Client client(place);
  for (const size_t length : {0U, 1U, 600U, 16'384U, 70'000U, 3'000'000U}) {
    std::string value;
    while (value.size() < length) value += fmt::format("{} ", value.size());
    CHECK(status_of(client.ask("PUT /keys/a", "", value)) == 204);
    CHECK((body_of(client.ask("GET /keys/a")) == value));
  }
}

TEST_CASE("http: a time to live goes in and comes out", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("PUT /keys/a?ttl=60", "", "v")) == 204);
  CHECK(has(client.ask("GET /keys/a"), "\r\nTTL: 60\r\n"));
  CHECK(status_of(client.ask("PUT /keys/a", "TTL: 30\r\n", "v")) == 204);
  CHECK(has(client.ask("GET /keys/a", "Accept: application/json\r\n"), "\"ttl\":30}"));
  CHECK(status_of(client.ask("PUT /keys/a", "Content-Type: application/json\r\n",
                             R"({"value": 1.50, "ttl": 0.5, "consistency": "one"})")) == 204);
  CHECK(body_of(client.ask("GET /keys/a")) == "1.50");
  place.advance_ms(600);
  CHECK(status_of(client.ask("GET /keys/a")) == 404);
  for (const char* ttl : {"0", "-1", "x", "nan", "1e300"}) {
    CHECK(status_of(client.ask(fmt::format("PUT /keys/a?ttl={}", ttl), "", "v")) == 400);
  }
  CHECK(status_of(client.ask("GET /keys/a?consistency=most")) == 400);
}

TEST_CASE("http: TTLs that disagree are refused", "[http]") {
  Place place;
  Client client(place);
  CHECK(has(client.ask("PUT /keys/a?ttl=60", "TTL: 30\r\n", "v"),
            "'TTL' conflicts with the parameter 'ttl'"));
  CHECK(status_of(client.ask("PUT /keys/a", "TTL: 30\r\nTTL: 60\r\n", "v")) == 400);
  CHECK(status_of(client.ask("PUT /keys/a", "TTL:\r\n", "v")) == 400);
  CHECK(status_of(client.ask("GET /keys/a")) == 404);
  CHECK(status_of(client.ask("PUT /keys/a?ttl=60", "TTL: 60.0\r\n", "v")) == 204);
}

TEST_CASE("http: a key is written only if it is there, or isn't", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("PUT /keys/a", "If-Match: *\r\n", "0")) == 412);
  CHECK(status_of(client.ask("PUT /keys/a", "If-None-Match: *\r\n", "1")) == 204);
  CHECK(status_of(client.ask("PUT /keys/a", "If-None-Match: *\r\n", "2")) == 412);
  CHECK(status_of(client.ask("PUT /keys/a", "If-Match: \"tag\"\r\n", "3")) == 400);
  CHECK(body_of(client.ask("GET /keys/a")) == "1");
}

TEST_CASE("http: DELETE honours If-Match and If-None-Match", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("DELETE /keys/a", "If-Match: *\r\n")) == 412);
  CHECK(status_of(client.ask("DELETE /keys/a", "If-None-Match: *\r\n")) == 404);
  client.ask("PUT /keys/a", "", "v");
  CHECK(status_of(client.ask("DELETE /keys/a", "If-None-Match: *\r\n")) == 412);
  for (const char* header :
       {"If-Match: \"tag\"\r\n", "If-Match:\r\n", "If-Match: *\r\nIf-None-Match: *\r\n"}) {
    CHECK(status_of(client.ask("DELETE /keys/a", header)) == 400);
  }
  CHECK(status_of(client.ask("DELETE /keys/a", "If-Match: *\r\n")) == 204);
}

TEST_CASE("http: unknown parameters and fields get a 400 that names them", "[http]") {
  struct Case {
    std::string_view line;
    std::string_view json;
    std::string_view named;
  };

  Place place;
  for (const Case& bad : std::initializer_list<Case>{
           {"PUT /keys/a?ex=60", R"({"value":1})", "'ex'"},
           {"PUT /keys/a?_=1", R"({"value":1})", "'_'"},
           {"PUT /keys/a?ttl=1&ttl=2", R"({"value":1})", "'ttl' is given twice"},
           {"PUT /keys/a", R"({"value":1,"TTL":60})", "'TTL'"},
           {"PUT /keys/a", R"({"value":1,"value":2})", "'value' is given twice"},
           {"PUT /keys/a", R"({"value":1,"ttl":true})", "ttl must be a positive number"},
           {"PUT /keys/a", R"({"value":1,"consistency":["all"]})", "consistency must be any"},
           {"PUT /keys/a?ttl=", R"({"value":1,"ttl":5})", "'ttl' is empty"},
           {"PUT /keys/a", R"({"value":1,"ttl":""})", "ttl must be a positive number"},
           {"GET /keys/a?consistency=", "", "'consistency' is empty"},
           {"DELETE /keys/a?consistency", "", "'consistency' is empty"},
           {"GET /keys/a?consistancy=all", "", "'consistancy'"},
           {"GET /keys?pattern=a*", "", "'pattern'"},
           {"DELETE /keys/a?ttl=5", "", "'ttl'"},
           {"DELETE /keys/a", R"({"consistency":"all"})", "'consistency'"},
           {"POST /commands?db=1", R"(["SET","a",1])", "'db'"},
           {"POST /admin/leave", R"({"node":"n","force":true})", "'force'"}}) {
    CAPTURE(bad.line, bad.json);
    const std::string answer =
        Client(place).ask(bad.line, "Content-Type: application/json\r\n", bad.json);
    CHECK(status_of(answer) == 400);
    CHECK(has(answer, bad.named));
  }
  Client client(place);
  for (const char* query : {"", "_=17", "nocache", "t=17&consistency=one&", "0.5731"}) {
    CHECK(status_of(client.ask(fmt::format("GET /keys/a?{}", query))) == 404);
  }
  CHECK(status_of(client.ask("GET /health/live?probe=a")) == 200);
  client.ask("PUT /keys/a", "Content-Type: application/JSON\r\nTTL: 9\r\n", R"({"value":"v"})");
  CHECK(body_of(client.ask("GET /keys/a", "Accept: Application/Json\r\n")) ==
        "{\"type\":\"string\",\"value\":\"v\",\"ttl\":9}\n");
}

TEST_CASE("http: a script that fails after its start gets no 4xx", "[http]") {
  Place place;
  Client client(place);
  for (const char* end : {"error('no')", "redis.call('LPOP', 'a')", "return {err = 'ERR no'}"}) {
    CAPTURE(end);
    const std::string json = fmt::format(R"(["EVAL","redis.call('INCR', 'a') {}",0])", end);
    CHECK(status_of(client.command(json)) == 500);
  }
  CHECK(body_of(client.ask("GET /keys/a")) == "3");
  for (const char* json : {R"(["EVAL","not Lua",0])", R"(["EVAL","return 1",5])", R"(["EVAL"])",
                           R"(["FCALL","none",0])", R"(["EVAL","#!lua flags=x\nreturn 1",0])",
                           R"(["EVAL_RO","error 'no'",0])"}) {
    CAPTURE(json);
    CHECK(status_of(client.command(json)) == 400);
  }
  CHECK(status_of(client.command(R"(["EVALSHA","0000000000000000000000000000000000000000",0])")) ==
        404);
}

TEST_CASE("http: a long reply is streamed as fast as the client reads it", "[http]") {
  Place place;
  Client client(place);
  client.command(R"(["SETRANGE","a",999999,"x"])");
  client.stream().takes_nothing = true;
  client.command(R"(["GET","a"])");  // 6 MB of JSON
  CHECK(client.stream().stuck > Connection::kUnreadMax);
  CHECK(client.stream().stuck < 3 * Connection::kUnreadMax);
  CHECK(place.node.node().connections().clients().count() == 1);
  client.drain();
  CHECK(client.received().ends_with("x\"}\n\r\n0\r\n\r\n"));
  CHECK(place.node.node().connections().clients().count() == 0);

  const std::string head = client.ask("HEAD /keys/a", "Accept: application/json\r\n");
  CHECK(has(head, "Transfer-Encoding: chunked\r\n"));
  CHECK(body_of(head).empty());

  client.send("GET /keys/a HTTP/1.0\r\nAccept: application/json\r\nConnection: keep-alive\r\n\r\n");
  CHECK(client.end_input());
  const std::string old = body_of(client.received());
  CHECK(old.starts_with(R"({"type":"string","value":"\u0000)"));
  CHECK(old.size() ==
        6 * 999'999 + std::string_view(R"({"type":"string","value":"x"})").size() + 1);
  CHECK(client.stream().closed_after_write);
}

TEST_CASE("http: values of other types are JSON", "[http]") {
  Place place;
  Client client(place);
  client.command(R"([["HSET","h","f","v"],["RPUSH","l","a","b"],["ZADD","z","1.5","m"],)"
                 R"(["SADD","s","a"],["XADD","x","1-1","f","v"]])");
  CHECK(body_of(client.ask("GET /keys/h")) == "{\"type\":\"hash\",\"value\":{\"f\":\"v\"}}\n");
  CHECK(body_of(client.ask("GET /keys/l")) == "{\"type\":\"list\",\"value\":[\"a\",\"b\"]}\n");
  CHECK(body_of(client.ask("GET /keys/s")) == "{\"type\":\"set\",\"value\":[\"a\"]}\n");
  CHECK(body_of(client.ask("GET /keys/z")) == "{\"type\":\"zset\",\"value\":[[\"m\",1.5]]}\n");
  CHECK(body_of(client.ask("GET /keys/x")) ==
        "{\"type\":\"stream\",\"value\":[[\"1-1\",[\"f\",\"v\"]]]}\n");
  CHECK(body_of(client.ask("GET /keys?match=%68*&count=100")) ==
        "{\"cursor\":\"0\",\"keys\":[\"h\"]}\n");
}

TEST_CASE("http: any command, alone or in a pipeline", "[http]") {
  Place place;
  Client client(place);
  CHECK(body_of(client.command(R"(["SET","a",1])")) == "{\"result\":\"OK\"}\n");
  CHECK(body_of(
            client.command(R"([["INCR","a"],["LPUSH","a","x"],["MULTI"],["GET","a"],["EXEC"]])")) ==
        "[{\"result\":2},{\"error\":{\"code\":\"WRONGTYPE\",\"message\":\"Operation against a key "
        "holding the wrong kind of value\"}},{\"result\":\"OK\"},{\"result\":\"QUEUED\"},"
        "{\"result\":[\"2\"]}]\n");
  CHECK(status_of(client.command(R"(["LPUSH","a","x"])")) == 409);
  CHECK(status_of(client.command(R"(["NONSENSE"])")) == 400);
  for (const char* refused :
       {R"(["subscribe","a"])", R"(["MONITOR"])", R"(["CLIENT","REPLY","OFF"])",
        R"(["script","debug","yes"])", R"(["CONSISTENCY","ONE","MONITOR"])", "[]", "[[]]", "{}",
        "[[1],2]", "["}) {
    CAPTURE(refused);
    CHECK(status_of(client.command(refused)) == 400);
  }
}

TEST_CASE("http: many levels before one command are looked through at once", "[http]") {
  Place place;
  place.facts.body_max = 1'000'000;
  Client client(place);
  client.ask("GET /keys/a");  // logs in, so that all of the body is taken at once
  std::string levels;
  for (int i = 0; i < 20'000; ++i) levels += R"("CONSISTENCY","ONE",)";
  CHECK(status_of(client.command("[" + levels + R"("MONITOR"])")) == 400);
}

TEST_CASE("http: what a client's commands change is gone with the next request", "[http]") {
  Place place;
  Client client(place);
  client.command(R"([["SELECT",3],["SET","a",1],["MULTI"]])");
  CHECK(status_of(client.ask("GET /keys/a")) == 404);
  CHECK(body_of(client.command(R"(["GET","a"])")) == "{\"result\":null}\n");
  place.turn();
  CHECK(place.node.node().connections().clients().count() == 0);
}

TEST_CASE("http: a command that waits is given up after a minute, or when its client leaves",
          "[http]") {
  Place place;
  Client patient(place);
  CHECK(patient.command(R"(["BLPOP","a",0])").empty());
  Client leaving(place);
  CHECK(leaving.command(R"(["BLPOP","a",0])").empty());
  CHECK(place.node.node().connections().clients().blocked_count() == 2);
  CHECK(leaving.end_input());
  place.turn();
  CHECK(leaving.stream().closed_after_write);
  leaving.hang_up();
  place.turn();
  CHECK(place.node.node().connections().clients().blocked_count() == 1);
  place.advance_ms(Connection::kAnswerMs + 2000);
  CHECK(status_of(patient.received()) == 504);
  CHECK(place.node.node().connections().clients().count() == 0);  // before it hangs up
}

TEST_CASE("http: a session that ends before its answer leaves open what was done", "[http]") {
  Place place;
  Client client(place);
  CHECK(client.command(R"(["BLPOP","a",0])").empty());
  Client other(place);
  CHECK(has(other.command(R"(["CLIENT","KILL","SKIPME","yes"])"), "{\"result\":1}"));
  const std::string answer = client.received();
  CHECK(status_of(answer) == 504);
  CHECK(has(answer, "\"code\":\"UNCERTAIN\""));
}

TEST_CASE("http: requests of a pipeline are answered in their order", "[http]") {
  Place place;
  Client client(place);
  std::string requests;
  for (int i = 0; i < 50; ++i) {
    requests += fmt::format("PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{:02}", i);
    requests += "GET /keys/a HTTP/1.1\r\nHost: a\r\n\r\n";
  }
  client.send(requests);
  const std::string answers = client.received();
  size_t at = 0;
  for (int i = 0; i < 50; ++i) {
    at = answers.find(fmt::format("\r\n\r\n{:02}", i), at);
    REQUIRE(at != std::string::npos);
  }
  CHECK(place.node.node().connections().clients().count() == 1);
}

TEST_CASE("http: users log in, and their rights hold", "[http]") {
  Place place;
  Client admin(place);
  admin.command(R"(["ACL","SETUSER","ann","on",">pw","~a*","+get","+set","+pttl"])");
  admin.command(R"(["ACL","SETUSER","default","off"])");
  Client client(place);
  const std::string refused = client.ask("GET /keys/a");
  CHECK(status_of(refused) == 401);
  CHECK(has(refused, "WWW-Authenticate: Basic"));
  CHECK(status_of(client.ask("PUT /keys/a", "", "v")) == 401);
  const std::string login = fmt::format("Authorization: Basic {}\r\n", encode_base64("ann:pw"));
  Client ann(place);
  CHECK(status_of(ann.ask("PUT /keys/a", login, "v")) == 204);
  CHECK(body_of(ann.ask("GET /keys/a", login)) == "v");
  CHECK(status_of(ann.ask("GET /keys/b", login)) == 403);
  CHECK(status_of(ann.ask("DELETE /keys/a", login)) == 403);
  CHECK(status_of(ann.ask("GET /keys/a")) == 401);
  CHECK(status_of(ann.ask("GET /keys/a", "Authorization: Bearer ann:pw\r\n")) == 200);
  CHECK(status_of(ann.ask("GET /keys/a", "Authorization: Bearer ann:no\r\n")) == 401);
  CHECK(status_of(ann.ask("GET /health/live")) == 200);
}

TEST_CASE("http: protected mode holds for this port, too", "[http]") {
  Place place;
  place.facts.is_protected = true;
  Client stranger(place, false);
  CHECK(status_of(stranger.ask("GET /keys/a")) == 403);
  CHECK(status_of(stranger.ask("GET /health/ready")) == 200);
  Client browser(place);
  browser.send("GET /keys/a HTTP/1.1\r\nHost: evil.org\r\n\r\n");
  CHECK(status_of(browser.received()) == 403);
  // Any password is good for a user who needs none.
  browser.send("GET /keys/a HTTP/1.1\r\nHost: evil.org\r\nAuthorization: Bearer x\r\n\r\n");
  CHECK(status_of(browser.received()) == 403);
  CHECK(status_of(browser.ask("GET /keys/a")) == 404);
}

TEST_CASE("http: a client of HTTP/1.0 that wants to stay is told that it may", "[http]") {
  Place place;
  Client client(place);
  for (int i = 0; i < 2; ++i) {
    client.send("GET /health/live HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    CHECK(has(client.received(), "\r\nConnection: keep-alive\r\n"));
  }
  client.send("GET /health/live HTTP/1.0\r\n\r\n");
  CHECK(has(client.received(), "\r\nConnection: close\r\n"));
}

TEST_CASE("http: events come each second, and no proxy is to gather them", "[http]") {
  Place place;
  Client client(place);
  const std::string first = client.ask("GET /admin/events");
  CHECK(status_of(first) == 200);
  CHECK(has(first, "Content-Type: text/event-stream\r\n"));
  CHECK(has(first, "X-Accel-Buffering: no\r\n"));
  CHECK(has(body_of(first), "data: {"));
  place.advance_ms(2500);
  const std::string later = client.received();
  CHECK(has(later, "data: {"));
  CHECK_FALSE(has(later, "HTTP/1.1"));
}

TEST_CASE("http: health needs no login, and tells why a node isn't ready", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("GET /health/ready")) == 200);
  place.unready = "data is being loaded";
  CHECK(status_of(client.ask("GET /health/live")) == 200);
  const std::string answer = client.ask("GET /health/ready");
  CHECK(status_of(answer) == 503);
  CHECK(has(answer, "data is being loaded"));
  CHECK(place.node.node().connections().clients().count() == 0);
}

TEST_CASE("http: a body that names no node as it should doesn't stand for this one", "[http]") {
  Place place;
  Client client(place);
  for (const char* body : {R"("other")", "5", "null", "[]", R"({"name":"other"})"}) {
    CAPTURE(body);
    const std::string answer =
        client.ask("POST /admin/leave", "Content-Type: application/json\r\n", body);
    CHECK(has(answer, "the body may have only one field"));
  }
}

TEST_CASE("http: what isn't there, and what a path doesn't take", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("GET /nothing")) == 404);
  const std::string wrong = client.ask("POST /keys/a", "Content-Type: application/json\r\n");
  CHECK(status_of(wrong) == 405);
  CHECK(has(wrong, "Allow: GET, HEAD, PUT, DELETE, OPTIONS\r\n"));
  CHECK(status_of(client.ask("OPTIONS /keys/a")) == 204);
  CHECK(status_of(client.ask("GET http://localhost/keys/a")) == 404);
  CHECK(status_of(client.ask("GET /keys/%4")) == 400);
}

TEST_CASE("http: a body is taken only from who may send it, and up to the limit", "[http]") {
  Place place;
  Client polite(place);
  polite.send(
      "PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n");
  CHECK(polite.received() == "HTTP/1.1 100 Continue\r\n\r\n");
  polite.send("v");
  CHECK(status_of(polite.received()) == 204);
  Client large(place);
  large.send("PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1001\r\n\r\n");
  CHECK(status_of(large.received()) == 413);
  place.node.set("requirepass", "pw");
  Client stranger(place);
  stranger.send(
      "PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n");
  CHECK(status_of(stranger.received()) == 401);
  place.advance_ms(Connection::kLingerQuietMs + 2000);
  CHECK(large.stream().closed_after_write);
  CHECK(stranger.stream().closed_after_write);
}

TEST_CASE("http: the body of a refused request is discarded before the connection closes",
          "[http]") {
  Place place;
  place.facts.body_max = 1'000'000;
  place.node.set("requirepass", "pw");
  Client client(place);
  client.send("PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 300000\r\n\r\nx");
  CHECK(status_of(client.received()) == 401);
  client.send(std::string(299'998, 'x'));
  CHECK(!client.stream().closed_after_write);
  client.send("x");
  CHECK(client.stream().closed_after_write);
  CHECK(client.received().empty());

  Client endless(place);
  endless.send("PUT /nothing HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n");
  CHECK(status_of(endless.received()) == 404);
  uint64_t waited_ms = 0;
  for (; !endless.stream().closed_after_write && waited_ms < 100'000; waited_ms += 1000) {
    endless.send("1\r\nx\r\n");
    place.advance_ms(1000);
  }
  CHECK(waited_ms >= Connection::kLingerMs);
  CHECK(waited_ms <= Connection::kLingerMs + 2000);
}

TEST_CASE("http: a body that trickles in gets 408, and a slow but steady one is taken", "[http]") {
  Place place;
  place.facts.body_max = 1'000'000;
  Client trickling(place);
  Client steady(place);
  for (Client* const client : {&trickling, &steady}) {
    client->send("PUT /keys/a HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n");
    CHECK(client->received().empty());
  }
  trickling.send(std::string(90'000, 'x'));  // a fast start earns no credit
  for (int i = 0; i < 10; ++i) {
    place.advance_ms(5000);
    trickling.send("x");
    steady.send(std::string(10'000, 'x'));
  }
  CHECK(status_of(trickling.received()) == 408);
  CHECK(trickling.stream().closed_after_write);
  CHECK(status_of(steady.received()) == 204);
}

TEST_CASE("http: clients that don't get on are left", "[http]") {
  Place place;
  Client silent(place);
  Client slow(place);
  slow.send("GET / HT");
  Client reader(place);
  reader.stream().takes_nothing = true;
  reader.ask("GET /health/live");
  place.advance_ms(Connection::kHeadMs + 2000);
  CHECK(status_of(slow.received()) == 408);
  CHECK(!silent.stream().destroyed);
  place.advance_ms(Connection::kIdleMs);
  CHECK(silent.stream().destroyed);
  CHECK(reader.stream().destroyed);
}

TEST_CASE("http: `timeout` ends clients that do nothing, and no upload that gets on", "[http]") {
  Place place;
  REQUIRE(place.node.set("timeout", "5"));
  Client sender(place);
  Client silent(place);
  for (Client* const client : {&sender, &silent}) {
    client->send("PUT /keys/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 21\r\n\r\n");
  }
  for (int second = 0; second < 20; ++second) {
    sender.send("x");
    place.advance_ms(1000);
  }
  CHECK(status_of(silent.received()) == 503);
  sender.send("x");
  CHECK(status_of(sender.received()) == 204);
  CHECK(body_of(sender.ask("GET /keys/a")) == std::string(21, 'x'));
  place.advance_ms(8000);
  CHECK(sender.stream().closed_after_write);
}

TEST_CASE("http: connections without a session make room for others", "[http]") {
  Place place;
  Client first(place);
  std::vector<std::unique_ptr<Client>> others;
  for (size_t i = 0; i < Port::kUnusedMax; ++i) others.push_back(std::make_unique<Client>(place));
  CHECK(first.stream().destroyed);
  CHECK(status_of(others.back()->ask("GET /health/live")) == 200);
}

TEST_CASE("http: an answer that is still read isn't cut for those who ask nothing", "[http]") {
  Place place;
  Client reader(place);
  reader.stream().takes_nothing = true;
  CHECK(reader.command(R"(["PING"])").empty());
  CHECK(place.node.node().connections().clients().count() == 0);
  std::vector<std::unique_ptr<Client>> others;
  for (size_t i = 0; i < Port::kUnusedMax; ++i) others.push_back(std::make_unique<Client>(place));
  CHECK(!reader.stream().destroyed);
  CHECK(others.front()->stream().destroyed);
}

TEST_CASE("http: a client that was killed loses its connection", "[http]") {
  Place place;
  Client client(place);
  CHECK(status_of(client.ask("GET /keys/a")) == 404);
  Client other(place);
  CHECK(has(other.command(R"(["CLIENT","KILL","SKIPME","yes"])"), "{\"result\":1}"));
  place.turn();
  CHECK(client.stream().closed_after_write);
}

}  // namespace
}  // namespace quoris::http::port_test
