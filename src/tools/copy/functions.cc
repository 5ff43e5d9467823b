#include "tools/copy/functions.h"

#include <fmt/format.h>

#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools::copying {

namespace {

Result<LibraryCode> list_functions(const Side& side, Client& master) {
  const Result<resp::Value> list = master.call({"FUNCTION", "LIST", "WITHCODE"});
  if (!list) return list.error();
  if (const std::string_view error = resp::error_in(*list); !error.empty()) {
    const bool is_counted = !side.census().field("number_of_libraries").empty();
    const bool has_none = is_counted ? side.census().sum("number_of_libraries") == 0
                                     : error.starts_with("ERR unknown");
    if (!has_none) return Error{Errc::invalid_argument, fmt::format("FUNCTION LIST: {}", error)};
  }
  LibraryCode libraries;
  for (const resp::Value& library : list->items) {
    libraries[field_of(library, "library_name").text] = field_of(library, "library_code").text;
  }
  return libraries;
}

bool has_library(const LibraryCode& libraries, const LibraryCode::value_type& library) {
  const auto found = libraries.find(library.first);
  return found != libraries.end() && found->second == library.second;
}

}  // namespace

Result<LibraryCode> read_functions(Side& side) {
  LibraryCode all;
  const Status done = side.named(side.site().for_each_master([&](Client& master) -> Status {
    const Result<LibraryCode> own = list_functions(side, master);
    if (!own) return own.error();
    for (const auto& library : *own) {
      all.insert(library);
      if (has_library(all, library)) continue;
      return Error{Errc::invalid_argument,
                   "its masters have different versions of the library " + library.first};
    }
    return ok();
  }));
  if (!done) return done.error();
  return all;
}

Result<std::vector<std::string>> repair_functions(Side& source, Side& target) {
  const Result<LibraryCode> wanted = read_functions(source);
  if (!wanted) return wanted.error();
  if (const Status same = source.poll_if_disturbed(); !same) return same.error();
  std::vector<std::string> differences;
  const Status done = target.named(target.site().for_each_master([&](Client& master) -> Status {
    const Result<LibraryCode> found = list_functions(target, master);
    if (!found) return found.error();
    // Deletions come first, because a function may have moved to another library.
    for (const auto& library : *found) {
      if (has_library(*wanted, library)) continue;
      const Result<resp::Value> reply = master.call({"FUNCTION", "DELETE", library.first});
      if (!reply) return reply.error();
      differences.push_back(fmt::format("library {}: not as in the source", library.first));
    }
    for (const auto& library : *wanted) {
      if (has_library(*found, library)) continue;
      const auto reply = master.call({"FUNCTION", "LOAD", "REPLACE", library.second});
      if (!reply) return reply.error();
      if (!resp::error_in(*reply).empty()) {
        return Error{Errc::invalid_argument,
                     fmt::format("the library {} is refused: {}", library.first, reply->text)};
      }
      differences.push_back(fmt::format("library {}: missing in the target", library.first));
    }
    return ok();
  }));
  if (!done) return done.error();
  return differences;
}

}  // namespace quoris::tools::copying
