// Random requests for the write commands on streams.
#pragma once

#include <array>

#include "tests/command/draw.h"

namespace quoris::command::testing {

inline std::string stream_key(Draw& draw) { return draw.one_in(8) ? draw.key() : "stream"; }

inline std::string stream_group(Draw& draw) { return draw.of({"g", "g", "g", "other"}); }

inline std::string stream_consumer(Draw& draw) { return draw.of({"ann", "bob", "7"}); }

// An id that may be there: most have the same time.
inline std::string stream_id(Draw& draw) {
  if (draw.one_in(80)) return draw.of({"x", "-1", "18446744073709551616-0"});
  return "5-" + std::to_string(draw.below(16));
}

inline Words stream_ids(Draw& draw, Words words) {
  for (size_t i = 1 + draw.below(12); i > 0; --i) words.push_back(stream_id(draw));
  return words;
}

inline std::string reference_policy(Draw& draw) { return draw.of({"KEEPREF", "DELREF", "ACKED"}); }

inline Words counted_stream_ids(Draw& draw, const Words& words) {
  const Words ids = stream_ids(draw, {});
  return with(with(words, {"IDS", std::to_string(ids.size())}), ids);
}

inline Words stream_trim(Draw& draw) {
  Words words;
  if (draw.one_in(3)) {
    words = {"MINID", draw.of({"~", "="}), stream_id(draw)};
  } else {
    words = {"MAXLEN", draw.of({"~", "="}), draw.of({"0", "2", "5", "9", "12", "-1"})};
  }
  if (draw.one_in(6)) words = with(words, {"LIMIT", draw.of({"0", "3", "100"})});
  if (draw.one_in(2)) words.push_back(reference_policy(draw));
  return words;
}

// In a key of its own: the IDs that it generates would make those of other requests too small.
inline Words idempotent_xadd_request(Draw& draw) {
  const Words words = {"XADD", draw.one_in(8) ? draw.key() : "once", "MAXLEN", "9"};
  if (draw.one_in(3)) return with(words, {"IDMPAUTO", "p", "*", "f", draw.value()});
  return with(words, {"IDMP", draw.of({"p", "7"}), std::to_string(draw.below(9)), "*", "f", "v"});
}

inline Words xadd_request(Draw& draw) {
  if (draw.one_in(10)) return idempotent_xadd_request(draw);
  Words words = {"XADD", stream_key(draw)};
  if (draw.one_in(8)) words.emplace_back("NOMKSTREAM");
  if (draw.one_in(4)) words = with(words, stream_trim(draw));
  words.push_back(draw.one_in(100) ? "*" : draw.one_in(9) ? stream_id(draw) : "5-*");
  if (draw.one_in(3)) return with(words, {"a field", draw.value(), "another", draw.value()});
  for (size_t i = 1 + draw.below(3); i > 0; --i)
    words = with(std::move(words), {draw.value(), "v"});
  return words;
}

inline Words xreadgroup_request(Draw& draw) {
  Words words = {"XREADGROUP", "GROUP", stream_group(draw), stream_consumer(draw)};
  if (draw.one_in(2)) words = with(words, {"COUNT", draw.of({"1", "2", "9"})});
  if (draw.one_in(6)) words.emplace_back("NOACK");
  if (draw.one_in(3)) words = with(words, {"CLAIM", draw.of({"0", "20"})});
  words.emplace_back("STREAMS");
  if (draw.one_in(5)) return with(words, {stream_key(draw), stream_key(draw), ">", "0"});
  return with(words, {stream_key(draw), draw.of({">", ">", ">", "0", "5", "$"})});
}

inline Words xgroup_request(Draw& draw, std::string_view name) {
  return {"XGROUP", std::string(name), stream_key(draw), stream_group(draw)};
}

// What commands on pending entries need before them.
inline Words delivery_request(Draw& draw) {
  if (draw.one_in(3)) return xadd_request(draw);
  if (draw.one_in(3)) return {"XGROUP", "CREATE", "stream", "g", "0", "MKSTREAM"};
  return {"XREADGROUP", "GROUP", "g", stream_consumer(draw), "STREAMS", "stream", ">"};
}

inline Words xclaim_request(Draw& draw) {
  if (draw.one_in(2)) return delivery_request(draw);
  const Words words = stream_ids(draw, {"XCLAIM", stream_key(draw), stream_group(draw),
                                        stream_consumer(draw), draw.of({"0", "0", "30"})});
  if (draw.one_in(2)) return with(words, {"FORCE"});
  if (draw.one_in(4)) return with(words, {"RETRYCOUNT", "5", "IDLE", "40", "JUSTID"});
  return draw.one_in(6) ? with(words, {"LASTID", stream_id(draw)}) : words;
}

inline constexpr auto kStreamGenerators = std::to_array<WriteGenerator>({
    {"XADD", xadd_request},
    {"XDEL",
     [](Draw& draw) {
       return stream_ids(draw, {"XDEL", stream_key(draw)});
     }},
    {"XTRIM",
     [](Draw& draw) {
       return with({"XTRIM", stream_key(draw)}, stream_trim(draw));
     }},
    {"XSETID",
     [](Draw& draw) {
       const Words words = {"XSETID", stream_key(draw), draw.of({"5-9", "5-3", "5-x"})};
       return draw.one_in(2) ? with(words, {"ENTRIESADDED", "50", "MAXDELETEDID", "1-1"}) : words;
     }},
    {"XCFGSET",
     [](Draw& draw) -> Words {
       if (!draw.one_in(3)) return idempotent_xadd_request(draw);
       return {"XCFGSET", draw.of({"once", "stream"}), draw.of({"IDMP-DURATION", "IDMP-MAXSIZE"}),
               draw.of({"1", "3", "0"})};
     }},
    {"XIDMPRECORD",
     [](Draw& draw) -> Words {
       if (draw.one_in(2)) return xadd_request(draw);
       return {"XIDMPRECORD", stream_key(draw), "p", std::to_string(draw.below(99)),
               stream_id(draw)};
     }},
    {"XREADGROUP", xreadgroup_request},
    {"XACK",
     [](Draw& draw) {
       if (draw.one_in(2)) return delivery_request(draw);
       return stream_ids(draw, {"XACK", stream_key(draw), stream_group(draw)});
     }},
    {"XDELEX",
     [](Draw& draw) {
       if (draw.one_in(2)) return delivery_request(draw);
       return counted_stream_ids(draw, {"XDELEX", stream_key(draw), reference_policy(draw)});
     }},
    {"XACKDEL",
     [](Draw& draw) {
       if (draw.one_in(2)) return delivery_request(draw);
       return counted_stream_ids(
           draw, {"XACKDEL", stream_key(draw), stream_group(draw), reference_policy(draw)});
     }},
    {"XNACK",
     [](Draw& draw) {
       if (draw.one_in(2)) return delivery_request(draw);
       const Words words = counted_stream_ids(draw, {"XNACK", stream_key(draw), stream_group(draw),
                                                     draw.of({"SILENT", "FAIL", "FATAL"})});
       return draw.one_in(2) ? with(words, {"FORCE"}) : words;
     }},
    {"XCLAIM", xclaim_request},
    {"XAUTOCLAIM",
     [](Draw& draw) {
       if (draw.one_in(2)) return delivery_request(draw);
       const Words words = {"XAUTOCLAIM",          stream_key(draw),     stream_group(draw),
                            stream_consumer(draw), draw.of({"0", "20"}), draw.of({"0", "5-4"})};
       return draw.one_in(2) ? with(words, {"COUNT", "2"}) : words;
     }},
    {"XGROUP|CREATE",
     [](Draw& draw) {
       const Words words = with(xgroup_request(draw, "CREATE"), {draw.of({"0", "0", "$", "5-4"})});
       return draw.one_in(3) ? words : with(words, {"MKSTREAM"});
     }},
    {"XGROUP|SETID",
     [](Draw& draw) {
       const Words words = with(xgroup_request(draw, "SETID"), {draw.of({"0", "0", "$", "5-4"})});
       return draw.one_in(2) ? words : with(words, {"ENTRIESREAD", draw.of({"3", "-1"})});
     }},
    {"XGROUP|DESTROY",
     [](Draw& draw) {
       return draw.one_in(2) ? xgroup_request(draw, "DESTROY") : delivery_request(draw);
     }},
    {"XGROUP|CREATECONSUMER",
     [](Draw& draw) {
       return with(xgroup_request(draw, "CREATECONSUMER"), {stream_consumer(draw)});
     }},
    {"XGROUP|DELCONSUMER",
     [](Draw& draw) { return with(xgroup_request(draw, "DELCONSUMER"), {stream_consumer(draw)}); }},
});

}  // namespace quoris::command::testing
