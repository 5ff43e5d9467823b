#include "tools/copy/index_copier.h"

#include <utility>

#include "tools/common/indexes.h"

namespace quoris::tools::copying {

Result<bool> IndexCopier::repair() {
  left_out_ = {};
  Result<IndexDefinitions> wanted = read_indexes(source_.site(), left_out_);
  if (!wanted) return source_.named(wanted.error()).error();
  const bool has_changed = wanted->catalog.encode() != copied_.catalog.encode();
  if (!wanted->refusal.empty() || (!has_changed && wanted->catalog.indexes().empty())) return false;
  Status done = source_.poll_if_disturbed();
  if (done) done = target_.named(target_.keys().select(DbIndex{0}));
  if (done && has_changed) done = target_.named(remove_outdated(wanted->catalog));
  if (!done) return done.error();
  copied_ = std::move(*wanted);
  const Result<uint64_t> created = write_indexes(target_.site(), copied_, overwrites_, left_out_);
  if (!created) return target_.named(created.error()).error();
  return has_changed || *created > 0;
}

Status IndexCopier::remove_outdated(const search::Catalog& current) {
  LeftOut unused;
  const Result<IndexDefinitions> found = read_indexes(target_.site(), unused);
  if (!found) return found.error();
  const bool is_exact = copied_.is_exact && found->is_exact;
  Client& server = target_.site().owner_of({});
  for (const auto& [name, schema] : copied_.catalog.indexes()) {
    const auto at_target = found->catalog.find(name);
    if (!at_target || !is_same_index(*schema, *at_target, is_exact)) continue;
    if (const auto now = current.find(name); !now || *now != *schema) {
      if (const auto reply = server.query({"FT._DROPINDEXIFX", name}); !reply) return reply.error();
      continue;
    }
    for (const std::string& alias : copied_.catalog.aliases_of(name)) {
      if (current.find(alias) == current.find(name)) continue;
      if (const auto reply = server.query({"FT._ALIASDELIFX", alias}); !reply) return reply.error();
    }
  }
  return ok();
}

}  // namespace quoris::tools::copying
