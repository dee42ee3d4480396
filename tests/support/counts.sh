# Counts the tests in the logs of suites, and adds up counts. To be sourced by a POSIX shell.

# count_tests <log> <exit status>: prints "N passed, N failed, N skipped", then a line for each reason of a skipped test.
#
# In a log, each test begins with a line "- name" and ends with a line "-> n checks". If a check has failed, a line
# "(good/bad)" follows. A test that stops its process, or never ends, lacks its end. A line "SKIPPED: reason" marks the
# running test. Outside of a test, it stands for a suite that was not built.
count_tests() {
  awk '
    /^- / && !running { name[++tests] = substr($0, 3); running = tests }
    /^  -> [0-9]+ checks? took / { ended[running]; last = running; running = 0 }
    /^ \([0-9]+\/[0-9]+\)$/ { bad[last] }
    /^SKIPPED: / {
      test = running
      if (!test) {
        name[test = ++tests] = "the suite"
        ended[test]
      }
      if (!((test, $0) in seen))
        reasons[test] = reasons[test] "      skipped: " name[test] ": " substr($0, 10) "\n"
      seen[test, $0]
    }
    END {
      for (test = 1; test <= tests; test++)
        if (!(test in ended) || test in bad)
          failed++
        else if (test in reasons) {
          skipped++
          lines = lines reasons[test]
        } else
          passed++
      if (failed == 0 && (exit_status != 0 || tests == 0))
        failed = 1
      printf "%d passed, %d failed, %d skipped\n%s", passed, failed, skipped, lines
    }' exit_status="$2" "$1"
}

# add_counts: prints the sum of the counts in its input, one in each line. Any other line counts as one failed test,
# because it is the last line of a run that has broken off. The exit status is 0 if nothing has failed.
add_counts() {
  awk '
    /^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { passed += $1; failed += $3; skipped += $5; next }
    { failed++ }
    END {
      printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped
      exit failed > 0
    }'
}

# timed <file> <name> <command>...: runs a command, appends its name and its duration to the file, and returns its status.
timed() {
  times_file=$1 timed_name=$2 timed_start=$(date +%s)
  shift 2
  "$@"
  timed_status=$?
  timed_seconds=$(($(date +%s) - timed_start))
  printf '%4d min %02d s  %s\n' $((timed_seconds / 60)) $((timed_seconds % 60)) "$timed_name" | tee -a "$times_file"
  return "$timed_status"
}

# run_counted <file> <command>...: runs a command that ends with a count, and appends its last line to the file.
# The names of its failed suites, tests and checks are appended to <file>.failures.
run_counted() {
  counts_file=$1
  shift
  { "$@" || echo "$?" >"$counts_file.status"; } | tee "$counts_file.output"
  last_line=$(tail -n 1 "$counts_file.output")
  printf '%s\n' "$last_line" >>"$counts_file"
  if [ -e "$counts_file.status" ] && printf '%s\n' "$last_line" | add_counts >/dev/null; then
    echo "an exit status that the count does not explain" >>"$counts_file"
  fi
  failure_lines=$(grep -E ' FAILED.* \([0-9]+ s\)$|^      (failed:|stopped in:|\| !!|\| SUMMARY:) ' "$counts_file.output")
  [ -z "$failure_lines" ] || printf 'Failed in: %s\n%s\n' "$*" "$failure_lines" >>"$counts_file.failures"
  rm -f "$counts_file.status" "$counts_file.output"
}
