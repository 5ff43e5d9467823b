// Linked into every executable that is built with QUORIS_UBSAN_TRAP. Undefined behaviour then runs
// an illegal instruction, and AddressSanitizer reports it as "ILL", with a stack trace.
// The value 2 keeps Catch2 from replacing the signal handler.

// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming): the runtime's name
extern "C" const char* __asan_default_options() { return "handle_sigill=2"; }

// glibc's resolver keeps a name server's address for each thread, and does not always free it when
// the process exits during a lookup.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming): the runtime's name
extern "C" const char* __lsan_default_suppressions() { return "leak:res_context_send\n"; }
