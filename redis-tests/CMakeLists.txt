# What of the black-box tests is not Python: a client, and what stands between a server and libc.

pkg_check_modules(hiredis REQUIRED IMPORTED_TARGET hiredis)
add_executable(hiredis_client clients/hiredis_client.cc)
target_link_libraries(hiredis_client PRIVATE PkgConfig::hiredis quoris_options)

# In C, and without our options: it is loaded into servers with and without sanitizers.
enable_language(C)
add_library(power_cut MODULE support/power_cut.c)
set_target_properties(power_cut PROPERTIES PREFIX "" C_STANDARD 11 C_EXTENSIONS ON)
target_compile_options(power_cut PRIVATE -O2 -Wall -Wextra -Wno-unused-result)
target_link_libraries(power_cut PRIVATE ${CMAKE_DL_LIBS} Threads::Threads)
