#include "script/values.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>

#include "base/text.h"
#include "script/budget.h"
#include "script/reply_cursor.h"

namespace quoris::script {

namespace {

constexpr const char* kCounted = "ignore_error_stats_update";
constexpr std::string_view kLineEnds = "\r\n";
// A reply up to this size is sent even if the script has used up its memory.
constexpr size_t kSmallReplyMax = 64UL << 10;

class ReplyReader {
 public:
  ReplyReader(lua_State* lua, std::string_view bytes) : lua_(lua), meter_(lua), cursor_(bytes) {}

  void push() {
    meter_.spend_on_value();
    luaL_checkstack(lua_, 6, "reply");
    const char kind = cursor_.kind();
    const std::string_view line = cursor_.take_line();
    switch (kind) {
      case '+':
        return push_field("ok", line);
      case '-':
        return push_error(lua_, line, true);
      case ':':
        return lua_pushnumber(lua_, static_cast<lua_Number>(parse_int64(line).value_or(0)));
      case '$':
        return push_bulk(line);
      case '*':
      case '>':
        return push_array(line);
      case '%':
        return push_map(line);
      case '~':
        return push_set(line);
      case '#':
        return lua_pushboolean(lua_, line == "t" ? 1 : 0);
      case ',':
        return push_double(line);
      case '(':
        return push_field("big_number", line);
      case '=':
        return push_verbatim(line);
      case '|':
        return skip_attribute(line);
      default:
        lua_pushnil(lua_);
    }
  }

 private:
  void push_field(const char* name, std::string_view text) {
    lua_createtable(lua_, 0, 1);
    lua_pushlstring(lua_, text.data(), text.size());
    lua_setfield(lua_, -2, name);
  }

  void push_bulk(std::string_view line) {
    const int64_t size = ReplyCursor::count_in(line);
    if (size < 0) return lua_pushboolean(lua_, 0);
    const std::string_view text = cursor_.take(static_cast<size_t>(size));
    meter_.spend(text.size());
    lua_pushlstring(lua_, text.data(), text.size());
  }

  void push_array(std::string_view line) {
    const int64_t count = ReplyCursor::count_in(line);
    if (count < 0) return lua_pushboolean(lua_, 0);
    lua_createtable(lua_, static_cast<int>(count), 0);
    for (int i = 1; i <= count; ++i) {
      push();
      lua_rawseti(lua_, -2, i);
    }
  }

  void push_map(std::string_view line) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(ReplyCursor::count_in(line)));
    for (int64_t left = ReplyCursor::count_in(line); left > 0; --left) {
      push();
      push();
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "map");
  }

  void push_set(std::string_view line) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(ReplyCursor::count_in(line)));
    for (int64_t left = ReplyCursor::count_in(line); left > 0; --left) {
      push();
      lua_pushboolean(lua_, 1);
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "set");
  }

  void push_double(std::string_view line) {
    lua_createtable(lua_, 0, 1);
    lua_pushnumber(lua_, std::strtod(std::string(line).c_str(), nullptr));
    lua_setfield(lua_, -2, "double");
  }

  void push_verbatim(std::string_view line) {
    constexpr size_t kFormat = 3;  // and a colon
    const std::string_view text = cursor_.take(static_cast<size_t>(ReplyCursor::count_in(line)));
    lua_createtable(lua_, 0, 1);
    push_field("format", text.substr(0, kFormat));
    const std::string_view content = text.substr(std::min(text.size(), kFormat + 1));
    lua_pushlstring(lua_, content.data(), content.size());
    lua_setfield(lua_, -2, "string");
    lua_setfield(lua_, -2, "verbatim_string");
  }

  // Scripts don't see it.
  void skip_attribute(std::string_view line) {
    for (int64_t left = 2 * ReplyCursor::count_in(line); left > 0; --left) {
      push();
      lua_pop(lua_, 1);
    }
    push();
  }

  lua_State* lua_;
  WorkMeter meter_;
  ReplyCursor cursor_;
};

