# shellcheck shell=bash
# The steps that `apply`, `upgrade`, `uninstall` and `maintain` run on a node, as root. Bash reads this text
# from its standard input, followed by the calls. The argument is a variable of ssh that sudo removes.
set -euo pipefail
umask 022
export LC_ALL=C PATH=/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin:$PATH SSH_CONNECTION=$1
configuration=/etc/glm-agent/agent.yaml
lock=/run/glm-agent-install.lock
change_lock=/run/glm-agent-change.lock

# --- One change at a time

# hold_lock HOLDER STAGE prints `locked`, or who has the lock. It keeps the lock while lines arrive.
hold_lock() {
    local file=$change_lock
    umask 077
    trap '' HUP PIPE
    exec 8>>"$file"
    flock --wait 3 8 || { head -n 1 "$file" && exit; }
    echo "$1" >"$file"
    echo locked
    while read -r -t 60 _; do touch --no-create "$file"; done
    remove_stage "$2"
    exit
}

holder() { [ ! -e $change_lock ] || flock --shared --wait "${1:-0}" $change_lock true || head -n 1 $change_lock; }

# Waits until a command that has just ended has left this node.
settle() {
    [ ! -e $lock ] || flock --wait 150 $lock true || true
    holder 3 >/dev/null
    # A holder without a heartbeat has lost its link, and its lock ends soon.
    while [ -n "$(holder 1)" ] && [ -z "$(find $change_lock -newermt '-3 seconds')" ] && [ $SECONDS -lt 70 ]; do :; done
}

# --- The state of the node

unit() { TZ=UTC systemctl show --value --property "$1" glm-agent; }

# ask PROGRAM ARGUMENT… runs a command that talks to the agent of this node.
ask() (
    cd "${configuration%/*}" || exit
    socket=$(sed -nE "s/^control_socket: *[\"']?([^\"' ]*).*/\1/p" $configuration)
    GLM_AGENT_SOCKET=$socket timeout 20 "$@"
)

# Prints 0 if no agent answers, 1 if it answers, 2 if a majority confirms the answer, 3 if everything is ready too.
health() {
    local code=0
    ask glm-agent members &>/dev/null || { echo 0 && return; }
    ask glm-agent status --confirmed &>/dev/null || code=$?
    case $code in 0) echo 3 ;; 3) echo 2 ;; *) echo 1 ;; esac
}

# Prints the processes of SGLang that no agent has started.
foreign_engines() {
    local pid
    for pid in $(pgrep --full 'sglang[.]launch_server|sglang[ ]serve'); do
        grep -qs -e GLM_AGENT_SHARD= -e /glm-agent.service "/proc/$pid/environ" "/proc/$pid/cgroup" || echo "$pid"
    done
}

# Prints the kind of the package that owns the program. pip can put a program into /usr/bin too.
package() {
    if [ "$(command -v glm-agent)" != /usr/bin/glm-agent ]; then return
    elif dpkg --status glm-agent &>/dev/null; then echo deb
    elif rpm --query glm-agent &>/dev/null; then echo rpm
    fi
}

# Prints one line NAME=VALUE for each fact.
survey() {
    local address port
    read -r _ _ address port <<<"$SSH_CONNECTION"
    printf '%s\n' "address=$address" "port=$port" "user=${SUDO_USER:-root}" "architecture=$(uname -m)" \
        "program=$(command -v glm-agent)" "version=$(glm-agent version)" \
        "package=$(package)" "runtime=$(command -v docker podman nerdctl | head -n 1)" \
        "holder=$(holder)" "now=$(date +%s)" "configuration=$(describe $configuration)" \
        "addresses=$(ip -o address | sed -E 's|.* inet6? ([^ /]*).*|\1|' | tr '\n' ' ')"
    [ -d /run/systemd/system ] || return 0
    printf '%s\n' "unit=$(unit ActiveState)" "enabled=$(unit UnitFileState)" \
        "started=$(date +%s -d "$(unit ExecMainStartTimestamp)")"
}

# Adds the facts that only the agent knows. A frozen agent must not delay the command.
survey_agent() {
    local status
    status=$(ask timeout 3 glm-agent status --json 2>/dev/null) || [ $? = 3 ] || return 0
    if grep -q '"ok": true' <<<"$status"; then echo agent=led; else echo agent=leaderless; fi
}

