# shellcheck shell=bash
# The part of `weights` that runs on a node, as root. Bash reads this text from its standard input, followed by a call
# of `session`. Each further line is a call, which ends with one line `done …`, `broken …` or `failed …`.
set -euo pipefail
umask 077
export LC_ALL=C PATH=/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin:$PATH
user=${SUDO_USER:-root}

# session NAME DIRECTORY lasts until the connection ends, or no line has come for `patience` seconds. Other nodes can
# read only while it holds the lease.
session() {
    name=$1 directory=$2 run=/run/$1 patience=3600 marker='' key_file='' made=''
    trap end_session EXIT
    trap exit HUP INT PIPE TERM
    local line lease
    # A session that was killed has left its directory.
    for lease in /run/glm-agent-weights-*/lease; do
        [ ! -e "$lease" ] || ! flock --shared --nonblock "$lease" true || rm -rf "${lease%/*}"
    done
    mkdir "$run"
    exec 7>"$run/new"
    flock 7
    mv "$run/new" "$run/lease"
    while read -r -t "$patience" line; do eval "$line"; done
    exit
}

end_session() {
    set +e
    trap '' HUP INT PIPE TERM
    exec 7>&- 9<"$run"
    flock --wait 10 9
    [ -z "$key_file" ] || edit_keys revoke "$key_file" "$name" "$made"
    # Opening a FIFO releases the programs that wait for its other end.
    for fifo in "$run"/relay-*; do [ ! -p "$fifo" ] || : <>"$fifo"; done
    rm -rf "$run"
    remove_marker
}

# job reads its order from the next line. A further line that is not empty stops it.
job() { glm-agent weights-job "$run" "$directory" 7>&- 8>&-; }

# take_lock HOLDER answers with the holder if another copy writes on this node.
take_lock() {
    local file=/run/glm-agent-weights.lock
    exec 8>>$file
    flock --wait 10 8 || { echo "done $(head -n 1 $file)" && return; }
    echo "$1" >$file
    echo 'done '
}

# --- Shared storage. Nodes that see each other's marker have the same directory.

nearest() { if [ -d "$1" ]; then echo "$1"; else nearest "$(dirname "$1")"; fi; }

# place_marker NUMBER answers with the reason if root cannot write there.
place_marker() {
    place=$(nearest "$directory")
    marker=$place/.$name-$1
    echo "done $(touch "$marker" 2>&1 | sed 's/.*: //')"
}

remove_marker() { [ ! -e "$marker" ] || rm -f "$marker"; }

# find_markers NUMBER…
find_markers() {
    local number found=
    for number; do [ ! -e "$place/.$name-$number" ] || found+="$number "; done
    echo "done $found"
}

# --- Access between nodes: one key, which can only start `weights-send` for this session.

# Prints the files in which sshd looks for the keys of the user.
key_files() {
    local home file
    home=$(getent passwd "$user" | cut -d: -f6)
    for file in $({ sshd -T -C "user=$user,host=node,addr=0.0.0.0" 2>/dev/null ||
        echo authorizedkeysfile .ssh/authorized_keys; } | sed -n 's/^authorizedkeysfile //p'); do
        file=${file//%h/"$home"} && file=${file//%u/"$user"} && file=${file//%U/$(id -u "$user")}
        case $file in none) ;; /*) echo "$file" ;; *) echo "$home/$file" ;; esac
    done
}

# rewrite FILE SCRIPT edits a file with sed. Neither a power cut nor a node that shares the file can lose another key.
rewrite() {
    local file new
    file=$(readlink -e "$1") && new=$(mktemp "$file.XXXXXX") || return
    { cp -a "$file" "$new" && sed "$2" "$file" >"$new" && sync "$new" && mv "$new" "$file"; } ||
        { rm -f "$new" && return 1; }
}

# without_keys FILE NAME removes the line of that session, and those of sessions that were killed.
without_keys() {
    local old
    # shellcheck disable=SC2013  # the names have no spaces
    for old in $(grep -os 'glm-agent-weights-[0-9]*$' "$1" | sort -u); do
        [[ $old != "$2" && -e /run/$old ]] || rewrite "$1" "/^restrict,command=.* $old\$/d" || return
    done
}

# grant FILE NAME LINE prints what it has created. Our line goes first, because the last one may lack its end.
grant() {
    without_keys "$1" none || return
    if grep -qs " $2\$" "$1"; then
        return
    elif [ -s "$1" ]; then
        rewrite "$1" "1i $3"
    else
        [ -d "${1%/*}" ] || { (umask 022 && mkdir -p "${1%/*}") && echo directory; } || return
        [ -e "$1" ] || echo file
        (umask 022 && echo "$3" >>"$1")
    fi
}

# revoke FILE NAME CREATED
revoke() {
    without_keys "$1" "$2"
    [[ -s $1 || $3 != *file* ]] || rm -f "$1"
    [[ $3 != *directory* ]] || rmdir --ignore-fail-on-non-empty "${1%/*}"
}

# edit_keys FUNCTION FILE ARGUMENT… acts as the user in the user's own home, where a file server may refuse root.
edit_keys() {
    if [ "$user" != root ] && [[ $2 = "$(getent passwd "$user" | cut -d: -f6)"/* ]]; then
        runuser -u "$user" -- bash -c "$(declare -f rewrite without_keys grant revoke); \"\$@\"" bash "$@"
    else
        "$@"
    fi
}

# keep_granted LINE puts the line back if a node that shares the file has ended its session early.
keep_granted() {
    exec 9<"$run"
    while sleep 1 && flock 9 && [ -e "$run/lease" ] && kill -0 $$; do
        grep -qs " $name\$" "$key_file" || edit_keys grant "$key_file" "$name" "$1" || true
        flock --unlock 9
    done
}

# grant_access PUBLIC_KEY answers with the keys of this host.
grant_access() {
    local file sudo='sudo -n '
    [ "$user" != root ] || sudo=
    local line
    line="restrict,command=\"$sudo$(command -v glm-agent) weights-send $run\" $1 $name"
    echo "sshd reads no file of keys for $user" >"$run/refusal"
    for file in $(key_files); do
        key_file=$file made=
        made=$(edit_keys grant "$file" "$name" "$line" 2>"$run/refusal") && break
        key_file=
    done
    [ -n "$key_file" ] || { echo "broken it takes no key: $(tail -n 1 "$run/refusal")" && return; }
    (keep_granted "$line" </dev/null &>/dev/null 7>&- 8>&- &)
    echo "done $(find /etc/ssh -maxdepth 1 -name 'ssh_host_*_key.pub' -exec cut -d' ' -f1,2 {} + | tr '\n' ,)"
}

# keep NAME TEXT writes a file of the session. Commas in the text stand for the ends of lines.
keep() { tr , '\n' <<<"$2" >"$run/$1"; }

# try_logins COMMAND… runs all at once. It answers with `ok` or the error of each, between tabs.
try_logins() {
    local index errors
    for ((index = 1; index <= $#; index++)); do
        if errors=$(echo '[]' | timeout 15 sh -c "${!index}" 2>&1); then echo ok; else
            tail -n 1 <<<"${errors:-the login has timed out}" | tr -d '\t\r'
        fi >"$run/login-$index" 7>&- &
    done
    wait
    echo "done $(for ((index = 1; index <= $#; index++)); do cat "$run/login-$index"; done | tr '\n' '\t')"
}
