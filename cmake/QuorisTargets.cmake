# Compiler options, outside libraries, and quoris_library(), which makes one target per module.

include(JoinPage)
include(QuorisMemory)
find_package(PkgConfig REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(cxxopts REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED)  # headers only, for Beast's HTTP parser
find_package(Threads REQUIRED)
pkg_check_modules(libuv REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(libcrypto REQUIRED IMPORTED_TARGET libcrypto)
pkg_check_modules(libssl REQUIRED IMPORTED_TARGET libssl)
pkg_check_modules(zlib REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(simdjson REQUIRED IMPORTED_TARGET simdjson>=3.0)

# Not through pkg-config, which takes half a minute to walk the dependencies of a newer RE2.
find_library(RE2_LIBRARY re2 REQUIRED)
find_path(RE2_HEADERS re2/re2.h REQUIRED)
add_library(quoris_re2 INTERFACE)
target_include_directories(quoris_re2 SYSTEM INTERFACE ${RE2_HEADERS})
target_link_libraries(quoris_re2 INTERFACE ${RE2_LIBRARY})

# Lua whose errors are C++ exceptions. It is linked statically, so that the program needs no files
# of Lua where it runs.
find_library(LUA_ARCHIVE liblua5.1-c++.a REQUIRED)
find_path(LUA_HEADERS lua.h PATH_SUFFIXES lua5.1 lua-5.1 REQUIRED)
add_library(quoris_lua INTERFACE)
target_include_directories(quoris_lua SYSTEM INTERFACE ${LUA_HEADERS})
target_link_libraries(quoris_lua INTERFACE ${LUA_ARCHIVE} m dl)

# Stemming and case folding are linked statically, so that all nodes index the same terms.
find_library(STEMMER_ARCHIVE libstemmer.a REQUIRED)
find_path(STEMMER_HEADERS libstemmer.h REQUIRED)
find_library(UTF8PROC_ARCHIVE libutf8proc.a REQUIRED)
find_path(UTF8PROC_HEADERS utf8proc.h REQUIRED)
add_library(quoris_language INTERFACE)
target_include_directories(quoris_language SYSTEM INTERFACE ${STEMMER_HEADERS} ${UTF8PROC_HEADERS})
target_link_libraries(quoris_language INTERFACE ${STEMMER_ARCHIVE} ${UTF8PROC_ARCHIVE})

# libbacktrace symbolises crash reports. Debian and Ubuntu ship it in the directory of their own
# GCC, whose other headers must not replace the compiler's: so that directory is searched last.
file(GLOB system_gcc_folders /usr/lib/gcc*/${CMAKE_LIBRARY_ARCHITECTURE}/*)
find_library(BACKTRACE_LIBRARY backtrace REQUIRED
             HINTS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} ${system_gcc_folders})
cmake_path(GET BACKTRACE_LIBRARY PARENT_PATH backtrace_folder)
find_path(BACKTRACE_HEADERS backtrace.h HINTS ${backtrace_folder}/include REQUIRED)
add_library(quoris_backtrace INTERFACE)
target_compile_options(quoris_backtrace INTERFACE -idirafter${BACKTRACE_HEADERS})
target_link_libraries(quoris_backtrace INTERFACE ${BACKTRACE_LIBRARY} ${CMAKE_DL_LIBS})
target_link_options(quoris_backtrace INTERFACE LINKER:--build-id=sha1)

# The console's chart library, which becomes part of its page. Debian's package is libjs-dygraphs.
find_path(DYGRAPHS_DIR dygraph.min.js PATHS /usr/share/javascript/dygraphs REQUIRED)

# Header files without a target of their own.
find_path(NLOHMANN_HEADERS nlohmann/json.hpp REQUIRED)

add_library(quoris_options INTERFACE)
target_include_directories(quoris_options INTERFACE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/src)
target_compile_options(quoris_options INTERFACE -Wall -Wextra -Wpedantic -Wshadow -Wconversion)
if(QUORIS_WERROR)
  target_compile_options(quoris_options INTERFACE -Werror)
endif()
# Nodes on x86-64 and arm64 must compute the same results. By default, arm64 has an unsigned char
# and fuses multiplications with additions, which rounds differently.
target_compile_options(quoris_options INTERFACE -fsigned-char -ffp-contract=off)
# Messages and line tables name files from the repository's root, wherever that lies.
target_compile_options(quoris_options INTERFACE -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_UNITY_BUILD)
  # g++ collects its garbage only above 768 MiB, instead of 128.
  target_compile_options(quoris_options INTERFACE --param=ggc-min-heapsize=786432)
  # Otherwise it inlines the recursive destructor of each std::map and std::set eight levels deep.
  target_compile_options(quoris_options INTERFACE --param=max-inline-recursive-depth-auto=0)
endif()
if(QUORIS_SANITIZE)
  # g++ takes members of std::regex (by way of cxxopts) for uninitialized under a sanitizer.
  # The check of vptr opens a pipe: a test that runs out of descriptors would fail in it.
  target_compile_options(quoris_options INTERFACE -fsanitize=${QUORIS_SANITIZE} -fno-sanitize=vptr
                         -fno-omit-frame-pointer $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
  target_link_options(quoris_options INTERFACE -fsanitize=${QUORIS_SANITIZE})
  if(QUORIS_SANITIZE STREQUAL thread)
    # There it finds writes past the end of the temporary in `std::string(n, 'x') + "y"`.
    target_compile_options(quoris_options INTERFACE -Wno-array-bounds -Wno-stringop-overflow)
  endif()
endif()
# At -O1 g++ takes members of std::optional for uninitialized.
add_library(quoris_cold INTERFACE)
target_compile_options(quoris_cold INTERFACE $<$<CONFIG:Release>:-O1>
                       $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

if(QUORIS_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # These passes take much of the compile time, and make instrumented code little faster.
  set(passes ipa-modref tree-pta tree-bit-ccp tree-loop-optimize tree-sink tree-reassoc thread-jumps
             forward-propagate dse if-conversion if-conversion2 move-loop-invariants cprop-registers
             compare-elim shrink-wrap)
  list(TRANSFORM passes PREPEND -fno-)
  target_compile_options(quoris_options INTERFACE ${passes})
endif()
if(QUORIS_UBSAN_TRAP)
  # Without a message for each check, objects are half as large and compile faster.
  target_compile_options(quoris_options INTERFACE -fsanitize-trap=undefined)
  set(is_program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
  target_sources(quoris_options INTERFACE
                 $<${is_program}:${CMAKE_SOURCE_DIR}/tests/sanitizer_options.cc>)
endif()
if(QUORIS_SANITIZE MATCHES address AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  # g++ defines this itself. The store then allocates exact sizes, so that small overruns show.
  target_compile_definitions(quoris_options INTERFACE __SANITIZE_ADDRESS__=1)
endif()
if(QUORIS_SANITIZE MATCHES address AND NOT QUORIS_FUZZERS)
  # Each test case is a process, which would first relocate the sanitizer's tables.
  target_compile_options(quoris_options INTERFACE -fno-pie)
  target_link_options(quoris_options INTERFACE -no-pie)
endif()
# The tests are three dozen executables, which mold links several times faster than GNU ld.
find_program(MOLD ld.mold)
if(QUORIS_TESTS AND MOLD)
  target_link_options(quoris_options INTERFACE -fuse-ld=mold)
endif()
if(QUORIS_TESTS OR QUORIS_PLANTED_BUGS)
  target_compile_definitions(quoris_options INTERFACE QUORIS_PLANTED_BUGS)
endif()
if(QUORIS_FUZZERS)
  # Every module reports its coverage to the fuzzer; clang's warnings are not ours to obey.
  target_compile_options(quoris_options INTERFACE -fsanitize=fuzzer-no-link -Wno-error)
endif()

# jemalloc in the shipped binary; the sanitizers bring an allocator of their own. It is linked
# statically, because src/net/allocator.cc sets a variable that the shared library hides.
add_library(quoris_allocator INTERFACE)
if(NOT QUORIS_SANITIZE)
  pkg_check_modules(jemalloc REQUIRED jemalloc>=5.3)
  find_library(JEMALLOC_ARCHIVE libjemalloc_pic.a HINTS ${jemalloc_LIBDIR} REQUIRED)
  target_include_directories(quoris_allocator SYSTEM INTERFACE ${jemalloc_INCLUDE_DIRS})
  target_link_libraries(quoris_allocator INTERFACE ${JEMALLOC_ARCHIVE} m pthread dl)
  target_compile_definitions(quoris_allocator INTERFACE QUORIS_JEMALLOC=1)
endif()

# The batch size for the simulator and the tests, which are too large for one translation unit.
set(limited_batch_size 48)
if(CMAKE_UNITY_BUILD_BATCH_SIZE)
  math(EXPR limited_batch_size "(${CMAKE_UNITY_BUILD_BATCH_SIZE} + 1) / 2")
endif()

function(quoris_add_library library is_cold first_module)
  add_library(${library} STATIC)
  target_link_libraries(${library} PRIVATE quoris_options)
  set_property(GLOBAL APPEND PROPERTY QUORIS_LIBRARIES ${library})
  if(is_cold)
    target_link_libraries(${library} PRIVATE quoris_cold)
  else()
    set_property(GLOBAL APPEND PROPERTY QUORIS_HOT_OBJECTS $<TARGET_OBJECTS:${library}>)
  endif()
  if(first_module IN_LIST QUORIS_OG_MODULES)
    target_compile_options(${library} PRIVATE -Og)
  endif()
endfunction()

# quoris_group(<name> [COLD] MODULES <modules>...): with QUORIS_GROUPS, the modules are one library
# and one translation unit, so that their common headers and templates are compiled once. The first
# module decides about -Og.
function(quoris_group name)
  cmake_parse_arguments(ARG "COLD" "" "MODULES" ${ARGN})
  if(NOT QUORIS_GROUPS)
    return()
  endif()
  list(GET ARG_MODULES 0 first_module)
  quoris_add_library(quoris_${name} ${ARG_COLD} ${first_module})
  foreach(module ${ARG_MODULES})
    set(${module}_library quoris_${name} PARENT_SCOPE)
  endforeach()
endfunction()

# quoris_library(<module> DIR <folder> [COLD] DEPS <modules>...): the target quoris_<module>, of
# each .cc below DIR, except those of modules that lie within it and were declared before. The
# variable <module>_library names the library that compiles them, which may be that of a group.
# COLD: requests spend little time in it, so it is built with -O1, which takes a third less time.
# Headers are included by their path from the repository's root or from src.
function(quoris_library module)
  cmake_parse_arguments(ARG "COLD" "DIR" "DEPS" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${ARG_DIR}/*.cc)
  get_property(inner GLOBAL PROPERTY QUORIS_MODULE_FOLDERS)
  foreach(folder ${inner})
    list(FILTER sources EXCLUDE REGEX "^${CMAKE_SOURCE_DIR}/${folder}/")
  endforeach()
  set_property(GLOBAL APPEND PROPERTY QUORIS_MODULE_FOLDERS ${ARG_DIR})
  if(NOT sources)
    message(FATAL_ERROR "module ${module} has no sources in ${ARG_DIR}")
  endif()
  if(DEFINED ${module}_library)
    set(library ${${module}_library})
    add_library(quoris_${module} ALIAS ${library})
  else()
    set(library quoris_${module})
    set(${module}_library ${library} PARENT_SCOPE)
    quoris_add_library(${library} ${ARG_COLD} ${module})
  endif()
  target_sources(${library} PRIVATE ${sources})
  foreach(dep ${ARG_DEPS})
    if(NOT ${dep}_library STREQUAL library)
      target_link_libraries(${library} PUBLIC ${${dep}_library})
    endif()
  endforeach()
endfunction()

# The linker keeps the first definition of an inline function, which must not be a COLD module's.
function(quoris_link_hot_modules_first target)
  get_property(objects GLOBAL PROPERTY QUORIS_HOT_OBJECTS)
  target_sources(${target} PRIVATE ${objects})
endfunction()

# quoris_objects_of(<variable> <targets>...): the objects of our libraries among these targets, and
# of all that they depend on.
function(quoris_objects_of variable)
  get_property(libraries GLOBAL PROPERTY QUORIS_LIBRARIES)
  set(pending ${ARGN})
  set(objects "")
  while(pending)
    list(POP_FRONT pending library)
    string(REGEX REPLACE "^quoris_" "" module ${library})
    if(DEFINED ${module}_library)
      set(library ${${module}_library})
    endif()
    if(library IN_LIST libraries AND NOT $<TARGET_OBJECTS:${library}> IN_LIST objects)
      list(PREPEND objects $<TARGET_OBJECTS:${library}>)
      get_target_property(dependencies ${library} LINK_LIBRARIES)
      list(APPEND pending ${dependencies})
    endif()
  endwhile()
  set(${variable} ${objects} PARENT_SCOPE)
endfunction()

# quoris_page(<module> <folder>): the page in the folder becomes a string of the module's program.
function(quoris_page module folder)
  join_page(${CMAKE_SOURCE_DIR}/${folder} ${DYGRAPHS_DIR} QUORIS_PAGE)
  set(source ${CMAKE_BINARY_DIR}/generated/${module}_page.cc)
  configure_file(${CMAKE_SOURCE_DIR}/${folder}/page.cc.in ${source} @ONLY)
  target_sources(${${module}_library} PRIVATE ${source})
endfunction()