# describe PATH… prints a line for each file: mode, time of change, SHA-256, and a small content in hexadecimal.
describe() {
    local path
    for path; do
        if [ ! -e "$path" ]; then echo missing && continue; fi
        [ -f "$path" ] || { echo "$path is no regular file" >&2 && return 1; }
        printf '%s %s ' "$(stat -L -c '%a %Y' "$path")" "$(sha256sum <"$path" | cut -c-64)"
        if [ "$(stat -L -c %s "$path")" -le 1048576 ]; then od -An -v -tx1 "$path" | tr -d ' \n'; fi
        echo
    done
}

# --- Changing files. A stage is a directory that has the new files below `new`, and the replaced ones below `old`.

# make_stage STAGE also removes the stages of commands that were interrupted more than a day ago.
make_stage() {
    install -d -m 700 "$1"
    find "${1%/*}" -maxdepth 1 -name 'glm-agent-stage-*' -mtime +0 -exec rm -r {} +
}

# remove_stage STAGE waits until `activate` no longer needs the files. If going back has failed, the stage has the
# only copy of the old files, so it stays.
remove_stage() (
    [ -d "$1" ] || exit 0
    exec 9>$lock
    flock 9
    [ -e "$1/keep" ] || rm -rf "$1"
)

# use_stage TREE keeps the stage until this script ends. Without it, `place` would remove the files.
use_stage() {
    trap '' HUP PIPE
    exec 9>$lock
    flock 9
    [ -d "${1%/*}" ] || { echo "this command has lost its lock" >&2 && exit 1; }
}

# make_trial_stage STAGE makes a stage that ends with this script.
make_trial_stage() {
    trial=$1
    trap 'rm -rf "$trial"' EXIT
    install -d -m 700 "$trial"
}

# hold_trial_stage STAGE keeps a stage while lines arrive.
hold_trial_stage() {
    trap '' HUP PIPE
    make_trial_stage "$1"
    while read -r -t 60 _; do :; done
    exit
}

# move FILE PATH
move() { mkdir -p "${2%/*}" && mv "$1" "$2"; }

# expect_checksum PATH SHA256. The checksum of a missing file is empty.
expect_checksum() {
    [ "$([ ! -e "$1" ] || sha256sum <"$1" | cut -c-64)" = "$2" ] ||
        { echo "$1 has changed since the preview" >&2 && exit 1; }
}

# put PATH MODE SIZE writes the next bytes of the standard input into a file.
put() {
    mkdir -p "${1%/*}"
    dd of="$1" bs=1M count="$3" iflag=count_bytes,fullblock status=none
    chmod "$2" "$1"
}

