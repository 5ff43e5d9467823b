# What `cmake --install` puts below a prefix: the program with its man page, which it prints itself,
# the manual, the shell's completion, and examples. `scripts/package` makes a Debian package of it.

include(GNUInstallDirs)

install(TARGETS quoris quoris-sim RUNTIME)
install(PROGRAMS scripts/backup DESTINATION ${CMAKE_INSTALL_BINDIR} RENAME quoris-backup)
install(CODE "execute_process(COMMAND \"$<TARGET_FILE:quoris>\" docs man
                              OUTPUT_FILE \"${CMAKE_BINARY_DIR}/quoris.1\"
                              COMMAND_ERROR_IS_FATAL ANY)
              file(APPEND \"${CMAKE_BINARY_DIR}/quoris.1\"
                   \".SH FILES\\nThe pages named docs/*.md are below\\n\"
                   \".I \${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DOCDIR}\\n\")")
install(FILES ${CMAKE_BINARY_DIR}/quoris.1 scripts/package.d/quoris-backup.1
        DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES README.md CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
# The sources are not installed, so links to them become plain text. README.md and CHANGELOG.md,
# which the pattern skips by their initials, are installed.
install(CODE "set(manual \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DOCDIR}\")")
install(CODE [=[
  file(GLOB_RECURSE pages "${manual}/docs/*.md")
  foreach(page IN LISTS pages)
    file(READ "${page}" text)
    set(root "\\.\\./")
    if(page MATCHES "/docs/internals/[^/]*$")
      string(APPEND root "\\.\\./")
    endif()
    string(REGEX REPLACE "\\[([^][]*)\\]\\(${root}([^RC)]|CON)[^)]*\\)" "\\1" text "${text}")
    file(WRITE "${page}" "${text}")
  endforeach()
  file(READ "${manual}/README.md" text)
  string(REPLACE "[Contributing](CONTRIBUTING.md), " "" text "${text}")
  file(WRITE "${manual}/README.md" "${text}")
]=])
install(FILES scripts/package.d/quoris.bash RENAME quoris
        DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES scripts/package.d/quoris.conf scripts/package.d/quoris.service
        DESTINATION ${CMAKE_INSTALL_DOCDIR}/examples)
