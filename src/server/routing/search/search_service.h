// SearchService: search in a cluster.
#pragma once

namespace quoris::server {

class SearchService {};

}  // namespace quoris::server
