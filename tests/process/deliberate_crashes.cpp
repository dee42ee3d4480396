/// Linked into the programs that crash on purpose. A sanitizer would report the signal, which fails the suite.
/// Its other checks stay enabled.

extern "C" const char* __asan_default_options() {
  return "handle_segv=0:handle_sigfpe=0";
}

extern "C" const char* __tsan_default_options() {
  return "handle_segv=0:handle_sigfpe=0";
}
