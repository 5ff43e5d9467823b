// Compiles Lua source text. All code enters the interpreter through these functions.
//
// They reject bytecode, which could corrupt the interpreter, and text that is too long for Lua's
// lexer. While a script runs, compiling can be interrupted.
#pragma once

#include <cstddef>
#include <string_view>

#include "script/lua.h"

namespace quoris::script {

// The lexer counts the characters of a token in an `int`.
constexpr size_t kSourceSizeMax = 1UL << 30;

// Pushes the compiled function, or pushes an error message and returns false.
[[nodiscard]] bool compile(lua_State* lua, std::string_view source, const char* name);

// As compile(), for the pieces that the Lua function at stack index `reader` returns.
[[nodiscard]] bool compile_pieces(lua_State* lua, int reader, const char* name);

}  // namespace quoris::script
