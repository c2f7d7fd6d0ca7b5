# shellcheck shell=bash
# Runs a launch script in a sandbox, and prints the records of stand_ins.sh. The sandbox has no network, and sees no
# other process. It can read the system's libraries, some text tools and copies of the files in DIRECTORY. Everything
# that it writes is in memory, and ends with it.
#
#   sandbox.sh SCRIPT STAND_INS DIRECTORY NAME [VARIABLE=VALUE…] -- [ARGUMENT…]
set -eu
script=$1 stand_ins=$2 directory=$3 name=$4
shift 4
# The directory is deep, so that ScriptRun.swift also recognises the directories above it.
work=/__import_dir/__import_dir/__import_dir/__import_dir/__import_dir/__import_dir

command -v bwrap >/dev/null || { echo "bubblewrap (bwrap) is not installed" >&2; exit 1; }
options=()
# Older versions cannot limit the memory.
if bwrap --help | grep -q -e --size; then options=(--size 200000000 --tmpfs /); fi
options+=(
    --unshare-all --unshare-user --cap-drop ALL --die-with-parent --new-session --hostname this-node --dev /dev
    --remount-ro /dev
    --proc /run/proc --remount-ro /run/proc --symlink /run/proc/self /proc/self
    --dir /usr/bin --symlink usr/bin /bin --symlink /usr/bin /inherited/PATH
    --dir /tmp --dir /root --ro-bind "$directory" /recipe --ro-bind "$stand_ins" /stand-ins
    --ro-bind "$script" "$work/$name" --chdir "$work"
)
for path in /lib /lib64 /usr/lib /usr/lib64; do options+=(--ro-bind-try "$path" "$path"); done
for tool in awk basename bash cat chmod cp cut dirname echo expr grep head mkdir mktemp paste readlink realpath sed \
    seq sort tail tee timeout touch tr uniq wc xargs; do
    if path=$(type -P "$tool"); then options+=(--ro-bind "$path" "/usr/bin/$tool"); fi
done
options+=(--setenv __main "$work/$name" --setenv PATH /inherited/PATH --setenv HOME /root --setenv LC_ALL C)
while [ "$1" != -- ]; do
    options+=(--setenv "${1%%=*}" "${1#*=}")
    shift
done
shift

# The pipe on descriptor 198 stays open until the last background job has ended.
# shellcheck disable=SC2016  # the sandbox expands this
inside='
    mkdir -p /proc/sys/{vm,kernel,fs,net/core,net/ipv4} /sys/devices/system/cpu/cpu0/cpufreq
    : >/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor
    cp -R /recipe/. . 2>/dev/null; chmod -R u+wx . 2>/dev/null
    # Under the name sh, bash would not read the stand-ins.
    printf "#!/bin/bash\nexec bash \"\$@\"\n" >/usr/bin/sh && chmod +x /usr/bin/sh
    ulimit -f 4000 -v 2000000 -u 4000 2>/dev/null
    BASH_ENV=/stand-ins timeout -s KILL 20 bash "$__main" "$@" 198>&1 >/run/output 2>&1 </dev/null |
        timeout 21 cat
    codes=("${PIPESTATUS[@]}")
    cat /run/records
    record() { printf "%s\0" "$1" 0 0 "${@:2}" $'"'\\036'"'; }
    [ "${codes[0]}" != 137 ] && [ "${codes[1]}" = 0 ] || record timeout
    shopt -s nullglob dotglob
    files=(/recipe/* /recipe/*/*)
    record files "${files[@]##*/}"
    record exit "${codes[0]}" "$(grep -av "^+" /run/output | tail -n 1 | head -c 300)"
    for file in /proc/sys/*/* /proc/sys/*/*/* /sys/devices/system/cpu/*/cpufreq/*; do
        if [ -f "$file" ] && [ -s "$file" ]; then record wrote "$file" "$(head -n 1 "$file")"; fi
    done'
exec timeout -s KILL 40 env -i "$(command -v bwrap)" "${options[@]}" /usr/bin/bash -c "$inside" - "$@"
