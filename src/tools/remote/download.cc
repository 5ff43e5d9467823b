#include "tools/remote/download.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/units.h"
#include "tools/restore/load.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

namespace {

// A chain that has a restorable base.
struct Candidate {
  const Index* index = nullptr;
  const Chain* chain = nullptr;
  int64_t begin_ms = 0;
  int64_t end_ms = 0;
};

struct Survey {
  std::vector<Index> indexes;
  std::vector<Candidate> candidates;  // by writer, and then the oldest first

  Status load(const DownloadEnvironment& env) {
    Result<std::vector<Index>> read = read_indexes(env.store, [&env](std::string_view why) {
      env.print(fmt::format("WARNING: skipping an index, whose upload may be unfinished: {}", why));
    });
    if (!read) return read.error();
    indexes = std::move(read).value();
    if (indexes.empty()) return empty_remote(env.store, "");
    for (const Index& index : indexes) {
      for (const Chain& chain : index.chains) {
        const auto first = std::ranges::find_if(
            chain.bases, [&chain](const StoredBase& base) { return chain.is_restorable(base); });
        if (first == chain.bases.end()) continue;
        candidates.push_back({&index, &chain, first->id.time_ms, chain.end_ms().value_or(0)});
      }
    }
    if (!candidates.empty()) return ok();
    return Error{Errc::corrupt, env.store.name() +
                                    " has no base: the upload of the first one was interrupted, "
                                    "or is still running"};
  }

  // Within a writer, a later chain wins whatever the clock said.
  [[nodiscard]] const Candidate* closest_to(int64_t until_ms, bool needs_journal) const {
    const Candidate* best = nullptr;
    for (size_t i = 0; i < candidates.size(); ++i) {
      const Candidate& it = candidates[i];
      const bool is_superseded = i + 1 < candidates.size() && candidates[i + 1].index == it.index &&
                                 candidates[i + 1].begin_ms <= until_ms;
      if (it.begin_ms > until_ms || is_superseded || (needs_journal && it.index->is_single()))
        continue;
      if (best == nullptr || std::min(until_ms, it.end_ms) > std::min(until_ms, best->end_ms))
        best = &it;
    }
    return best;
  }
};

// A source that has lost its disk comes back empty, and its backup may follow it.
void warn_of_gap(const Survey& survey, const Candidate& chosen, const LineSink& print) {
  int64_t end_ms = 0;
  for (const Candidate& it : survey.candidates) {
    const bool has_more = !it.index->is_single() || suggests_loss(it.chain->bases.front().size,
                                                                  chosen.chain->bases.back().size);
    if (has_more && it.end_ms < chosen.begin_ms) end_ms = std::max(end_ms, it.end_ms);
  }
  if (end_ms == 0) return;
  print("WARNING: the backup has a gap. If the source lost data then, restore with --until " +
        restore::format_time(end_ms));
}

Status visit_single(ChainFiles& files, const LineSink& print, const StateVisitor& visit) {
  const Result<FileBytes> file = files.base(0);
  if (!file) return file.error();
  const Result<Archive> archive = open_and_describe(*file, print);
  return archive ? visit(archive->manifest(), archive->keys()) : Status(archive.error());
}

// The indexes of a writer are gone or unreadable if its first upload or its removal was
// interrupted, but also after a damage.
Status warn_of_strays(const DownloadEnvironment& env, const Survey& survey) {
  const Result<std::vector<std::string>> folders = env.store.list("");
  if (!folders) return folders.error();
  for (const std::string& folder : *folders) {
    const bool is_writer =
        writer_start_ms(folder, kContinuousWriter) || writer_start_ms(folder, kSingleWriter);
    if (is_writer && std::ranges::count(survey.indexes, folder, &Index::writer) == 0)
      env.print("WARNING: " + folder + " has no index, so it can't be restored");
  }
  return ok();
}

}  // namespace

Status visit_state(const DownloadEnvironment& environment, restore::Options options, Rng& rng,
                   Clock& clock, const StateVisitor& visit) {
  Survey survey;
  if (Status loaded = survey.load(environment); !loaded) return loaded;
  int64_t until_ms = INT64_MAX;
  if (options.until) {
    until_ms = restore::parse_time(*options.until, clock.wall_us() / kUsPerMs).value_or(0);
    options.until = restore::format_time(until_ms);  // an age must not move during the download
  }
  const Candidate* const chosen = survey.closest_to(until_ms, options.is_before_flush);
  if (chosen == nullptr) {
    const int64_t first_ms = std::ranges::min(survey.candidates, {}, &Candidate::begin_ms).begin_ms;
    if (first_ms <= until_ms)
      return Error{Errc::not_found, "--before-flush needs the journal of a continuous backup"};
    return Error{Errc::not_found,
                 fmt::format("the backup doesn't reach back to {}. The earliest restorable time "
                             "is {}",
                             restore::format_time(until_ms), restore::format_time(first_ms))};
  }
  if (!options.until) warn_of_gap(survey, *chosen, environment.print);
  // The last writes of a chain follow its last heartbeat.
  if (until_ms == chosen->end_ms && !options.is_before_flush) options.until.reset();
  auto files = std::make_unique<ChainFiles>(environment, *chosen->chain, until_ms);
  if (chosen->index->is_single()) return visit_single(*files, environment.print, visit);
  for (;;) {
    continuous::Reader reader = files->reader();
    const Result<continuous::Replayed> state = continuous::replay(reader, options, rng, clock);
    if (state) {
      files.reset();  // all keys are in memory now
      return visit(state->manifest, state->keys);
    }
    if (!files->skip_damaged_base()) return state.error();
    environment.print("WARNING: using the base before this one: " + state.error().message);
  }
}

Status check(const DownloadEnvironment& environment) {
  Survey survey;
  if (Status loaded = survey.load(environment); !loaded) return loaded;
  for (const Candidate& candidate : survey.candidates) {
    ChainFiles files(environment, *candidate.chain, INT64_MAX);
    continuous::Reader reader = files.reader();
    Status sound = ok();
    if (!candidate.index->is_single()) {
      sound = continuous::check(reader);
    } else if (const Result<FileBytes> file = files.base(0); file) {
      sound = check_archive(*file, environment.print);
    } else {
      sound = file.error();
    }
    if (!sound) return sound;
  }
  return warn_of_strays(environment, survey);
}

}  // namespace quoris::tools::remote
