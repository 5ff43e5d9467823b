// The table of what HTTP offers: which method on which path does what.
//
// docs/http.md describes each row.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "http/exchange.h"

namespace quoris::http {

struct Route {
  std::string_view method;  // GET stands for HEAD as well
  std::string_view path;    // ends with '/': and all below it
  Outcome (*begin)(Call& call) = nullptr;
  // The query parameters that it takes, separated by blanks; "*": the query is ignored.
  std::string_view parameters{};
  bool is_open = false;  // nobody has to log in
};

struct Found {
  const Route* route = nullptr;
  std::string rest{};   // see Call
  std::string query{};  // the same
};

// The route of a request, or why there is none. Looks at its head only.
[[nodiscard]] std::variant<Found, Response> find_route(const Request& request);

// --- handlers -----------------------------------------------------------------------------------
Outcome read_key(Call& call);
Outcome write_key(Call& call);
Outcome remove_key(Call& call);
Outcome list_keys(Call& call);
Outcome run_commands(Call& call);
Outcome show_status(Call& call);
Outcome show_history(Call& call);
Outcome show_events(Call& call);
Outcome show_nodes(Call& call);
Outcome show_metrics(Call& call);
Outcome join_cluster(Call& call);
Outcome leave_cluster(Call& call);
Outcome show_page(Call& call);
Outcome tell_live(Call& call);
Outcome tell_ready(Call& call);
Outcome tell_ok_to_stop(Call& call);

}  // namespace quoris::http
