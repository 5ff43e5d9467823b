// /admin, /metrics and /health: how the node fares, and whether its cluster keeps it.
#include <optional>
#include <utility>

#include "base/json_writer.h"
#include "http/encodings.h"
#include "http/page.h"
#include "http/routes.h"
#include "http/values.h"

namespace quoris::http {

namespace {

constexpr std::string_view kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

// Runs one command whose reply is a string, which `show` makes a response of.
Outcome ask_text(std::initializer_list<std::string_view> command,
                 Response (*show)(const std::string&)) {
  Ask ask{.first_as_bytes = true};
  ask.commands.add(command);
  ask.then = [show](Replies& replies) -> Outcome {
    if (!replies[0].is_bytes) return result_response(std::move(replies[0]));
    std::string text;
    replies[0].bytes.copy_to(text);
    return show(text);
  };
  return ask;
}

// CLUSTER with a word that may be followed by an argument: a member of the body, if there is one.
Outcome change_cluster(Call& call, std::string_view what, std::string_view member) {
  std::string text;
  call.request.body.copy_to(text);
  std::optional<std::string> argument;
  if (!text.empty()) {
    const Result<Json> json = parse_json(text);
    if (!json) return error_response(400, "ERR", json.error().message);
    const Json* const found = json->find(member);
    if (found != nullptr) argument = bytes_of(*found);
    std::string error = check_fields(*json, {member}).value_or("");
    const bool is_empty = json->kind == Json::Kind::object && json->items.empty();
    if (!error.empty() || (!argument && !is_empty)) {
      if (!error.empty()) error += "; ";
      return error_response(
          400, "ERR", error + "the body may have only one field, a string: " + std::string(member));
    }
  }
  return argument ? ask_result({"CLUSTER", what, *argument}) : ask_result({"CLUSTER", what});
}

Response health(std::string_view unready) {
  std::string json;
  JsonWriter writer(json);
  writer.begin_object();
  writer.text("status", unready.empty() ? "ok" : "waiting");
  if (!unready.empty()) writer.text("why", unready);
  writer.end_object();
  Response response = json_response(json, unready.empty() ? 200 : 503);
  if (!unready.empty()) response.headers = "Retry-After: 1\r\n";
  return response;
}

}  // namespace

Outcome show_status(Call& /*call*/) {
  return ask_text({"STATUS"}, [](const std::string& text) { return json_response(text); });
}

Outcome show_history(Call& /*call*/) {
  return ask_text({"STATUS", "HISTORY"},
                  [](const std::string& text) { return json_response(text); });
}

Outcome show_events(Call& /*call*/) {
  return ask_text({"STATUS"}, [](const std::string& text) {
    Response response{.type = "text/event-stream",
                      .headers = "X-Accel-Buffering: no\r\n",  // nginx would gather some first
                      .is_event = true};
    response.body.append("retry: 1000\ndata: ");
    response.body.append(text.substr(0, text.find('\n')));  // one line is one event
    response.body.append("\n\n");
    return response;
  });
}

Outcome show_nodes(Call& /*call*/) { return ask_result({"NODES", "FULL"}); }

Outcome show_metrics(Call& /*call*/) {
  return ask_text({"METRICS"}, [](const std::string& text) {
    Response response{.type = kMetricsType};
    response.body.append(text);
    return response;
  });
}

Outcome join_cluster(Call& call) { return change_cluster(call, "JOIN", "address"); }

Outcome leave_cluster(Call& call) { return change_cluster(call, "LEAVE", "node"); }

Outcome show_page(Call& /*call*/) {
  Response response{.type = "text/html; charset=utf-8", .policy = page_policy()};
  response.body.append(page());
  return response;
}

Outcome tell_live(Call& /*call*/) { return health(""); }

// HAProxy takes only 404 to mean "send no new clients, but keep the present ones".
Outcome tell_ready(Call& call) {
  Response response = health(call.unready);
  if (call.keeps_clients && query_parameter(call.query, "drain") == "404") response.status = 404;
  return response;
}

Outcome tell_ok_to_stop(Call& call) { return health(call.stop_obstacle); }

}  // namespace quoris::http
