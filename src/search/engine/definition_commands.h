// The handlers of the commands that change or list definitions.
//
// Each also serves the form that Redis replicates, such as FT._CREATEIFNX. That form replies OK if
// there is nothing to do.
#pragma once

#include "command/data_context.h"

namespace quoris::search {

enum class IfDone : uint8_t { fail, succeed };

void handle_ft_create(command::DataContext& context, IfDone if_done);
void handle_ft_alter(command::DataContext& context, IfDone if_done);
void handle_ft_dropindex(command::DataContext& context, IfDone if_done);
void handle_ft_drop(command::DataContext& context, IfDone if_done);
void handle_ft_aliasadd(command::DataContext& context, IfDone if_done);
void handle_ft_aliasdel(command::DataContext& context, IfDone if_done);
void handle_ft_aliasupdate(command::DataContext& context);
void handle_ft_list(command::DataContext& context);

}  // namespace quoris::search
