# Waits at the gate, then execs the command:  sh … mortise GATE plain|coded COMMAND…
# The gate is a pipe on which the watchdog sends `go`. End of file means that the guardian has died, and nothing runs.

# Open the pipe read-write first: a read-only open would block forever if the guardian had already died.
{ exec 3<>"$1" 4<"$1" 3>&-; } 2>/dev/null
# The prefix avoids overwriting a variable of the command's environment.
read -r mortise_gate <&4 && [ "$mortise_gate" = go ] || exit 70
exec 4<&-
unset mortise_gate
mortise_how=$2
shift 2
if [ "$mortise_how" = coded ]; then
  # Decode bytes that the JVM cannot pass in this locale. The arguments are pieces of one list of single-quoted words.
  eval "set -- $(printf %b "$@")"
  # The dot protects trailing newlines, which $( ) drops.
  MORTISE_LOCK=$(printf '%b.' "$MORTISE_LOCK")
  MORTISE_LOCK=${MORTISE_LOCK%.}
  MORTISE_STORE=$(printf '%b.' "$MORTISE_STORE")
  MORTISE_STORE=${MORTISE_STORE%.}
fi
# Give back the variables that the launcher has kept from mortise's own JVM.
for mortise_one in JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS; do
  eval "[ -z \"\${MORTISE_SAVED_$mortise_one+set}\" ] || export $mortise_one=\"\$MORTISE_SAVED_$mortise_one\""
  unset "MORTISE_SAVED_$mortise_one"
done
unset mortise_how mortise_one
exec "$@"
