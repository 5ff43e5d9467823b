# Fits a unity build into the memory of the machine or container: it limits the number of compilers,
# and turns QUORIS_GROUPS off where two compilers of groups would not fit.

cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
foreach(limit_file /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes)
  if(EXISTS ${limit_file})
    file(STRINGS ${limit_file} limit REGEX "^[0-9]+$")
    if(limit)
      math(EXPR limit_mib "${limit} >> 20")
      if(limit_mib LESS memory_mib)
        set(memory_mib ${limit_mib})
      endif()
    endif()
  endif()
endforeach()

set(compiler_mib 3000)
math(EXPR compilers "${memory_mib} / ${compiler_mib}")
if(compilers LESS 2)
  set(QUORIS_GROUPS OFF)
elseif(QUORIS_GROUPS)
  set_property(GLOBAL PROPERTY JOB_POOLS compilers=${compilers})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()
