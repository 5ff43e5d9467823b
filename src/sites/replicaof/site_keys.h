// Whether a site has keys, which a full sync would replace.
#pragma once

namespace quoris::server {

class Runtime;
class Storage;

// Returns true if this node stores a key of a client.
[[nodiscard]] bool holds_keys(Storage& storage);

// Returns true if another member that is up has last reported keys. The reports lag by seconds.
[[nodiscard]] bool do_peers_report_keys(Runtime& runtime);

}  // namespace quoris::server
