#!/bin/sh
# Generates a program's man page from its help output, so that the two always agree.
#
#   sh cmake/packages/manual.sh PROGRAM SECTION
set -eu
program=$1
section=$2
name=$(basename "$program")

# Help format: a heading ends with a colon, an option is indented by two spaces, and its text follows after two more.
to_roff='
function plain(text) {
  gsub(/\\/, "\\e", text)
  gsub(/-/, "\\-", text)
  return (text ~ /^[.'"'"']/ ? "\\\\&" : "") text
}
/^ *$/ || /^Usage: / { in_text = 0; next }
/^[^ ].*:$/ { sub(/:$/, ""); print heading " \"" plain($0) "\""; next }
/^  [^ ]/ {
  at = match(substr($0, 3), /   */)
  print ".TP\n\\fB" plain(at ? substr($0, 3, at - 1) : substr($0, 3)) "\\fR"
  if (at)
    print plain(substr($0, 2 + at + RLENGTH))
  next
}
/^  / { sub(/^ */, ""); print plain($0); next }
{ print (in_text ? "" : ".PP\n") plain($0); in_text = 1 }'

help=$("$program" --help-all 2>/dev/null || "$program" --help)
usage=$(printf '%s\n' "$help" | sed -n 's/^Usage: [^ ]* *//p')
description=$(printf '%s\n' "$help" | sed -n 1p)
printf '.TH "%s" "%s" "" "%s" "Kommander for CAF"\n' "$(printf '%s' "$name" | tr a-z A-Z)" "$section" "$("$program" --version)"
printf '.SH NAME\n%s \\- %s\n' "$name" "$(printf '%s' "$description" | sed 's/\.$//; s/-/\\-/g')"
printf '.SH SYNOPSIS\n.B %s\n%s\n' "$name" "$usage"
printf '%s\n' "$help" | sed 1d | awk -v heading=.SH "$to_roff"

# Commands come before the options. Each gets a section with its own help.
commands_in() {
  sed -n '/^Options:$/q; /^Arguments:$/q; s/^  \([a-z][a-z-]*\) .*/\1/p'
}
describe() (
  help=$("$program" "$@" --help)
  inner=$(printf '%s\n' "$help" | commands_in)
  for command in $inner; do
    describe "$@" "$command"
  done
  [ -z "$inner" ] || return 0
  printf '.SS "%s"\n' "$*"
  printf '%s\n' "$help" | sed 's/^Usage: /  /' | grep -v -e '^Arguments:$' -e '^Options' | awk -v heading=.PP "$to_roff"
)
commands=$(printf '%s\n' "$help" | commands_in)
[ -z "$commands" ] || echo '.SH COMMANDS IN DETAIL'
for command in $commands; do
  describe "$command"
done
