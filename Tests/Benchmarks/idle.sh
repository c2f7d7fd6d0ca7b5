#!/usr/bin/env bash
# Measures idle agents. Starts a rehearsal, waits until it is idle, and prints the resident memory and the processor
# time of each agent. If ETCD names an etcd program, an idle etcd cluster of the same size runs beside it for
# comparison. The cost of a wakeup differs between machines by a factor of two, so a fixed limit in percent would
# mean nothing.
#
#   ETCD=PROGRAM Tests/Benchmarks/idle.sh [SECONDS] [PROFILE]     30 seconds and the default profile
#
# It uses the program that GLM_AGENT names, or else the release build (swift build -c release). The limits are 10
# MiB of private memory, and the processor time of an average etcd member. The exit code is 1 if a limit is exceeded.
# The rest of RSS is files in the page cache. The kernel decides how much of them it maps, and can take them back.
# shellcheck disable=SC2317  # what a trap runs
set -euo pipefail
cd "$(dirname "$0")/../.."
seconds=${1:-30}
profile=${2:-}
memory_bar_kib=$((10 * 1024))

program=${GLM_AGENT:-.build/release/glm-agent}
[ -x "$program" ] || { echo "nothing is built; run: swift build -c release" >&2; exit 2; }

directory=$(mktemp -d /tmp/glm-idle-XXXXXX)
"$program" rehearse ${profile:+"$profile"} --dir "$directory" >"$directory/rehearse.log" 2>&1 &
started=($!)
finish() {
    kill "${started[@]}" 2>/dev/null || true
    wait "${started[@]}" 2>/dev/null || true
    rm -rf "$directory"
}
trap finish EXIT

ready=no
for _ in $(seq 300); do
    kill -0 "${started[0]}" 2>/dev/null || break
    if "$program" status --socket "$directory/node-1/agent.sock" >/dev/null 2>&1; then
        ready=yes
        break
    fi
    sleep 0.2
done
[ "$ready" = yes ] || { cat "$directory/rehearse.log" >&2; exit 1; }

# The agents are the child processes of the rehearsal that run with an agent.yaml.
mapfile -t agents < <(ps --ppid "${started[0]}" -o pid=,args= | awk '/ run .*--config / { print $1 }')
[ ${#agents[@]} -gt 0 ] || { echo "no agent runs" >&2; exit 1; }

# The etcd members use addresses that no rehearsal uses.
members=()
if [ -n "${ETCD:-}" ]; then
    cluster=$(for i in "${!agents[@]}"; do printf ',m%d=http://127.0.9.%d:2380' "$i" $((i + 1)); done)
    for i in "${!agents[@]}"; do
        address=http://127.0.9.$((i + 1))
        "$ETCD" --name "m$i" --data-dir "$directory/etcd-$i" --initial-cluster "${cluster#,}" \
            --listen-peer-urls "$address:2380" --initial-advertise-peer-urls "$address:2380" \
            --listen-client-urls "$address:2379" --advertise-client-urls "$address:2379" \
            >"$directory/etcd-$i.log" 2>&1 &
        members+=($!)
    done
    started+=("${members[@]}")
fi
# Five seconds after its start an agent returns the memory that only the start needed.
sleep 6

# has_leader NUMBER tells whether this etcd member answers and knows a leader.
has_leader() {
    local answer
    answer=$(timeout 2 bash -c "exec 3<>/dev/tcp/127.0.9.$(($1 + 1))/2379 &&
        printf 'GET /health HTTP/1.0\r\n\r\n' >&3 && cat <&3" 2>/dev/null) || return 1
    [[ $answer == *'"health":"true"'* ]]
}

# An etcd member that has ended or finds no leader is no basis for a comparison.
for i in "${!members[@]}"; do
    for _ in $(seq 30); do
        kill -0 "${members[i]}" 2>/dev/null || break
        if has_leader "$i"; then continue 2; fi
        sleep 1
    done
    echo "member $((i + 1)) of etcd has ended or has no leader; its log:" >&2
    cat "$directory/etcd-$i.log" >&2
    exit 1
done

# Fields 14 and 15 of stat contain the user and system time.
ticks() { awk '{ sub(/.*\) /, ""); print $12 + $13 }' "/proc/$1/stat"; }
declare -A before
for process in "${agents[@]}" "${members[@]}"; do before[$process]=$(ticks "$process"); done
sleep "$seconds"

# row NAME PROCESS prints the memory and processor time of a process, and stores them in private and used.
row() {
    used=$(($(ticks "$2") - before[$2]))
    private=$(awk '/^RssAnon/ { print $2 }' "/proc/$2/status")
    printf '%-8s %10s %14s %9s\n' "$1" "$(awk '/^VmRSS/ { print $2 }' "/proc/$2/status")" "$private" \
        "$(awk -v t="$used" -v s="$seconds" -v hz="$(getconf CLK_TCK)" \
            'BEGIN { printf "%.2f", 100 * t / hz / s }')"
}

echo "$program, $seconds s of an idle cluster"
printf '%-8s %10s %14s %9s\n' PROCESS "RSS (KiB)" "PRIVATE (KiB)" "CPU (%)"
peers=0
for process in "${members[@]}"; do
    row etcd "$process"
    peers=$((peers + used))
done
broken=0
for process in "${agents[@]}"; do
    row "$(basename "$(dirname "$(tr '\0' '\n' <"/proc/$process/cmdline" | tail -1)")")" "$process"
    if [ "$private" -ge "$memory_bar_kib" ]; then
        echo "    more than $memory_bar_kib KiB of private memory"
        broken=1
    fi
    if [ ${#members[@]} -gt 0 ] && [ $((used * ${#members[@]})) -gt "$peers" ]; then
        echo "    more than a mean member of etcd"
        broken=1
    fi
done
exit $broken
