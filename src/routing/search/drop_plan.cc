#include "routing/search/drop_plan.h"

#include <string>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "command/errors.h"
#include "resp/reply_parser.h"
#include "routing/remote_request.h"
#include "search/schema/drop_options.h"
#include "server/exec/search/search_commands.h"

namespace quoris::server {
namespace {

class IndexDropPlan final : public Plan {
 public:
  IndexDropPlan(Request whole, std::span<const std::string_view> arguments)
      : request_(std::move(whole)), words_(arguments.begin(), arguments.end()) {}

  Step start(const PlanContext& /*context*/) override { return send_one(request_); }

  Step next(const PlanContext& context, Responses responses) override {
    const Response& response = responses.front();
    resp::ReplyParser parser;
    parser.feed(response.reply);
    const auto parsed = parser.next();
    const resp::Value reply = parsed && *parsed ? **parsed : resp::Value();
    if (reply.text == command::errors::kSequencedTooLarge && count_ > 1) {
      count_ /= 2;
    } else if (!reply.items.empty()) {
      digest_ = reply.items.back().text;
      // The client may have named an alias, which can move to another index.
      if (!QUORIS_PLANTED("search: a drop follows its alias")) words_[1] = reply.items[0].text;
      count_ += 1 + count_ / kGrowthDivisor;
    } else if (!digest_.empty() && response.is_error()) {
      return step::Reply{"-UNCERTAIN some documents were deleted, and then a step failed: " +
                         response.reply.substr(1)};
    } else {
      return step::Reply{response.reply};
    }
    const std::string count = std::to_string(count_);
    std::vector<std::string_view> words(words_.begin(), words_.end());
    words.insert(words.end(), {"COUNT", count});
    if (!digest_.empty()) words.insert(words.end(), {"IFDIGEST", digest_});
    request_.command.content = encode_command(context.client, words, context.client.bound_by);
    return send_one(request_);
  }

 private:
  // Each step locks all partitions. Steps grow slowly, so that they outrun steady writers.
  static constexpr size_t kFirstCount = 1024;
  static constexpr size_t kGrowthDivisor = 64;

  Request request_;
  std::vector<std::string> words_;
  size_t count_ = 2 * kFirstCount;
  std::string digest_;  // of the definition; empty until a step has deleted documents
};

}  // namespace

bool drops_all_documents(const command::Command& command,
                         std::span<const std::string_view> arguments) {
  if (!drops_index(command)) return false;
  const bool is_ft_drop = command.spec->name.find("INDEX") == std::string_view::npos;
  const auto options = search::parse_drop(arguments, is_ft_drop);
  return options && options->deletes_documents && options->count == search::kAllDocuments;
}

std::unique_ptr<Plan> plan_drop(Request whole, std::span<const std::string_view> arguments) {
  return std::make_unique<IndexDropPlan>(std::move(whole), arguments);
}

}  // namespace quoris::server
