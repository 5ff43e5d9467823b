#include "routing/inline_scripts.h"

#include <vector>

#include "base/field_codec.h"
#include "command/args.h"
#include "routing/remote_request.h"
#include "server/exec/scripts/scripts.h"

namespace quoris::server {

std::string inline_scripts(std::string_view content, const Attachments& scripts) {
  RemoteRequestReader request(content);
  if (scripts.empty() || !request.skip_to_commands()) return std::string(content);
  std::string inlined(content.data(), request.position());
  std::vector<std::string_view> words;
  while (request.is_good() && !request.at_end()) {
    const char* const begin = request.position();
    request.words(words);
    if (words.empty()) {  // a transaction selects another database
      static_cast<void>(request.database_number());
      request.skip_watched();
      inlined.append(begin, request.position());
      continue;
    }
    const bool is_readonly = words.size() > 1 && command::is(words[0], "EVALSHA_RO");
    if (is_readonly || (words.size() > 1 && command::is(words[0], "EVALSHA"))) {
      if (const Attachment* const script = find_attached_script(scripts, words[1])) {
        words[0] = is_readonly ? "EVAL_RO" : "EVAL";
        words[1] = script->bytes;
      }
    }
    append_fields(inlined, words);
  }
  // Copy the rest of the request, which is the trace number if there is one.
  inlined.append(request.position(), content.data() + content.size());
  return inlined;
}

}  // namespace quoris::server
