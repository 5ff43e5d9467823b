#include "tools/verify/verify.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/text.h"
#include "rdb/file_reader.h"
#include "tools/backup/archive.h"
#include "tools/common/indexes.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

class VerifyRun {
 public:
  VerifyRun(const VerifyEnvironment& environment, const VerifyOptions& options)
      : env_(environment),
        options_(options),
        progress_(env_.target.clock),
        source_client_(env_.source, options.source.client, [this] { report(); }),
        target_client_(env_.target, options.target.client, [this] { report(); }),
        comparison_(env_.target, options.path.empty() ? &source_ : nullptr, target_,
                    options.comparison,
                    [this](const Difference& found) { env_.print(found.line); }) {}

  Result<bool> run() {
    Status done = discover(target_, "target");
    if (done) done = options_.path.empty() ? compare_servers() : compare_file();
    if (done) done = comparison_.finish();
    if (done && options_.selection.has_indexes()) done = compare_definitions();
    if (!done) return done.error();
    const uint64_t differences = comparison_.differences() + index_differences_;
    env_.print(
        fmt::format("compared {}: {}", counted(comparison_.compared(), "key"),
                    differences == 0 ? "no differences" : counted(differences, "difference")));
    if (comparison_.compared() == 0) env_.print("WARNING: no key was compared");
    return differences == 0;
  }

 private:
  using Names = std::vector<std::string>;

  // Summarizes the names with the same leading bits in their hash.
  struct Bucket {
    uint64_t source_keys = 0;
    uint64_t balance = 0;  // the sum of the source's hashes, less that of the target's
  };

  static constexpr unsigned kBucketBits = 16;
  static constexpr uint64_t kHashesPerPass = uint64_t{2} << 20;

  static uint64_t hash_of(DbIndex db, std::string_view name) {
    return mix_bits(hash_bytes(name, {}) + raw(db));
  }

  static size_t bucket_of(uint64_t hash) { return hash >> (64 - kBucketBits); }

  Status discover(ServerKeys& server, std::string_view side) {
    const Result<std::set<DbIndex>> found = server.discover();
    if (!found)
      return Error{found.error().code, fmt::format("{}: {}", side, found.error().message)};
    databases_.insert(found->begin(), found->end());
    return ok();
  }

  Status scan(ServerKeys& server, const std::function<Status(DbIndex, Names&)>& visit) {
    Site& site = server.site();
    const uint64_t disturbances = site.disturbances();
    for (const DbIndex db : databases_) {
      if (!options_.selection.has(db)) continue;
      Status done = server.scan(db, [&](Names& names) {
        report();
        std::erase_if(names,
                      [this](const auto& name) { return !options_.selection.matches(name); });
        return visit(db, names);
      });
      if (!done) return done;
    }
    if (Status read = site.refresh(); !read || !site.is_redis_cluster()) return read;
    if (site.disturbances() == disturbances) return ok();
    return Error{Errc::io,
                 "the Redis Cluster has changed during the scan, which may have missed keys"};
  }

  Status add(DbIndex db, Names& names) {
    for (std::string& name : names) {
      if (Status added = comparison_.add(db, std::move(name)); !added) return added;
    }
    return ok();
  }

  bool are_same_server() {
    const auto run_id = [](Client& client) {
      const Result<resp::Value> info = client.query({"INFO", "server"});
      return info ? info_field(*info, "run_id") : std::string();
    };
    const std::string source = run_id(source_client_);
    return !source.empty() && source == run_id(target_client_);
  }

  Status compare_servers() {
    Status done = discover(source_, "source");
    if (done && are_same_server()) env_.print("WARNING: source and target are the same server");
    if (done) done = scan(source_, [this](DbIndex db, Names& names) { return add(db, names); });
    if (!done || options_.comparison.allows_extra) return done;
    phase_ = "; looking for extra keys in the target";
    return scan(target_, [this](DbIndex db, Names& names) {
      Status read = source_.select(db);
      if (read) read = source_.keep_missing(names);
      return read ? add(db, names) : read;
    });
  }

