// The handlers of the commands that read an index.
#pragma once

#include "command/data_context.h"

namespace quoris::search {

void handle_ft_search(command::DataContext& context);
void handle_ft_aggregate(command::DataContext& context);
void handle_ft_tagvals(command::DataContext& context);
void handle_ft_info(command::DataContext& context);
void handle_ft_cursor(command::DataContext& context);

}  // namespace quoris::search
