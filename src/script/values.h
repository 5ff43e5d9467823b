// Replies as Lua's values, and Lua's values as replies.
//
// Source: redis.io, "Lua API reference", data type conversion; forms as redis-server 7.0.15 has
// them.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "resp/reply_writer.h"
#include "script/lua.h"

namespace quoris::script {

// An error as redis.pcall returns it: a table with the text in `err`. `is_counted`: INFO errorstats
// has it already.
void push_error(lua_State* lua, std::string_view text, bool is_counted = false);

// "CODE text" without the dash before it and line ends around it; a text of one word is no code.
[[nodiscard]] std::string error_with_code(std::string_view text);

// A command's reply. REQUIRES: it is whole, and one.
void push_reply(lua_State* lua, std::string_view bytes);

// A table of strings.
void push_strings(lua_State* lua, std::span<const std::string_view> strings);

// Answers with the value on top of the stack and takes it away. `protocol`: the script's own, by
// which it says what its booleans mean. Raises an error if the script is killed, or if the content
// of `reply` exceeds the script's memory limit.
void write_value(lua_State* lua, resp::Protocol protocol, resp::ReplyWriter& reply);

// Whether the value is no table, and too short for the memory limit to matter.
[[nodiscard]] bool is_small_scalar(lua_State* lua, int index);

// Answers with the value on top of the stack, and raises no error. REQUIRES: it is no table.
void write_scalar(lua_State* lua, resp::Protocol protocol, resp::ReplyWriter& reply);

// Answers with an error that INFO errorstats has or hasn't counted.
void write_error(std::string_view text, bool is_counted, resp::ReplyWriter& reply);

}  // namespace quoris::script
