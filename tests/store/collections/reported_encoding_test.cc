// OBJECT ENCODING of a list, which is decided from its stored size where possible.
#include "store/collections/reported_encoding.h"

#include <catch2/catch.hpp>
#include <string>

#include "store/collections/list/list_value.h"
#include "store/collections/listpack_size.h"

namespace quoris::store::reported_encoding_test {
namespace {

TEST_CASE("reported encoding: a list is a listpack up to the last item that fits", "[store]") {
  const CollectionLimits limits;
  const BlockLimits block = block_limits(limits.list_max_packed);
  // Items whose stored size differs most from that in a listpack.
  for (const std::string& text :
       {std::string("100"), std::string("1000"), std::string("item"), std::string(64, 'x'),
        std::string(126, 'x'), std::string(192, 'x'), std::string(250, 'x')}) {
    Keyspace keyspace(HashSecret{1});
    const HashedKey key = keyspace.hashed("l");
    Entry& entry = keyspace.put_large(key, Type::list, std::make_unique<BlockList>(), Version{2},
                                      kNoExpiry, 0, nullptr);
    ListValue list(keyspace, key, entry, limits);
    const StringView item = packed::best_element(text);
    for (size_t bytes = 7; bytes < 3 * block.bytes;) {
      list.insert(list.size(), {&item, 1});
      bytes += listpack_element(item);
      REQUIRE(reported_encoding(list.entry(), limits) ==
              (bytes <= block.bytes ? "listpack" : "quicklist"));
    }
  }
}

}  // namespace
}  // namespace quoris::store::reported_encoding_test
