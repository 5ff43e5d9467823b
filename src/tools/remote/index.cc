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

constexpr std::string_view kIndexFolder = "index/";

Result<Index> open_index(const std::string& name, const Result<std::string_view>& file) {
  const Result<std::string_view> payload = open_piece(name, file);
  if (!payload) return payload.error();
  const Result<std::string> bytes = decompress(name, *payload);
  if (!bytes) return bytes.error();
  std::optional<Index> index = decode_fields<Index>(*bytes);
  if (!index) return damaged_piece(name);
  index->writer = writer_of(name);
  index->time_ms = parse_int64(name.substr(name.rfind('.') + 1)).value_or(0);
  return std::move(*index);
}

// Errors: not_found if a writer has removed an index since the listing.
Result<std::vector<Index>> read_listed(ObjectStore& store, const std::vector<std::string>& names,
                                       bool may_list_again, const LineSink& skip) {
  std::map<std::string, std::vector<std::string>> untried;  // by writer
  for (const std::string& name : names) untried[std::string(writer_of(name))].push_back(name);
  std::vector<Index> indexes;
  const auto visit = [&](const std::string& name, const Result<std::string_view>& file) -> Status {
    if (!file && file.error().code == Errc::not_found && may_list_again) return file.error();
    Result<Index> index = open_index(name, file);
    if (!index && index.error().code != Errc::corrupt) return index.error();
    const auto writer = untried.find(std::string(writer_of(name)));
    writer->second.pop_back();
    if (index || writer->second.empty()) untried.erase(writer);
    index ? indexes.push_back(std::move(index).value()) : skip(index.error().message);
    return ok();
  };
  while (!untried.empty()) {
    std::vector<std::string> newest;
    newest.reserve(untried.size());
    for (const auto& [writer, own] : untried) newest.push_back(own.back());
    if (const Status read = store.get(newest, visit); !read) return read.error();
  }
  std::ranges::sort(indexes, {}, &Index::writer);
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

std::optional<int64_t> Chain::end_ms() const {
  for (auto base = bases.rbegin(); base != bases.rend(); ++base) {
    if (is_restorable(*base))
      return std::max(base->id.time_ms, journal.empty() ? 0 : journal.back().end_ms);
  }
  return std::nullopt;
}

std::string Index::name() const { return fmt::format("{}{}.{}", kIndexFolder, writer, time_ms); }

std::optional<int64_t> Index::end_ms() const {
  for (auto chain = chains.rbegin(); chain != chains.rend(); ++chain) {
    if (const std::optional<int64_t> end = chain->end_ms()) return end;
  }
  return std::nullopt;
}

std::string new_writer(std::string_view kind, int64_t now_ms, Rng& rng) {
  return fmt::format("{}-{}-{:08x}", kind, now_ms, rng.next() >> 32);
}

std::optional<int64_t> writer_start_ms(std::string_view name, std::string_view kind) {
  if (!name.starts_with(fmt::format("{}-", kind))) return std::nullopt;
  name.remove_prefix(kind.size() + 1);
  return parse_int64(name.substr(0, name.find('-')));
}

std::string_view writer_of(std::string_view index_name) {
  index_name.remove_prefix(kIndexFolder.size());
  return index_name.substr(0, index_name.rfind('.'));
}

Run new_run(const Index& index, std::string_view kind, Rng& rng) {
  return {.folder = fmt::format("{}/{}-{:012x}", index.writer, kind, rng.next() >> 16)};
}

Result<std::vector<std::string>> list_indexes(ObjectStore& store) {
  const Result<std::vector<std::string>> listed = store.list(std::string(kIndexFolder));
  if (!listed) return listed.error();
  std::vector<std::pair<std::string, int64_t>> found;
  for (const std::string& name : *listed) {
    const size_t dot = name.find('.');
    const std::optional<int64_t> time_ms = parse_int64(name.substr(dot + 1));
    if (dot != std::string::npos && time_ms) found.emplace_back(name.substr(0, dot), *time_ms);
  }
  std::ranges::sort(found);
  std::vector<std::string> names;
  names.reserve(found.size());
  for (const auto& [writer, time_ms] : found)
    names.push_back(Index{.writer = writer, .time_ms = time_ms}.name());
  return names;
}

Result<std::vector<Index>> read_indexes(ObjectStore& store, const LineSink& skip) {
  constexpr int kListings = 3;
  for (int listings = 1;; ++listings) {
    const Result<std::vector<std::string>> names = list_indexes(store);
    if (!names) return names.error();
    Result<std::vector<Index>> indexes = read_listed(store, *names, listings < kListings, skip);
    if (indexes || indexes.error().code != Errc::not_found || listings == kListings) return indexes;
  }
}

Status write_index(ObjectStore& store, const Index& index) {
  return store.put(index.name(), seal_piece(index.name(), compress(encode_fields(index))));
}

Status remove_writers(ObjectStore& store,
                      const std::function<bool(std::string_view)>& is_unneeded) {
  Result<std::vector<std::string>> names = list_indexes(store);
  if (!names) return names.error();
  std::erase_if(*names, [&](const std::string& name) { return !is_unneeded(writer_of(name)); });
  if (Status removed = names->empty() ? ok() : store.remove(*names); !removed) return removed;
  const Result<std::vector<std::string>> folders = store.list("");
  if (!folders) return folders.error();
  for (const std::string& folder : *folders) {
    if (Status purged = is_unneeded(folder) ? store.purge(folder) : ok(); !purged) return purged;
  }
  return ok();
}

Status require_encryption(ObjectStore& store) {
  const Result<bool> is_encrypted = store.is_encrypted();
  if (!is_encrypted) return is_encrypted.error();
  if (*is_encrypted) return ok();
  return Error{Errc::invalid_argument,
               store.name() + " doesn't encrypt. Name a `crypt` remote, or add --unencrypted"};
}

Error empty_remote(const ObjectStore& store, std::string_view advice) {
  return {Errc::not_found,
          fmt::format("{} shows no backup: empty, or a wrong key{}", store.name(), advice)};
}

}  // namespace quoris::tools::remote