std::string_view text_at(lua_State* lua, int index) {
  size_t size = 0;
  const char* text = lua_tolstring(lua, index, &size);
  return {text, size};
}

// Accounts for `bytes` that are about to be added to the reply.
void charge_reply(lua_State* lua, resp::ReplyWriter& reply, size_t bytes) {
  WorkMeter meter(lua);
  meter.spend_on_value();
  meter.spend(bytes);
  const size_t size = reply.out().size() + bytes;
  if (size > kSmallReplyMax) require_reply_memory(lua, size, bytes);
}

// Puts the field of the table on top above it; false, and nothing is there, if it has another type.
bool push_field_of(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) return true;
  lua_pop(lua, 1);
  return false;
}

int64_t as_integer(lua_Number number) {
  constexpr lua_Number kEnd = 9223372036854775808.0;
  return number >= -kEnd && number < kEnd ? static_cast<int64_t>(number) : INT64_MIN;
}

// A C string on one line.
std::string one_line(std::string_view text) {
  std::string line(text.substr(0, text.find('\0')));
  std::ranges::replace(line, '\r', ' ');
  std::ranges::replace(line, '\n', ' ');
  return line;
}

size_t count_pairs(lua_State* lua) {
  WorkMeter meter(lua);
  meter.spend_on_scan();
  size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    meter.spend_on_value();
    ++count;
  }
  return count;
}

// The table on top, which stays there.
class TableWriter {
 public:
  TableWriter(lua_State* lua, resp::Protocol protocol, resp::ReplyWriter& reply)
      : lua_(lua), protocol_(protocol), reply_(reply) {}

  void write() {
    if (!write_line() && !write_number() && !write_verbatim() && !write_map() && !write_set()) {
      write_array();
    }
  }

 private:
  // The string on top of the stack, which is about to be written.
  std::string_view charged_text() {
    const std::string_view text = text_at(lua_, -1);
    charge_reply(lua_, reply_, text.size());
    return text;
  }

  bool write_line() {
    if (push_field_of(lua_, "err", LUA_TSTRING)) {
      const std::string text(charged_text());
      lua_pop(lua_, 1);
      const bool is_counted = push_field_of(lua_, kCounted, LUA_TBOOLEAN);
      if (is_counted) lua_pop(lua_, 1);
      write_error(text, is_counted, reply_);
      return true;
    }
    if (!push_field_of(lua_, "ok", LUA_TSTRING)) return false;
    reply_.simple(one_line(charged_text()));
    lua_pop(lua_, 1);
    return true;
  }

  bool write_number() {
    if (push_field_of(lua_, "double", LUA_TNUMBER)) {
      reply_.number(lua_tonumber(lua_, -1));
    } else if (push_field_of(lua_, "big_number", LUA_TSTRING)) {
      reply_.big_number(one_line(charged_text()));
    } else {
      return false;
    }
    lua_pop(lua_, 1);
    return true;
  }

  bool write_verbatim() {
    if (!push_field_of(lua_, "verbatim_string", LUA_TTABLE)) return false;
    bool is_written = false;
    if (push_field_of(lua_, "format", LUA_TSTRING)) {
      std::string format(charged_text());
      lua_pop(lua_, 1);
      format.resize(3, ' ');
      if (push_field_of(lua_, "string", LUA_TSTRING)) {
        reply_.verbatim(format, charged_text());
        lua_pop(lua_, 1);
        is_written = true;
      }
    }
    lua_pop(lua_, 1);
    return is_written;
  }

