#include "tools/remote/index.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "tools/remote/piece.h"

namespace quoris::tools::remote {

namespace {

struct IndexOfLayout1 {
  int64_t interval_ms = 0;
  std::vector<std::string> source = {};
  std::vector<Chain> chains = {};

  static constexpr FieldList<&IndexOfLayout1::interval_ms, &IndexOfLayout1::source,
                             &IndexOfLayout1::chains>
      kFields{};
};

Result<Index> open_index(const std::string& name, const Result<std::string_view>& file) {
  const Result<std::string_view> payload = open_piece(name, file);
  if (!payload) return payload.error();
  const Result<std::string> bytes = decompress(name, *payload);
  if (!bytes) return bytes.error();
  const int64_t number = number_of(name).value_or(0);
  std::optional<Index> index = decode_fields<Index>(*bytes);
  if (std::optional<IndexOfLayout1> old = decode_fields<IndexOfLayout1>(*bytes)) {
    index = Index{.silence_ms = 3 * old->interval_ms,
                  .source = std::move(old->source),
                  .chains = std::move(old->chains),
                  .state_number = number,
                  .is_layout_1 = true};
  }
  if (!index) return damaged_piece(name);
  index->writer = writer_of(name);
  index->number = number;
  return std::move(*index);
}

// Each writer's newest index comes last.
std::map<std::string, Listing> indexes_by_writer(const Listing& files) {
  std::map<std::string, Listing> indexes;
  for (const ListedFile& file : files) {
    if (number_of(file.name)) indexes[std::string(writer_of(file.name))].push_back(file);
  }
  for (auto& [writer, own] : indexes)
    std::ranges::sort(own, {}, [](const ListedFile& file) { return number_of(file.name); });
  return indexes;
}

// Errors: not_found if a writer has removed an index since the listing.
Result<Indexes> read_listed(ObjectStore& store, const Listing& files, bool may_list_again,
                            const LineSink& skip) {
  std::map<std::string, Listing> untried = indexes_by_writer(files);
  Indexes indexes;
  const auto visit = [&](const std::string& name, const Result<std::string_view>& file) -> Status {
    if (!file && file.error().code == Errc::not_found && may_list_again) return file.error();
    const auto writer = untried.find(std::string(writer_of(name)));
    if (!file && file.error().code == Errc::unsupported) {
      writer->second.back().is_archived = true;
      return ok();
    }
    Result<Index> index = open_index(name, file);
    if (!index && index.error().code != Errc::corrupt) return index.error();
    writer->second.pop_back();
    if (index || writer->second.empty()) untried.erase(writer);
    index ? indexes.readable.push_back(std::move(index).value()) : skip(index.error().message);
    return ok();
  };
  for (;;) {
    std::vector<std::string> newest;
    for (const auto& [writer, own] : untried)
      (own.back().is_archived ? indexes.archived : newest).push_back(own.back().name);
    std::erase_if(untried, [](const auto& writer) { return writer.second.back().is_archived; });
    if (newest.empty()) break;
    if (const Status read = store.get(newest, visit); !read) return read.error();
  }
  std::ranges::sort(indexes.readable, {}, &Index::writer);
  return indexes;
}

}  // namespace

std::string Run::piece(uint64_t index) const {
  return fmt::format("{}/{:06}", folder, first + index);
}

bool Run::absorb(const Run& next) {
  if (next.folder != folder || next.first != first + count) return false;
  count += next.count;
  end = next.end;
  end_ms = next.end_ms;
  return true;
}

bool Chain::is_restorable(const StoredBase& base) const {
  if (QUORIS_PLANTED("remote: a base counts before all of it is uploaded")) return true;
  return base.uploaded() == base.size && base.id.offset <= end;
}

const StoredBase* Chain::newest_base() const {
  const auto base = std::find_if(bases.rbegin(), bases.rend(),
                                 [this](const StoredBase& it) { return is_restorable(it); });
  return base == bases.rend() ? nullptr : &*base;
}

std::optional<int64_t> Chain::end_ms() const {
  const StoredBase* const base = newest_base();
  if (base == nullptr) return std::nullopt;
  return journal.empty() || end == base->id.offset ? base->id.time_ms : journal.back().end_ms;
}

std::string Index::name() const { return fmt::format("{}{}.{}", kIndexFolder, writer, number); }

const Chain* Index::newest_chain() const {
  const auto chain = std::find_if(chains.rbegin(), chains.rend(),
                                  [](const Chain& it) { return it.newest_base() != nullptr; });
  return chain == chains.rend() ? nullptr : &*chain;
}

std::optional<int64_t> Index::end_ms() const {
  const Chain* const chain = newest_chain();
  return chain == nullptr ? std::nullopt : chain->end_ms();
}

std::string Index::state_name() const {
  const Chain* const chain = newest_chain();
  return chain == nullptr ? "" : continuous::state_name(chain->end, chain->end_ms().value_or(0));
}

std::string new_writer(std::string_view kind, int64_t now_ms, Rng& rng) {
  return fmt::format("{}-{}-{:08x}", kind, now_ms, rng.next() >> 32);
}

std::optional<int64_t> writer_start_ms(std::string_view name, std::string_view kind) {
  if (!name.starts_with(fmt::format("{}-", kind))) return std::nullopt;
  name.remove_prefix(kind.size() + 1);
  return parse_int64(name.substr(0, name.find('-')));
}

std::string_view writer_of(std::string_view name) {
  if (name.starts_with(kIndexFolder)) name.remove_prefix(kIndexFolder.size());
  return name.substr(0, name.find_first_of("./"));
}

std::optional<int64_t> number_of(std::string_view name) {
  const size_t dot = kIndexFolder.size() + writer_of(name).size();
  if (!name.starts_with(kIndexFolder) || dot >= name.size() || name[dot] != '.')
    return std::nullopt;
  return parse_int64(name.substr(dot + 1));
}

Run new_run(const Index& index, std::string_view kind, Rng& rng) {
  return {.folder = fmt::format("{}/{}-{:012x}", index.writer, kind, rng.next() >> 16)};
}

std::vector<std::string> newest_index_names(const Listing& files) {
  std::vector<std::string> names;
  for (const auto& [writer, own] : indexes_by_writer(files)) names.push_back(own.back().name);
  return names;
}

Result<Indexes> read_indexes(ObjectStore& store, const Listing& files, const LineSink& skip) {
  constexpr int kListings = 3;
  Result<Indexes> indexes = read_listed(store, files, true, skip);
  for (int listings = 2; listings <= kListings; ++listings) {
    if (indexes || indexes.error().code != Errc::not_found) break;
    const Result<Listing> again = store.list(std::string(kIndexFolder));
    if (!again) return again.error();
    indexes = read_listed(store, *again, listings < kListings, skip);
  }
  return indexes;
}

void warn_of_archived(const Indexes& indexes, const LineSink& print) {
  if (indexes.archived.empty()) return;
  print(fmt::format("WARNING: leaving out {} that the store has archived, such as {}",
                    counted(indexes.archived.size(), "backup"),
                    writer_of(indexes.archived.front())));
}

Status write_index(ObjectStore& store, const Index& index) {
  return store.put(index.name(), seal_piece(index.name(), compress(encode_fields(index))));
}

Status remove_files(ObjectStore& store, const Listing& files, size_t count_max,
                    const std::function<bool(std::string_view)>& is_unneeded) {
  std::vector<std::string> indexes;
  std::vector<std::string> pieces;
  std::vector<std::string> folders;
  for (size_t i = 0; i < files.size(); ++i) {
    const std::string& name = files[i].name;
    if (!is_unneeded(name)) continue;
    if (!name.ends_with('/')) {
      (name.starts_with(kIndexFolder) ? indexes : pieces).push_back(name);
    } else if (i + 1 == files.size() || !files[i + 1].name.starts_with(name)) {
      folders.push_back(name);
    }
  }
  indexes.resize(std::min(indexes.size(), count_max));
  pieces.resize(std::min(pieces.size(), count_max - indexes.size()));
  bool can_delete = false;
  for (std::span<const std::string> rest : {std::span(indexes), std::span(pieces)}) {
    while (!rest.empty()) {
      const size_t count = std::exchange(can_delete, true) ? rest.size() : 1;
      if (Status removed = store.remove(rest.first(count)); !removed) return removed;
      rest = rest.subspan(count);
    }
  }
  // Only a store with real folders lists empty ones.
  for (const std::string& folder : folders) {
    if (Status purged = store.purge(folder); !purged) return purged;
  }
  return ok();
}

Result<StoreSetup> check_setup(ObjectStore& store, bool may_be_plain, const LineSink& print) {
  Result<StoreSetup> setup = store.inspect();
  if (!setup) return setup;
  if (!setup->is_encrypted && !may_be_plain) {
    return Error{Errc::invalid_argument,
                 store.name() + " doesn't encrypt. Name a `crypt` remote, or add --unencrypted"};
  }
  if (!setup->relative_folder.empty()) {
    print(fmt::format("WARNING: {} is the local folder {}, so nothing leaves this machine",
                      store.name(), setup->relative_folder));
  }
  return setup;
}

Status check_new_remote(ObjectStore& store, const StoreSetup& setup, bool has_init) {
  if (!has_init) return empty_remote(store, ". To start a new remote, add --init");
  if (!setup.relative_folder.empty()) {
    return Error{Errc::invalid_argument,
                 "a new remote needs a store, as in NAME:BUCKET, or an absolute path. Is a colon "
                 "missing?"};
  }
  if (!store.has_only_other_keys(setup)) return ok();
  return Error{Errc::invalid_argument,
               fmt::format("{} has files that the key of {} doesn't open. Use the rclone.conf that "
                           "wrote them, or give the new key a folder of its own",
                           setup.crypt_store, setup.crypt_root)};
}

Error empty_remote(const ObjectStore& store, std::string_view advice) {
  return {Errc::not_found,
          fmt::format("{} shows no backup: empty, or a wrong key{}", store.name(), advice)};
}

}  // namespace quoris::tools::remote
