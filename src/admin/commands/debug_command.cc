#include <fmt/format.h>

#include <array>
#include <charconv>

#include "admin/commands/admin_commands.h"
#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "routing/shared_data.h"
#include "server/exec/debug_object.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;

// As C's atoi reads it: what is no number is 0.
int leading_integer(std::string_view text) {
  int value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

void debug_sleep(NodeContext& context) {
  constexpr double kLongestS = 24 * 3600;
  const double seconds = parse_double(context.argument(2)).value_or(0);
  if (seconds > 0) {
    context.node().runtime.edge().sleep_us(
        static_cast<uint64_t>(std::min(seconds, kLongestS) * 1e6));
  }
  context.reply().ok();
}

void debug_object(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  const std::string_view key = context.argument(2);
  if (shared == nullptr) {
    return write_debug_object(context.node().runtime, context.node().storage, context.session().db,
                              key, context.reply());
  }
  // Within EXEC nothing is asked elsewhere: this node's copy has to do.
  if (!context.may_block()) {
    return write_debug_object(context.node().runtime, context.node().storage,
                              shared->database_of(key, context.session().db), key, context.reply());
  }
  shared->router().debug_object(context.session(), key);
}

void debug_set_active_expire(NodeContext& context) {
  context.node().storage.active_expire = leading_integer(context.argument(2)) != 0;
  context.reply().ok();
}

void debug_set_disable_deny_scripts(NodeContext& context) {
  context.node().exec.scripts().may_debug = leading_integer(context.argument(2)) != 0;
  context.reply().ok();
}

// --- DEBUG PROTOCOL -----------------------------------------------------------------------------

void sample_numbers(resp::ReplyWriter& reply) {
  for (int64_t number = 0; number < 3; ++number) reply.integer(number);
}

void sample_map(resp::ReplyWriter& reply) {
  reply.map(3);
  for (int64_t number = 0; number < 3; ++number) {
    reply.integer(number);
    reply.boolean(number == 1);
  }
}

void sample_attribute(resp::ReplyWriter& reply) {
  if (reply.protocol() == resp::Protocol::resp3) {
    reply.attribute(1);
    reply.bulk("key-popularity");
    reply.array(2);
    reply.bulk("key:123");
    reply.integer(90);
  }
  reply.bulk("Some real reply following the attribute");
}

void sample_push(resp::ReplyWriter& reply) {
  if (reply.protocol() == resp::Protocol::resp2) return reply.error(errors::kNeedsResp3);
  reply.push(2);
  reply.bulk("server-cpu-usage");
  reply.integer(42);
  reply.bulk("Some real reply following the push reply");
}

struct Sample {
  std::string_view name;
  void (*write)(resp::ReplyWriter& reply);
};

constexpr auto kSamples = std::to_array<Sample>({
    {"string", [](resp::ReplyWriter& reply) { reply.bulk("Hello World"); }},
    {"integer", [](resp::ReplyWriter& reply) { reply.integer(12345); }},
    {"double", [](resp::ReplyWriter& reply) { reply.number(3.141); }},
    {"null", [](resp::ReplyWriter& reply) { reply.null(); }},
    {"array",
     [](resp::ReplyWriter& reply) {
       reply.array(3);
       sample_numbers(reply);
     }},
    {"set",
     [](resp::ReplyWriter& reply) {
       reply.set(3);
       sample_numbers(reply);
     }},
    {"map", &sample_map},
    {"attrib", &sample_attribute},
    {"push", &sample_push},
    {"verbatim",
     [](resp::ReplyWriter& reply) { reply.verbatim("txt", "This is a verbatim\nstring"); }},
    {"true", [](resp::ReplyWriter& reply) { reply.boolean(true); }},
    {"false", [](resp::ReplyWriter& reply) { reply.boolean(false); }},
    {"bignum",
     [](resp::ReplyWriter& reply) { reply.big_number("1234567999999999999999999999999999999"); }},
});

void debug_protocol(NodeContext& context) {
  for (const Sample& sample : kSamples) {
    if (is(context.argument(2), sample.name)) return sample.write(context.reply());
  }
  context.reply().error(errors::kBadProtocolType);
}

void debug_help(resp::ReplyWriter& reply) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "ERROR <text>",
      "    An error reply with this text, for tests of clients.",
      "OBJECT <key>",
      "    Internal details of a key's value, such as its encoding.",
      "PROTOCOL <type>",
      "    A sample of a type of reply: string, integer, double, bignum, null, array, set, map,",
      "    attrib, push, verbatim, true, false.",
      "SET-ACTIVE-EXPIRE <0|1>",
      "    Whether expired keys are removed in the background. Reads never return them",
      "    either way.",
      "SET-DISABLE-DENY-SCRIPTS <0|1>",
      "    Whether scripts may call DEBUG.",
      "SLEEP <seconds>",
      "    Block the server for this many seconds; decimals are allowed.",
  });
  command::reply_help(reply, "DEBUG", kLines);
}

}  // namespace

void handle_debug(NodeContext& context) {
  const std::string_view word = context.argument(1);
  if (context.count() == 2 && is(word, "HELP")) return debug_help(context.reply());
  if (context.count() == 3) {
    if (is(word, "SLEEP")) return debug_sleep(context);
    if (is(word, "OBJECT")) return debug_object(context);
    if (is(word, "ERROR")) return context.reply().error(context.argument(2));
    if (is(word, "SET-ACTIVE-EXPIRE")) return debug_set_active_expire(context);
    if (is(word, "SET-DISABLE-DENY-SCRIPTS")) return debug_set_disable_deny_scripts(context);
    if (is(word, "PROTOCOL")) return debug_protocol(context);
  }
  context.reply().error(errors::bad_subcommand_call(word, "DEBUG"));
}

}  // namespace quoris::server