  Status compare_file() {
    file_indexes_.catalog = env_.catalog;
    if (env_.keys) return compare_keys(env_.keys);
    if (rdb::is_file(env_.file.bytes)) {
      if (auto indexes = indexes_of_dump(env_.file.source())) file_indexes_ = std::move(*indexes);
      return compare_keys(keys_of_dump(env_.file));
    }
    const Result<Archive> archive = Archive::open(env_.file);
    if (!archive) return archive.error();
    if (auto indexes = indexes_of_dump(archive->dump())) file_indexes_ = std::move(*indexes);
    return compare_keys(archive->keys());
  }

  Result<IndexDefinitions> source_indexes(LeftOut& unsupported) {
    if (options_.path.empty()) return read_indexes(source_site_, unsupported);
    return IndexDefinitions{
        .catalog = *search::Catalog::decode(catalog_of_dump(file_indexes_, unsupported))};
  }

  Status compare_definitions() {
    LeftOut unsupported;
    const Result<IndexDefinitions> source = source_indexes(unsupported);
    if (!source) return source.error();
    const Result<IndexDefinitions> target = read_indexes(target_site_, unsupported);
    if (!target) return target.error();
    for (const std::string& line : unsupported.lines()) env_.print("WARNING: " + line);
    const auto lines = compare_indexes(*source, *target, options_.comparison.allows_extra);
    if (const std::string refusal = source->refusal + target->refusal; !refusal.empty()) {
      if (!lines.empty()) env_.print("WARNING: search indexes were not compared: " + refusal);
      return ok();
    }
    for (const std::string& line : lines) env_.print(line);
    index_differences_ = lines.size();
    // Only Quoris gives exact definitions, and only its indexes can fail.
    if (!target->is_exact || target->catalog.indexes().empty()) return ok();
    return find_failed_indexes(source->catalog);
  }

  Status find_failed_indexes(const search::Catalog& wanted) {
    if (Status selected = target_.select(DbIndex{0}); !selected) return selected;
    for (const auto& [name, schema] : wanted.indexes()) {
      const Result<bool> has_failed = has_index_failed(target_site_, name);
      if (!has_failed) return has_failed.error();
      if (!*has_failed) continue;
      env_.print(fmt::format("index {}: out of memory at the target, so its queries fail",
                             quote_for_display(name)));
      ++index_differences_;
    }
    return ok();
  }

  Status compare_keys(const KeySource& all) {
    const KeySource selected = [&](const KeyVisitor& visit) {
      return all([&](SourceKey&& key) {
        report();
        const bool is_selected =
            options_.selection.has(key.db) && options_.selection.matches(key.name);
        return is_selected ? visit(std::move(key)) : ok();
      });
    };
    buckets_.resize(size_t{1} << kBucketBits);
    Status done = selected([this](SourceKey&& key) {
      const uint64_t hash = hash_of(key.db, key.name);
      ++buckets_[bucket_of(hash)].source_keys;
      buckets_[bucket_of(hash)].balance += hash;
      return comparison_.add(std::move(key));
    });
    if (!done || options_.comparison.allows_extra) return done;
    phase_ = "; looking for extra keys in the target";
    done = scan(target_, [this](DbIndex db, Names& names) {
      for (const std::string& name : names) {
        const uint64_t hash = hash_of(db, name);
        buckets_[bucket_of(hash)].balance -= hash;
      }
      return ok();
    });
    while (done && std::ranges::any_of(buckets_, &Bucket::balance))
      done = find_extra_keys(selected);
    return done;
  }

  // A file has no index, so each pass loads the names' hashes for some of the unbalanced buckets.
  Status find_extra_keys(const KeySource& keys) {
    std::vector<bool> is_chosen(buckets_.size());
    uint64_t count = 0;
    for (size_t i = 0; i < buckets_.size() && count < kHashesPerPass; ++i) {
      is_chosen[i] = std::exchange(buckets_[i].balance, 0) != 0;
      if (is_chosen[i]) count += buckets_[i].source_keys;
    }
    std::vector<uint64_t> known;
    known.reserve(count);
    Status done = keys([&](SourceKey&& key) {
      const uint64_t hash = hash_of(key.db, key.name);
      if (is_chosen[bucket_of(hash)]) known.push_back(hash);
      return ok();
    });
    if (!done) return done;
    std::ranges::sort(known);
    return scan(target_, [&](DbIndex db, Names& names) {
      std::erase_if(names, [&](const std::string& name) {
        const uint64_t hash = hash_of(db, name);
        return !is_chosen[bucket_of(hash)] || std::ranges::binary_search(known, hash);
      });
      return add(db, names);
    });
  }

