# Profile-guided and link-time optimisation of the modules that every request passes through.
# `scripts/build --pgo` builds with QUORIS_PROFILE=generate, runs a workload, and builds with `use`.
# g++ keeps each profile beside its object file, so both steps need the same build directory.

if(QUORIS_PROFILE STREQUAL generate)
  set(profile_flags -O3 -fprofile-generate)
elseif(QUORIS_PROFILE STREQUAL use)
  # Code that the workload did not reach is optimised as usual. Threads make the counts inexact.
  set(profile_flags -O3 -flto=auto -fprofile-use -fprofile-partial-training -fprofile-correction)
else()
  message(FATAL_ERROR "QUORIS_PROFILE must be generate or use, not ${QUORIS_PROFILE}")
endif()
# Warnings that depend on inlining differ with each profile; the release build checks the code.
list(APPEND profile_flags -w)

foreach(module base resp store command net stats runtime storage connection exec node)
  target_compile_options(quoris_${module} PRIVATE ${profile_flags})
endforeach()
target_compile_options(quoris PRIVATE ${profile_flags})
target_link_options(quoris PRIVATE ${profile_flags})
target_link_options(quoris-sim PRIVATE ${profile_flags})
