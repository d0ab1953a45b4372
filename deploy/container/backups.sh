#!/bin/sh
# Runs `ternmq backup` regularly, in a container beside the broker (docs/reference/recipes.md):
#
#     sh backups.sh SECONDS TARGET [OPTION...]
#
# It follows the clock, so that the backups of all members are close to one moment, and a restart delays none.
every=$1
case $every in '' | 0* | *[!0-9]*) echo "The interval must be a number of seconds, such as 3600, not '$every'" >&2; exit 2 ;; esac
shift
# an interrupted backup leaves the earlier ones intact
trap 'exit 0' TERM INT
while true; do
  sleep $((every - $(date +%s) % every)) &
  wait $! || exit
  ternmq backup "$@" &
  # an exit would take the pod of the broker out of its Service
  wait $! || echo "ternmq backup has ended with exit code $?" >&2
done
