#include "tools/common/arguments.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace quoris::tools::restore {
namespace {

constexpr LineForm kOneFile = {
    .command = "copy", .usage = "usage: copy FILE", .no_paths = "say what", .paths_max = 1};
constexpr LineForm kMany = {.command = "copy",
                            .usage = "usage: copy DIR...",
                            .no_paths = "say what",
                            .flags = {"--partial"}};

Result<Arguments> parse(const std::vector<std::string>& words, const LineForm& form) {
  return parse_arguments(words, form);
}

std::string error_of(const std::vector<std::string>& words) {
  const auto parsed = parse(words, kOneFile);
  return parsed ? "none" : parsed.error().message;
}

}  // namespace

TEST_CASE("arguments: paths and flags in any order", "[restore]") {
  const auto parsed = parse({"a", "--to", "[::1]:7001", "--replace", "b", "--password", "-x",
                             "--to", "node2:7002", "--user", "alice", "--partial"},
                            kMany);
  REQUIRE(parsed);
  CHECK(parsed->paths == std::vector<std::string>{"a", "b"});
  CHECK(parsed->flags.contains("--partial"));
  CHECK(parsed->filler.replaces);
  CHECK(parsed->filler.target.user == "alice");
  CHECK(parsed->filler.target.password == "-x");
  REQUIRE(parsed->filler.target.addresses.size() == 2);
  CHECK(parsed->filler.target.addresses[0].host == "::1");
  CHECK(parsed->filler.target.addresses[1].port == 7002);
}

TEST_CASE("arguments: a URL stands for an address and flags", "[restore]") {
  using Words = std::vector<std::string>;
  CHECK(*expand_urls(Words{"--to", "rediss://ann:p%40:s@[::1]/0"}) ==
        Words{"--user", "ann", "--password", "p@:s", "--tls", "--to", "[::1]:6379"});
  CHECK(*expand_urls(Words{"redis://:word@h:1/"}) == Words{"--password", "word", "h:1"});
  CHECK(*expand_urls(Words{"redis://word@h"}) == Words{"--password", "word", "h:6379"});
  CHECK(*expand_urls(Words{"--password", "redis://x"}) == Words{"--password", "redis://x"});
  CHECK(*expand_urls(Words{"valkey://h"}) == Words{"h:6379"});
  CHECK(*expand_urls(Words{"valkeys://h"}) == Words{"--tls", "h:6379"});
  CHECK_FALSE(expand_urls(Words{"redis://a", "rediss://b"}));
  for (const char* url :
       {"redis://", "redis://ann:secret", "redis://secret@h/3", "redis://secret%4@h",
        "redis://secret%zz@h", "redis://h?password=secret"}) {
    const auto expanded = expand_urls(Words{url});
    REQUIRE_FALSE(expanded);
    CHECK(expanded.error().message.find("secret") == std::string::npos);
  }
}

TEST_CASE("arguments: help needs nothing else, and comes before later mistakes", "[restore]") {
  const auto parsed = parse({"--help", "--nosuch"}, kOneFile);
  REQUIRE(parsed);
  CHECK(parsed->shows_help);
}

TEST_CASE("arguments: an error names the command, the word, and the usage", "[restore]") {
  CHECK(error_of({"a", "--to", "h:1", "b"}) ==
        "copy: \"b\" is not expected here\nusage: copy FILE");
  CHECK(error_of({"--partial"}).find("copy: \"--partial\" is not expected here\n") == 0);
  CHECK(error_of({""}).find("copy: \"\" is not expected here\n") == 0);
  CHECK(error_of({"a", "--to"}).find("copy: --to needs a value\n") == 0);
  CHECK(error_of({"a", "--to", "7001"}).find("copy: --to: ") == 0);
  CHECK(error_of({"--to", "h:1"}).find("copy: say what\n") == 0);
  CHECK(error_of({"a"}).find("copy: --to is missing: ") == 0);
}

}  // namespace quoris::tools::restore
