#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Written by `create`: starts and stops this instance's broker in the background.

service=$(basename "$0")

# This script may have been reached by links.
script="$0"
while [ -h "$script" ]; do
    target=$(readlink "$script")
    case "$target" in
        /*) script="$target" ;;
        *) script="$(dirname "$script")/$target" ;;
    esac
done
own=$(cd "$(dirname "$script")/.." && pwd)
# Only a copy of this script outside of an instance follows the environment.
if [ -z "$ARTEMIS_INSTANCE" ] || { [ -f "$own/bin/artemis" ] && [ -d "$own/log" ]; }; then
    ARTEMIS_INSTANCE=$own
    export ARTEMIS_INSTANCE
fi

PID_FILE="$ARTEMIS_INSTANCE/data/artemis.pid"
# The broker deletes this file when it serves clients or stands by.
START_MARKER="$ARTEMIS_INSTANCE/data/artemis.starting"
# How long to wait for a start or a stop.
WAIT_SECONDS=30
mkdir -p "$ARTEMIS_INSTANCE/data"

# A process that has ended still takes signals until its parent collects it, which a container's first process may never do.
is_zombie() {
    [ "$(grep -cE '^(State:.Z|Threads:.1$)' "/proc/$pid/status" 2> /dev/null)" = 2 ]
}

# 0 while the broker runs, 3 when it does not; sets pid.
status() {
    [ -f "$PID_FILE" ] || return 3
    pid=$(cat "$PID_FILE")
    if ! is_zombie && { kill -0 "$pid" 2> /dev/null || ps -p "$pid" > /dev/null 2>&1; }; then
        return 0
    fi
    rm -f "$PID_FILE"
    return 3
}

stop() {
    status || return 0
    kill "$@" "$pid" 2> /dev/null
    waited=0
    while status; do
        if [ "$waited" -ge "$WAIT_SECONDS" ]; then
            echo "Could not stop process $pid"
            return 1
        fi
        sleep 1
        waited=$((waited + 1))
    done
    return 0
}

# 1 if the broker ends during its start.
await_start() {
    waited=0
    while [ "$waited" -lt "$WAIT_SECONDS" ]; do
        sleep 1
        waited=$((waited + 1))
        status || return 1
        [ -e "$START_MARKER" ] || return 0
    done
    echo "The broker has not reported within $WAIT_SECONDS s that it is ready, so clients may not be able to connect yet. See $ARTEMIS_INSTANCE/log." >&2
}

start() {
    if status; then
        echo "Already running."
        return 1
    fi
    touch "$START_MARKER"
    if [ -z "$ARTEMIS_USER" ] || [ "$(id -un)" = "$ARTEMIS_USER" ]; then
        nohup "$ARTEMIS_INSTANCE/bin/artemis" run > /dev/null 2> /dev/null &
    else
        sudo -n -u "$ARTEMIS_USER" nohup "$ARTEMIS_INSTANCE/bin/artemis" run > /dev/null 2> /dev/null &
    fi
    echo $! > "$PID_FILE"

    await_start
    failed=$?
    rm -f "$START_MARKER"
    if [ "$failed" != 0 ]; then
        echo "Could not start $service"
        return 1
    fi
    echo "$service is now running ($pid)"
}

case "$1" in
    start)
        echo "Starting $service"
        start
        ;;
    stop)
        echo "Gracefully Stopping $service"
        stop
        ;;
    force-stop)
        echo "Forcibly Stopping $service"
        stop -9
        ;;
    restart)
        echo "Restarting $service"
        stop && start
        ;;
    status)
        if status; then
            echo "$service is running ($pid)"
        else
            echo "$service is stopped"
            exit 3
        fi
        ;;
    *)
        echo "Usage: $0 {start|stop|restart|force-stop|status}" >&2
        exit 2
        ;;
esac
