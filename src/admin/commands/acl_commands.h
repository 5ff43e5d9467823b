// Handlers of ACL and its subcommands; their rows stand in acl_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

namespace quoris::server {

class NodeContext;

void handle_acl_cat(NodeContext& context);
void handle_acl_deluser(NodeContext& context);
void handle_acl_dryrun(NodeContext& context);
void handle_acl_genpass(NodeContext& context);
void handle_acl_getuser(NodeContext& context);
void handle_acl_help(NodeContext& context);
void handle_acl_list(NodeContext& context);
void handle_acl_load(NodeContext& context);
void handle_acl_log(NodeContext& context);
void handle_acl_save(NodeContext& context);
// Makes a standalone node's changed users durable. Writes an error and returns false if that fails.
[[nodiscard]] bool store_users(NodeContext& context);

void handle_acl_setuser(NodeContext& context);
void handle_acl_users(NodeContext& context);
void handle_acl_whoami(NodeContext& context);

}  // namespace quoris::server
