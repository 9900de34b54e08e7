#!/bin/sh
# Runs the tool of the same name without `.sh`. A link would not do, since people call it with `bash`.
# shellcheck disable=SC3028  # When bash finds a script on the PATH, only this variable has its folder.
script=$(readlink -f "${BASH_SOURCE:-$0}")
exec "${script%.sh}" "$@"
