// BundleRunner: runs a bundle at the primary, as one change with one answer.
//
// Unlike in an EXEC, each command is admitted or refused by itself, and followers get it by itself.
// docs/internals/requests.md, "Bundles".
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "resp/reply_writer.h"
#include "routing/remote_request.h"
#include "server/exec/planned_key.h"

namespace quoris::server {

class Exec;
class Runtime;
class SharedData;
class Storage;

inline constexpr std::string_view kBundleExpansionPoint =
    "server: a bundle's replies are too large";

class BundleRunner {
 public:
  BundleRunner(Runtime& runtime, Storage& storage, Exec& exec, SharedData& shared)
      : runtime_(runtime), storage_(storage), exec_(exec), shared_(shared) {}

  // Runs nothing, and answers member::kRedirectReply, if the commands must be sent singly.
  void run(RemoteRequestReader& request, Caller& caller, std::string& answer);

 private:
  struct Call {
    const command::Command* command = nullptr;
    size_t first_word = 0;
    size_t words = 0;
    PlannedKey key = {};
  };

  // Fills calls_, and prefetches their keys. Returns false if this release lacks a command.
  [[nodiscard]] bool parse(RemoteRequestReader& request, DbIndex db);
  [[nodiscard]] bool has_large_replies(DbIndex db) const;
  [[nodiscard]] bool overtakes_blocked_client(DbIndex database) const;
  // Returns true if each blocking pop will find an element to which no other client has a claim.
  [[nodiscard]] bool may_run_pops(DbIndex keyspace, DbIndex database) const;
  void run_call(const Call& call, Caller& caller, resp::ReplyWriter& reply);

  [[nodiscard]] std::span<const std::string_view> arguments_of(const Call& call) const {
    return std::span(words_).subspan(call.first_word, call.words);
  }

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SharedData& shared_;
  int64_t pop_deadline_ms_ = 0;  // 0: the bundle has no blocking pops
  std::vector<Call> calls_;
  std::vector<std::string_view> words_;
};

}  // namespace quoris::server