# check STAGE PROGRAM [CONFIGURATION] prints the version and the warnings. Messages name the final paths.
check() {
    local report
    "$2" version ||
        { echo "the program does not start here; it needs glibc 2.28, and a wheel or an archive for $(uname -m)" >&2 &&
            exit 1; }
    [ $# = 3 ] || return 0
    report=$("$2" check --config "$3" 2>&1 >/dev/null | sed "s|$1/check||g; s/^glm-agent: //") ||
        { echo "$report" >&2 && exit 1; }
    echo "$report"
}

# examine PROGRAM answers the questions on the standard input. The program gets the limits of the unit, if the host
# allows them.
examine() {
    local code=0
    trap : HUP PIPE
    ulimit -n 1048576 2>/dev/null || true
    ulimit -l unlimited 2>/dev/null || true
    "$1" examine || code=$?
    # An agent shares the locks of the vendor's tools.
    [ -e $configuration ] || pgrep --exact glm-agent >/dev/null || rm -f /run/lock/glm-agent.{npu-smi,hccn_tool*}
    exit $code
}

# keep_old STAGE PATH… saves the installed files. Each new file gets the owner of the file that it replaces.
keep_old() {
    local path
    for path in "${@:2}"; do
        [ -e "$path" ] || continue
        mkdir -p "$1/old${path%/*}"
        cp -pP "$path" "$1/old$path"
        chown --reference="$path" "$1/new$path"
    done
}

# place TREE PATH… installs files. It removes those that the tree does not have.
place() {
    local path
    for path in "${@:2}"; do
        if [ -e "$1$path" ] || [ -L "$1$path" ]; then
            mkdir -p "${path%/*}" && cp -pP "$1$path" "$path.glm-new" && sync "$path.glm-new" &&
                mv "$path.glm-new" "$path"
        else
            rm -f "$path"
        fi || { rm -f "$path.glm-new"; return 1; }
    done
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
}

# place_quietly TREE PATH… installs files that need no restart. They get the time of the old agent.yaml, because a newer
# file asks for one.
place_quietly() {
    use_stage "$1"
    [ ! -d "$1" ] || [ ! -e $configuration ] || find "$1" -type f -exec touch --reference $configuration {} +
    place "$@"
}

# remove_lines PATH LINE…
remove_lines() {
    local line
    for line in "${@:2}"; do [ ! -e "$1" ] || sed -i "/^$line\$/d" "$1"; done
}

# refresh STAGE PATH…
refresh() {
    keep_old "$@"
    place_quietly "$1/new" "${@:2}"
    rm -r "$1"
}

# await HEALTH SECONDS waits until the agent has this health. A process that systemd has restarted must keep it for five
# seconds, because the one before it has crashed.
await() {
    local end=$((SECONDS + $2)) since=$SECONDS restarts last=
    while sleep 0.25; do
        if [ "$(health)" -lt "$1" ]; then since=; fi
        restarts=$(unit NRestarts)
        if [ -n "$since" ] && [ "$restarts" = "$last" ]; then
            if [ "${restarts:-0}" = 0 ] || [ $SECONDS -gt $((since + 5)) ]; then return; fi
        elif [ $SECONDS -ge $end ] || [ "${restarts:-0}" -ge 3 ]; then
            return 1
        else
            since=$SECONDS
        fi
        last=$restarts
    done
}

# Ends with the code 10 if the agent is down, or has ended twice since its files have changed.
has_kept_running() {
    case $(unit NRestarts)/$(unit ActiveState) in [01]/active | /active) return ;; esac
    echo "the agent has crashed with the new files; its log ends with:" >&2
    journalctl --identifier glm-agent --output cat --quiet --lines 12 >&2
    exit 10
}

restart() {
    systemctl stop glm-agent || return
    # The restarts of an earlier file must not count against this one. A new unit has nothing to reset.
    systemctl reset-failed glm-agent 2>/dev/null || true
    systemctl start --no-block glm-agent && await "$@"
}

# activate TREE FALLBACK HEALTH SECONDS PATH… installs files and restarts the agent. If the agent does not reach the
# health, the node goes back to the fallback. The exit code is then 10, or 11 if that has not helped.
# The node completes these steps even if the connection breaks.
activate() {
    local before since code=10
    use_stage "$1"
    # A router that has started before this time has the old key or certificate.
    [ "${1##*/}" != new ] || [ ! -d "$1" ] || find "$1" -type f -exec touch {} +
    before=$(unit ActiveState) since=$(date +%s)
    if place "$1" "${@:5}" && restart "$3" "$4"; then return; fi
    set +e
    echo "the unit is $(unit ActiveState) after $(unit NRestarts) restarts; the log of the agent ends with:" >&2
    # With --unit, the messages of systemd about each process of the engines would hide those of the agent.
    journalctl --identifier glm-agent --since "@$since" --output cat --quiet | tail -n 12 >&2
    systemctl stop glm-agent
    if ! place "$2" "${@:5}"; then
        code=11
        touch "${2%/*}/keep"
        echo "the old files stay in ${2%/*}/old for a day" >&2
    fi
    # A short limit makes the attempt end early. It must not make the way back count as failed.
    case $before in inactive | failed) ;; *) restart "$3" $(($4 > 120 ? $4 : 120)) || code=11 ;; esac
    exit $code
}

# remove_state DIRECTORY removes only what an agent writes, because the directory may have other things.
remove_state() (
    cd "$1" 2>/dev/null || exit 0
    rm -rf --one-file-system shards/{mixed,prefill,decode,router,store}*.g[0-9]*.r[0-9]* compile-cache/since-[0-9]*
    rm -f consensus{,.set-aside-*}/{identity,lock,log} reserve starts.json host-tuning.json firewall.nft
    rmdir consensus{,.set-aside-*} shards compile-cache 2>/dev/null || true
)

