// Lua 5.1 as C++ sees it: its errors are exceptions, so what stands on the stack is destroyed.
#pragma once

#include <lua.hpp>
#include <string_view>

namespace quoris::script {

// The string or number at `index` as text; raises an argument error for other types. A zero byte
// follows the view, which is valid while the value is on the stack.
[[nodiscard]] inline std::string_view check_string(lua_State* lua, int index) {
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, index, &size);
  return {text, size};
}

}  // namespace quoris::script
