// The request for one primary's part of a search, and its answer. Pure.
// docs/internals/search.md, "Queries in a cluster".
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/field_codec.h"
#include "cluster/member/contract/transactions.h"
#include "routing/remote_request.h"
#include "store/version.h"

namespace quoris::server {

inline constexpr uint64_t kSearchSequencerPauseUsMax = 500'000;

// The subjects of Notification::Kind::search_job, whose text is a SearchJobName.
inline constexpr const char* kSearchJobEnded = "ended";          // to the sender of the request
inline constexpr const char* kSearchJobCancelled = "cancelled";  // to the primary

struct SearchJobName {
  NodeNumber sender{0};
  BootNumber boot{0};
  uint64_t token = 0;

  auto operator<=>(const SearchJobName&) const = default;

  static constexpr FieldList<&SearchJobName::sender, &SearchJobName::boot, &SearchJobName::token>
      kFields{};
};

struct SearchJobOptions {
  // The two rounds of a search::DeepPage.
  bool only_references = false;
  std::string_view page{};

  static constexpr FieldList<&SearchJobOptions::only_references, &SearchJobOptions::page> kFields{};
};

// Its views point into the sender's query, or into the received bytes.
struct SearchPartQuery {
  std::vector<std::string_view> words{};
  std::string_view statistics{};  // of the whole index; if empty, the part uses its own

  static constexpr FieldList<&SearchPartQuery::words, &SearchPartQuery::statistics> kFields{};
};

struct SearchPartRequest {
  BootNumber boot{0};  // of the sender
  uint64_t token = 0;  // the sender's name for the job; a request with a new one starts over
  uint16_t partition_count = 0;
  store::Version catalog = store::kNoVersion;  // by which the sender has parsed the queries
  member::BatchId known_batch{0};              // the newest transactions that the part may show
  uint64_t sequencer_pause_us = 0;
  bool wants_statistics = false;  // instead of partial answers
  // Several queries run at one moment. With none, the request only confirms the catalog.
  std::vector<SearchPartQuery> queries{};
  SearchJobOptions job{};

  static constexpr FieldList<
      &SearchPartRequest::boot, &SearchPartRequest::token, &SearchPartRequest::partition_count,
      &SearchPartRequest::catalog, &SearchPartRequest::known_batch,
      &SearchPartRequest::sequencer_pause_us, &SearchPartRequest::wants_statistics,
      &SearchPartRequest::queries, &SearchPartRequest::job>
      kFields{};
};

// The values are sent between nodes, so only append new ones.
enum class SearchPartState : uint8_t {
  done,
  running,        // the same request asks for the job again
  building,       // the index is incomplete
  crowded,        // the node has too many jobs
  prepared,       // a transaction is about to change the index, and may be acknowledged already
  newer_batch,    // the index shows a transaction that the request doesn't know
  other_catalog,  // partition 0 has another catalog, which is in `detail`
  stale_catalog,  // the part lacks partition 0, and its node has another catalog
  declined,       // the partition count differs, or only the primary can answer
  failed,         // `detail` is the error
};

struct SearchPartResult {
  bool is_error = false;
  std::string bytes{};  // the error, or an encoded search::Partial

  static constexpr FieldList<&SearchPartResult::is_error, &SearchPartResult::bytes> kFields{};
};

struct SearchPartAnswer {
  SearchPartState state = SearchPartState::done;
  std::string detail{};
  store::Version catalog = store::kNoVersion;
  member::BatchId newest_committed{0};
  uint64_t spent_ns = 0;
  std::vector<SearchPartResult> results{};  // one per query, if the state is `done`
  // How often the job has paused since the last answer. If set, it follows the fields.
  std::optional<uint32_t> pauses{};

  static constexpr FieldList<&SearchPartAnswer::state, &SearchPartAnswer::detail,
                             &SearchPartAnswer::catalog, &SearchPartAnswer::newest_committed,
                             &SearchPartAnswer::spent_ns, &SearchPartAnswer::results>
      kFields{};
};

[[nodiscard]] inline std::string encode_search_answer(const SearchPartAnswer& answer) {
  std::string bytes;
  bytes.reserve(fields_size_max(answer) + fields_size_max(answer.pauses));
  append_fields(bytes, answer);
  if (answer.pauses) append_fields(bytes, *answer.pauses);
  return bytes;
}

[[nodiscard]] inline std::optional<SearchPartAnswer> decode_search_answer(std::string_view bytes) {
  FieldReader reader(bytes);
  SearchPartAnswer answer;
  if (!reader.get(answer) || (!reader.at_end() && !reader.get(answer.pauses.emplace())) ||
      !reader.at_end()) {
    return std::nullopt;
  }
  return answer;
}

// A primary that defers requests keeps their order by the client's address. The request names no
// user, because rights and statistics belong to the client's node.
[[nodiscard]] inline std::string encode_search_part(const SearchPartRequest& part,
                                                    std::string_view client_address = {}) {
  RemoteRequestWriter request(RemoteRequestKind::search_part, ForwardedCaller(client_address, ""));
  request.word(encode_fields(part));
  return request.take();
}

}  // namespace quoris::server
