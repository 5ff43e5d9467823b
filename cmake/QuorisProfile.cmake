# Profile-guided optimisation of the modules that requests pass through, on a node and in a cluster.
# `scripts/build --pgo` builds with QUORIS_PROFILE=generate, runs a workload, and builds with `use`.
# g++ keeps each profile beside its object file, so both steps need the same build directory.
# Other modules keep the flags of a release build, and are compiled once.

if(CMAKE_CROSSCOMPILING OR NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  message(FATAL_ERROR "QUORIS_PROFILE needs a native g++. To package a build without a profile, "
                      "run scripts/package --reproducible, or give it --build DIR.")
endif()

if(QUORIS_PROFILE STREQUAL generate)
  set(profile_flags -fprofile-generate)
  target_link_options(quoris_options INTERFACE -fprofile-generate)
elseif(QUORIS_PROFILE STREQUAL use)
  # Code that the workload did not reach is optimised as usual. Threads make the counts inexact.
  # By default, code that runs 10,000 times less often than the hottest loop is optimised for size,
  # which would include work that is done once per fsync.
  set(profile_flags -fprofile-use -fprofile-partial-training -fprofile-correction
                    --param=hot-bb-count-fraction=100000)
else()
  message(FATAL_ERROR "QUORIS_PROFILE must be generate or use, not ${QUORIS_PROFILE}")
endif()
# Warnings that depend on inlining differ with each profile; the release build checks the code.
list(APPEND profile_flags -w)

set(profiled_libraries "")
foreach(module base resp store persistence topology bus command script data member stats runtime
               storage connection exec routing sites node net)
  list(APPEND profiled_libraries ${${module}_library})
endforeach()
list(REMOVE_DUPLICATES profiled_libraries)

foreach(library ${profiled_libraries})
  target_compile_options(${library} PRIVATE ${profile_flags})
  # ccache makes paths relative in only one of the steps, and g++ identifies functions by them.
  set_target_properties(${library} PROPERTIES CXX_COMPILER_LAUNCHER "")
  file(GLOB_RECURSE profiles ${CMAKE_BINARY_DIR}/CMakeFiles/${library}.dir/*.gcda)
  if(QUORIS_PROFILE STREQUAL use AND NOT profiles)
    message(FATAL_ERROR "${library} has no profile: run scripts/build --pgo")
  endif()
endforeach()
