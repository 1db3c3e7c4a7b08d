# Completion for mortise in bash. Source this file from your shell's start-up file.
eval "$("$(dirname -- "$(readlink -f -- "${BASH_SOURCE[0]}")")/../bin/mortise" completion)"
