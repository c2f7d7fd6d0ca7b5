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
    exec 7>&-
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

# without_keys FILE NAME removes the lines of that session, and those of sessions that were killed. The file is replaced
# in one step, so a node that shares it never loses another key.
without_keys() {
    local file old
    file=$(readlink -e "$1") || return 0
    for old in $2 $(grep -o 'glm-agent-weights-[0-9]*$' "$file" | sort -u); do
        [ "$old" = "$2" ] || [ ! -e "/run/$old" ] || continue
        ! grep -q " $old\$" "$file" || sed -i "/^restrict,command=.* $old\$/d" "$file" || return
    done
}

# grant FILE NAME LINE prints what it has created. Our line goes first, because the last one may lack its end.
grant() {
    without_keys "$1" "$2" || return
    if [ -s "$1" ]; then
        sed -i --follow-symlinks "1i $3" "$1"
    else
        [ -d "${1%/*}" ] || { mkdir -m 755 "${1%/*}" && echo directory; } || return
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
        runuser -u "$user" -- bash -c "$(declare -f without_keys grant revoke); \"\$@\"" bash "$@"
    else
        "$@"
    fi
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