  bool write_map() {
    if (!push_field_of(lua_, "map", LUA_TTABLE)) return false;
    reply_.map(count_pairs(lua_));
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      write_value(lua_, protocol_, reply_);
      write_value(lua_, protocol_, reply_);
    }
    lua_pop(lua_, 1);
    return true;
  }

  bool write_set() {
    if (!push_field_of(lua_, "set", LUA_TTABLE)) return false;
    reply_.set(count_pairs(lua_));
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pop(lua_, 1);
      lua_pushvalue(lua_, -1);
      write_value(lua_, protocol_, reply_);
    }
    lua_pop(lua_, 1);
    return true;
  }

  // Up to the first nil.
  void write_array() {
    WorkMeter meter(lua_);
    int count = 0;
    for (bool is_there = true; is_there;) {
      meter.spend_on_value();
      lua_rawgeti(lua_, -1, count + 1);
      is_there = !lua_isnil(lua_, -1);
      lua_pop(lua_, 1);
      if (is_there) ++count;
    }
    reply_.array(static_cast<size_t>(count));
    for (int i = 1; i <= count; ++i) {
      lua_rawgeti(lua_, -1, i);
      write_value(lua_, protocol_, reply_);
    }
  }

  lua_State* lua_;
  resp::Protocol protocol_;
  resp::ReplyWriter& reply_;
};

}  // namespace

void push_error(lua_State* lua, std::string_view text, bool is_counted) {
  const std::string error = error_with_code(text);
  lua_createtable(lua, 0, 2);
  lua_pushlstring(lua, error.data(), error.size());
  lua_setfield(lua, -2, "err");
  if (!is_counted) return;
  lua_pushboolean(lua, 1);
  lua_setfield(lua, -2, kCounted);
}

std::string error_with_code(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  const size_t space = text.find(' ');
  const std::string_view code = space == std::string_view::npos ? "ERR" : text.substr(0, space);
  if (space != std::string_view::npos) text.remove_prefix(space + 1);
  text.remove_prefix(std::min(text.find_first_not_of(kLineEnds), text.size()));
  text = text.substr(0, text.find_last_not_of(kLineEnds) + 1);
  std::string error(code);
  error += ' ';
  error += text;
  return error;
}

void push_reply(lua_State* lua, std::string_view bytes) { ReplyReader(lua, bytes).push(); }

void push_strings(lua_State* lua, std::span<const std::string_view> strings) {
  lua_createtable(lua, static_cast<int>(strings.size()), 0);
  int index = 0;
  for (const std::string_view string : strings) {
    lua_pushlstring(lua, string.data(), string.size());
    lua_rawseti(lua, -2, ++index);
  }
}

// Arrays within arrays, roughly: each takes some of this program's own stack.
constexpr int kNestedMax = 1'000;

void write_value(lua_State* lua, resp::Protocol protocol, resp::ReplyWriter& reply) {
  charge_reply(lua, reply, lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) : 0);
  if (lua_gettop(lua) > kNestedMax || lua_checkstack(lua, 6) == 0) {
    reply.error("ERR reached lua stack limit");
  } else if (lua_istable(lua, -1)) {
    TableWriter(lua, protocol, reply).write();
  } else {
    write_scalar(lua, protocol, reply);
  }
  lua_pop(lua, 1);
}

bool is_small_scalar(lua_State* lua, int index) {
  const int type = lua_type(lua, index);
  return type == LUA_TSTRING ? lua_objlen(lua, index) <= kSmallReplyMax : type != LUA_TTABLE;
}

void write_scalar(lua_State* lua, resp::Protocol protocol, resp::ReplyWriter& reply) {
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
      reply.bulk(text_at(lua, -1));
      break;
    case LUA_TNUMBER:
      reply.integer(as_integer(lua_tonumber(lua, -1)));
      break;
    case LUA_TBOOLEAN:
      if (protocol == resp::Protocol::resp3) {
        reply.boolean(lua_toboolean(lua, -1) != 0);
      } else if (lua_toboolean(lua, -1) != 0) {
        reply.integer(1);
      } else {
        reply.null();
      }
      break;
    default:
      reply.null();
  }
}

void write_error(std::string_view text, bool is_counted, resp::ReplyWriter& reply) {
  reply.error(text);
  if (is_counted) reply.forget_error_code();
}

}  // namespace quoris::script
