#include "tools/common/arguments.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace quoris::tools::arguments_test {

using Words = std::vector<std::string>;

Result<Arguments> parse(const Words& words) {
  return parse_arguments(words, {.command = "copy",
                                 .usage = "A B",
                                 .about = "",
                                 .operands_max = 2,
                                 .flags = {kToFlag, kReplaceFlag}});
}

// Returns the endpoint as text, or the error.
std::string outcome(const Words& words, const std::string& default_password = "") {
  Result<Arguments> parsed = parse(words);
  if (!parsed) return parsed.error().message;
  parsed->default_password = default_password;
  const Result<Endpoint> server = parsed->endpoint_of(kToFlag);
  if (!server) return server.error().message;
  return fmt::format("{}/{} {}{}", server->client.user, server->client.password,
                     format_host_port(server->client.addresses.back()),
                     server->uses_tls ? " tls" : "");
}

TEST_CASE("arguments: operands and flags in any order", "[tools]") {
  const auto parsed =
      parse({"a,b", "--to", "[::1]:7001", "--replace", "-", "--password", "-h", "--to=node2:7002"});
  REQUIRE(parsed);
  CHECK(parsed->operands == Words{"a,b", "-"});
  CHECK(parsed->has("replace"));
  CHECK_FALSE(parsed->has("help"));
  CHECK(parsed->last("password") == "-h");
  CHECK(parsed->all("to") == Words{"[::1]:7001", "node2:7002"});
  CHECK_FALSE(parse({"--replace=false"})->has("replace"));
  CHECK(parse({"--help", "--nosuch"})->has("help"));
  CHECK(parse({"-h"})->has("help"));
  CHECK_FALSE(parse({"-h", "node1"}));
  CHECK_FALSE(parse({"-h", "node1", "-p", "7001"}));
}

TEST_CASE("arguments: addresses and URLs", "[tools]") {
  CHECK(outcome({"--to", "rediss://ann:p%40:s@[::1]/0"}) == "ann/p@:s [::1]:6379 tls");
  CHECK(outcome({"--to=redis://:word@h:1/"}, "other") == "/word h:1");
  CHECK(outcome({"--to=redis://word@h"}) == "/word h:6379");
  CHECK(outcome({"--to=redis://word@h"}, "word") == "/word h:6379");
  CHECK(outcome({"--to=valkeys://ann@h"}, "word") == "ann/word h:6379 tls");
  CHECK(outcome({"--to=valkey://:a@h", "--password", "redis://x"}) == "/redis://x h:6379");
  CHECK(outcome({"--to=redis://h/0?protocol=3&password=a%2541&ssl=True"}) == "/a%41 h:6379 tls");
  CHECK(outcome({"--to=redis://:word@h", "--to=localhost"}) == "/word localhost:6379");
  CHECK_THAT(outcome({"--to=redis://a", "--to=rediss://b"}), Catch::Contains("can't be mixed"));
}

TEST_CASE("arguments: no error shows a password", "[tools]") {
  for (const char* word :
       {"--to=redis://", "--to=redis://ann:secret", "--to=redis://secret@h/3",
        "--to=redis://secret%4@h", "--to=redis://secret%zz@h", "--to=redis://secret@h?db=1",
        "--to=ann:secret@h:1", "--to=reds://:secret@h", "--pasword=secret", "--tls=secret",
        "-asecret!", "redis://:secret@h", "--from=redis://:secret@h"}) {
    CHECK_THAT(outcome({"--to=h", word}), Catch::Contains("usage:") && !Catch::Contains("secret"));
  }
}

TEST_CASE("arguments: an error names the command, the word, and the usage", "[tools]") {
  CHECK(outcome({"a", "b", "c"}) == "copy: \"c\" is not expected here\nusage: quoris copy A B");
  CHECK(outcome({"--partial"}).starts_with("copy: \"--partial\" is not expected here\n"));
  CHECK(outcome({"-match"}).starts_with("copy: \"-m\" is not expected here\n"));
  CHECK_THAT(outcome({"-a", "word"}), Catch::Contains("use --password"));
  CHECK(outcome({""}).starts_with("copy: \"\" is not expected here\n"));
  CHECK(outcome({"--to"}).starts_with("copy: --to needs a value\n"));
  CHECK(outcome({"--to", "7001"}).starts_with("copy: an address must be"));
  CHECK(outcome({"a"}).starts_with("copy: --to is missing: "));
}

}  // namespace quoris::tools::arguments_test