  void report() {
    if (!progress_.is_due()) return;
    const std::string problem = source_site_.problem() + target_site_.problem();
    env_.print(fmt::format("{} compared so far{}{}", counted(comparison_.compared(), "key"), phase_,
                           problem.empty() ? "" : "; trying again: " + problem));
  }

  const VerifyEnvironment& env_;
  const VerifyOptions& options_;
  ProgressTimer progress_;
  Client source_client_;
  Client target_client_;
  Site source_site_{source_client_};
  Site target_site_{target_client_};
  ServerKeys source_{source_site_};
  ServerKeys target_{target_site_};
  Comparison comparison_;
  std::set<DbIndex> databases_;
  std::vector<Bucket> buckets_;
  std::string_view phase_;
  rdb::IndexData file_indexes_;
  uint64_t index_differences_ = 0;
};

}  // namespace

Syntax verify_syntax() {
  return {
      .command = "verify",
      .usage = "SOURCE|--remote NAME:PATH TARGET [option]...",
      .about =
          "Compares keys, values and TTLs in all databases, and lists the differences. TARGET is\n"
          "the address of a Quoris, Redis or Valkey server, or of any node of a cluster. SOURCE "
          "is\n"
          "another address, a backup from `quoris backup`, or an RDB file. Each URL may have its\n"
          "own login.\n"
          "Exit status: 0 no differences, 1 differences, 2 the comparison could not be "
          "completed.\n",
      .operands_max = 2,
      .takes_addresses = true,
      .flags = {kRemoteFlag,
                {"match", "PATTERN", "compares only keys that match; may be repeated"},
                {"db", "NUMBER", "compares only that database; may be repeated"},
                {"allow-extra", "", "ignores keys that are only in the target"},
                {"tolerance", "MS", "how far expiry times may differ; by default 1000"},
                {"rechecks", "COUNT", "how often a differing key is read again; by default 3"}}};
}

Result<VerifyOptions> verify_options(const Arguments& arguments,
                                     bool (*exists)(const std::string&)) {
  const Result<std::string> remote = arguments.remote();
  if (!remote) return remote.error();
  VerifyOptions options;
  options.is_remote = !remote->empty();
  if (arguments.operands.size() != (options.is_remote ? 1U : 2U))
    return arguments.error("name a source and a target");
  const std::string& source = options.is_remote ? *remote : arguments.operands[0];
  if (options.is_remote || source == "-" || exists(source)) {
    options.path = source;
  } else if (source.find(':') == std::string::npos && source != "localhost") {
    return arguments.error("the source is neither an existing file nor HOST:PORT");
  } else {
    const Result<Endpoint> server = arguments.endpoint({source}, Login::prefer_url);
    if (!server) return server.error();
    options.source = *server;
  }
  const Result<Endpoint> target =
      arguments.endpoint({arguments.operands.back()}, Login::prefer_url);
  if (!target) return target.error();
  options.target = *target;
  const Result<KeySelection> selection = arguments.selection();
  if (!selection) return selection.error();
  options.selection = *selection;
  const auto tolerance =
      arguments.number("tolerance", static_cast<uint64_t>(options.comparison.tolerance_ms));
  if (!tolerance) return tolerance.error();
  const auto rechecks = arguments.number("rechecks", options.comparison.rechecks);
  if (!rechecks) return rechecks.error();
  options.comparison = {.tolerance_ms = static_cast<int64_t>(*tolerance),
                        .rechecks = *rechecks,
                        .allows_extra = arguments.has("allow-extra")};
  return options;
}

Result<bool> run_verify(const VerifyEnvironment& environment, const VerifyOptions& options) {
  return VerifyRun(environment, options).run();
}

}  // namespace quoris::tools