# remove_containers RUNTIME also removes those that have ended. `rm` fails while a removal of a shim is in progress.
remove_containers() {
    local left errors
    for _ in {1..60}; do
        left=$("$1" ps --all --quiet --filter label=glm-agent 2>/dev/null) && [ -n "$left" ] || return 0
        errors=$(xargs "$1" rm --force <<<"$left" 2>&1) || sleep 1
    done
    echo "$1 does not remove the containers with the label glm-agent: $errors" >&2
    return 1
}

# uninstall STATE_DIRECTORY FILE… removes the agent. Engines that no order has stopped are in the cgroup of the unit.
uninstall() {
    if [ "$(unit LoadState)" != not-found ]; then
        systemctl disable --now --quiet glm-agent
        systemctl kill --signal KILL glm-agent 2>/dev/null || true
    fi
    # The containers of engines are not in that cgroup.
    local runtime
    for runtime in $(command -v docker podman nerdctl); do remove_containers "$runtime"; done
    # The exit code 2 means a file that no agent can read.
    if [ -e $configuration ] && command -v glm-agent >/dev/null; then glm-agent untune >&2 || [ $? = 2 ]; fi
    rm -f -- "${@:2}"
    remove_state "$1"
    rm -rf --one-file-system -- $commands /run/glm-agent-{install,change,weights}.lock /run/glm-agent \
        /var/cache/glm-agent /usr/local/bin/glm-agent /usr/local/lib/glm-agent-stage-* \
        /etc/systemd/system/glm-agent.service{,.d/containers.conf} \
        /usr/local/share/{,doc/,bash-completion/completions/}glm-agent \
        /usr/local/share/{man/man8/glm-agent.8*,zsh/site-functions/_glm-agent,fish/vendor_completions.d/glm-agent.fish}
    rmdir /var/lib/glm-agent /etc/systemd/system/glm-agent.service.d 2>/dev/null || true
    [ ! -e "${configuration%/*}" ] || find "${configuration%/*}" -type d -empty -delete
    systemctl daemon-reload
}

# --- The command of `maintain`. NAME.boot shows that it has begun, NAME.code has its result, and NAME.log its output.

commands=/var/log/glm-agent-maintain

# A container has the boot ID of its host, so the start time of its first process counts too.
boot() { cat /proc/sys/kernel/random/boot_id && sed 's/.*) //' /proc/1/stat | cut -d' ' -f20; }

is_going_down() { [ -e /run/systemd/shutdown/scheduled ] || [ "$(systemctl is-system-running 2>&1)" = stopping ]; }

# run_command NAME NODE LINE continues if the connection breaks. If a shutdown ends the command, its result is the word
# `rebooted`. After a power cut it has none.
run_command() {
    local file=$commands/$1 code=0
    install -d -m 700 $commands
    exec 9>"$file.lock"
    flock 9
    rm -f "$file.code"
    boot >"$file.boot"
    sync "$file.boot" $commands
    # The node stays drained as long as its command runs, even if the operator's machine is gone.
    (while sleep 15 && kill -0 $$; do ask glm-agent record --renew || true; done) &>/dev/null 9>&- &
    trap : HUP TERM
    GLM_AGENT_NODE=$2 bash -c "$3" &>"$file.log" 9>&- || code=$?
    if [ $code -gt 128 ] && is_going_down; then code=rebooted; fi
    echo $code >"$file.code" && sync "$file.code" $commands
}

# command_state NAME prints the exit code, or a word.
command_state() {
    local file=$commands/$1
    if is_going_down; then echo down
    elif [ ! -e "$file.boot" ]; then echo new
    elif ! flock --nonblock "$file.lock" true; then echo running
    elif [ -s "$file.code" ]; then cat "$file.code"
    elif [ "$(boot)" != "$(cat "$file.boot")" ]; then echo cut
    else echo killed
    fi
}

command_output() {
    [ "$(wc -l <"$commands/$1.log")" -le 20 ] || echo "(the whole output is in $commands/$1.log)"
    tail -n 20 "$commands/$1.log"
}
