#include "tools/restore/load.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/text.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "store/catalog_records.h"
#include "tools/backup/metadata.h"
#include "tools/common/indexes.h"
#include "tools/common/libraries.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

Status load_contents(const Manifest& manifest, const KeySource& keys, Filler& filler,
                     const LineSink& print) {
  for (const DbIndex db : manifest.databases) {
    if (Status ready = filler.begin(db); !ready) return ready;
  }
  filler.expect(manifest.keys);
  if (Status filled = filler.fill(keys, "restored"); !filled) return filled;
  for (const std::string& line : manifest.unsupported_indexes) print("WARNING: " + line);
  const Status indexed = load_indexes(filler, keys, manifest.catalog, print);
  const Status loaded = load_libraries(filler, manifest.libraries, print);
  return indexed ? loaded : indexed;
}

// These follow the keys, because both can make the target refuse writes.
Status restore_metadata(const Manifest& manifest, Client& server, const restore::Options& options,
                        const LineSink& print) {
  if (options.filler.is_dry_run) {
    if (!options.restores_settings && !options.restores_users) return ok();
    print(fmt::format("dry run: would have restored {} and {}",
                      counted(options.restores_settings ? manifest.settings.size() : 0, "setting"),
                      counted(options.restores_users ? manifest.users.size() : 0, "user")));
    return ok();
  }
  if (options.restores_settings || options.restores_users) {
    if (Status whole = refuse_one_shard(server); !whole) return whole;
  }
  if (options.restores_settings) {
    if (Status written = write_settings(server, manifest); !written) return written;
    print("restored " + counted(manifest.settings.size(), "setting"));
  }
  if (options.restores_users) {
    const std::string& user = options.filler.target.client.user;
    return write_users(server, manifest, user.empty() ? "default" : user, print);
  }
  return ok();
}

// Returns true if the target will equal the backup's newest state, so that it can stand for it.
bool will_be_continuation(const Manifest& manifest, Site& target, const restore::Options& options) {
  const Filler::Options& filler = options.filler;
  const bool has_metadata =
      manifest.users.empty() || (options.restores_users && options.restores_settings);
  if (manifest.newest_state.empty() || !has_metadata || options.is_partial || filler.is_dry_run ||
      !filler.verifies || !filler.selection.is_all()) {
    return false;
  }
  // The verification would take a second connection for a client that may have changed keys.
  bool is_empty_quoris = false;
  const Status asked = target.for_each_master([&](Client& server) {
    const Result<resp::Value> info = server.call({"INFO", "server"});
    if (!info || info_field(*info, "quoris_version").empty()) return ok();
    const Result<bool> is_filled = has_keys(server);
    is_empty_quoris = is_filled && !*is_filled;
    return ok();
  });
  return asked && is_empty_quoris;
}

// From now on the target no longer stands for the state of an earlier restore.
void forget_restored_state(Site& target) {
  static_cast<void>(target.for_each_master([](Client& server) {
    const Result<resp::Value> info = server.call({"INFO", "replication"});
    if (info && !info_field(*info, "restored_from").empty())
      static_cast<void>(server.call({"REPLCONF", "restored-from", ""}));
    return ok();
  }));
}

}  // namespace

std::optional<std::string> find_archive(const std::string& path,
                                        const std::function<bool(const std::string&)>& exists) {
  const auto holds = [&](std::string_view name) { return exists(persistence::join(path, name)); };
  if (path == "-" || (exists(path) && !holds("."))) return path;
  if (holds(persistence::kIdentityName)) return std::nullopt;
  std::string archive = persistence::join(path, kArchiveName);
  if (exists(archive) || exists(archive + ".part")) return archive;
  return std::nullopt;
}

std::string describe_contents(const Manifest& manifest) {
  std::string data = counted(manifest.keys, "key");
  const auto indexes = store::decode_catalog_records(manifest.catalog);
  if (indexes && !indexes->empty()) data += ", " + counted_indexes(indexes->size());
  std::string text = fmt::format("{}, {} function {}, {} and {}", data, manifest.libraries.size(),
                                 manifest.libraries.size() == 1 ? "library" : "libraries",
                                 counted(manifest.users.size(), "user"),
                                 counted(manifest.settings.size(), "setting"));
  for (const std::string& cause : manifest.missing_data)
    text += ". WARNING: the source was a standby that lacked data: " + quote_for_display(cause);
  return text;
}

Result<Archive> open_and_describe(FileBytes file, const LineSink& print) {
  Result<Archive> archive = Archive::open(file);
  if (!archive) return archive;
  const Manifest& manifest = archive->manifest();
  print(fmt::format("backup of {:%F %T} UTC: {}",
                    fmt::gmtime(static_cast<std::time_t>(manifest.began_s)),
                    describe_contents(manifest)));
  return archive;
}

Status check_archive(FileBytes file, const LineSink& print) {
  const Result<Archive> archive = open_and_describe(file, print);
  if (!archive) return archive.error();
  return archive->validate_values();
}

Status restore_archive(FileBytes file, const Client::Edge& edge, const restore::Options& options,
                       const LineSink& print) {
  if (options.has_moment()) {
    return Error{Errc::invalid_argument,
                 "--until and --before-flush need data directories or their copies: a backup from "
                 "`quoris backup` has no log without --follow"};
  }
  const Result<Archive> archive = open_and_describe(file, print);
  if (!archive) return archive.error();
  return restore_contents(archive->manifest(), archive->keys(), edge, options, print);
}

Status restore_contents(const Manifest& manifest, const KeySource& keys, const Client::Edge& edge,
                        const restore::Options& options, const LineSink& print) {
  if ((options.restores_users || options.restores_settings) && manifest.users.empty()) {
    return Error{Errc::not_found,
                 "this backup was taken with --data-only: it has no users or settings"};
  }
  Filler filler(edge, options.filler, print);
  if (Status ready = filler.check_target(); !ready) return ready;
  const bool continues = will_be_continuation(manifest, filler.site(), options);
  if (!options.filler.is_dry_run) forget_restored_state(filler.site());
  if (Status loaded = load_contents(manifest, keys, filler, print); !loaded) return loaded;
  Client server(edge, options.filler.target.client, [] {});
  if (const Status done = restore_metadata(manifest, server, options, print); !done) {
    return Error{done.error().code,
                 "the keys are restored, but not all users and settings: " + done.error().message};
  }
  if (!continues) return ok();
  const Status noted = write_restored_state(server, manifest.newest_state);
  print(noted ? "a backup of the target can continue this one, once that has stopped"
              : "WARNING: a backup of the target will need --new-source: " + noted.error().message);
  return ok();
}

}  // namespace quoris::tools
