# shellcheck shell=bash
# Every bash in the sandbox reads this file first. It records each command, and stands in for the programs and files of
# a node. ScriptRun.swift reads the records.
#
#   __main     the script
#   __address  the address of the node
#   __files    "present" if a test finds the files that only the node has, and a missing program has an output
#
# No function here uses =~, because that would change BASH_REMATCH for the script.
# shellcheck disable=SC2154,SC2317

enable -n kill ulimit
export __line=${__line:-0} __step=${__step:-0} __import_output=0

# __record KIND FIELD… A record is one write, so that background jobs do not mix theirs.
__record() {
    set -- "$1" "$__line" "$__step" "${@:2}" $'\036'
    if [[ $* != *$'\n'* && $1 != start && ${#4} -lt 3000 ]]; then
        printf '%s\0' "$@" >>/run/records
    else
        printf '%s\0' "$@" >"/run/$BASHPID" && /usr/bin/cat "/run/$BASHPID" >>/run/records
    fi
}

__stop() {
    __record limit
    trap - DEBUG EXIT
    exit 1
}

# __expand TEXT ARGUMENT… sets __words. It leaves out redirections, and arithmetic, which may change variables.
__expand() {
    local __text=${1%% [0-9&]>*}
    __text=${__text%% [<>]*}
    __text=${__text//'BASH_SOURCE[0]'/__source}
    __text=${__text//BASH_SOURCE/__source}
    shift
    __words=()
    [[ $__text == *'(('* || $__text == *[\<\>]'('* ]] || eval "__words=($__text)" 2>/dev/null
}

__parent() { [[ $1 != ?*/* || -d ${1%/*} ]] || /usr/bin/mkdir -p -- "${1%/*}"; }

# __program PATH makes a missing program.
__program() {
    if [[ -s $1 ]] || ! __parent "$1"; then return; fi
    # shellcheck disable=SC2016
    printf '#!/bin/bash\ncommand_not_found_handle "%s" "$@"\n' "${2:-$1}" >"$1" && /usr/bin/chmod +x "$1"
}

__source_file() {
    if [[ ! -s $1 ]]; then
        __record source "$(/usr/bin/realpath -m -- "$1")" "${@:2}"
        __parent "$1" && : >"$1"
    fi
}

# __tests COMMAND ARGUMENT… decides each test of a file.
__tests() {
    local __rest=$1 __before __kind
    while [[ $__rest == *' -'[defrswx]' '* ]]; do
        __before=${__rest%% -[defrswx] *}
        __kind=${__rest:${#__before}+2:1} __rest=${__rest:${#__before}+4}
        __expand "${__rest%% *}" "${@:2}"
        if [[ -e ${__words[0]} ]]; then continue; fi
        if [[ $__files == present && -n ${__words[0]} && ${__words[0]} != *[pP]id* && ${__words[0]} != *lock ]]; then
            case $__kind in
            d | e | w) /usr/bin/mkdir -p -- "${__words[0]}" ;;
            x) __program "${__words[0]}" ;;
            *) __parent "${__words[0]}" && : >"${__words[0]}" ;;
            esac
        fi
        if [[ -e ${__words[0]} ]]; then __record present "${__words[0]}"; else __record absent "${__words[0]}"; fi
    done
}

# Runs before each command. It makes what the command expects to find on a node.
__before() {
    local - __source=${BASH_SOURCE[1]-} __command=$BASH_COMMAND __words __rest
    set +eux
    [[ $__source == /stand-ins || $__source == */bin/sh ]] && return
    [[ $__source == "$__main" ]] && __line=$1
    shift
    ((++__step > 5000 || BASHPID > 1500)) && __stop
    __record step "${__command:0:20000}" "${FUNCNAME[1]-main}"
    __rest=$__command
    while [[ $__rest == *'> '* ]]; do
        __rest=${__rest#*> }
        if [[ $__rest == \"* ]]; then __words=${__rest:1} __words=\"${__words%%\"*}\"; else __words=${__rest%% *}; fi
        # The directory is enough, and the name of a log often has a date.
        [[ $__words == */* ]] && __words=${__words//\"/} && __words=\"${__words%/*}/.\"
        __expand "$__words" "$@"
        __parent "${__words[0]}"
    done
    while [[ ${__command%% *} == [A-Za-z_]*=* && $__command == *' '* && ${__command%% *} != *[\(\`]* ]]; do
        __command=${__command#* }
    done
    case $__command in
    'source '* | '. '*) __expand "${__command#* }" "$@" && __source_file "${__words[@]}" ;;
    'cd '* | 'pushd '*) __expand "${__command#* }" "$@" && __parent "${__words[-1]}/." ;;
    'bash '[!-]* | 'sh '[!-]*) __expand "${__command#* }" "$@" && __program "${__words[0]}" ;;
    '['* | 'test '*) __tests "$__command" "$@" ;;
    'exec '* | *' exec '*)
        __rest=${__command#*exec }
        __expand "${__rest%% *}" "$@"
        case ${__words[0]} in
        '' | -* | [0-9]*) ;;
        */*) __program "${__words[0]}" ;;
        *) __program "/usr/bin/${__words[0]}" "${__words[0]}" ;;
        esac
        ;;
    *)
        __rest=${__command%% *}
        [[ $__rest == *[/\$]* && $__rest != *[=\(\`]* ]] && __expand "$__rest" "$@" &&
            [[ ${__words[0]} == */* ]] && __program "${__words[0]}"
        ;;
    esac
    return 0
} 2>/dev/null

# Runs the command behind the options and variables of a program such as nohup.
__unwrap() {
    while [[ $1 == -* || $1 == [0-9]* || $1 == *=* ]]; do
        case $1 in
        -u) shift && unset -v "$1" ;;
        [A-Za-z_]*=*) export "${1?}" ;;
        esac
        shift
    done
    [[ $1 == */* ]] && __program "$1"
    [[ $1 == bash || $1 == sh ]] && [[ $2 != -* ]] && __program "$2"
    "$@"
}

# __image ARGUMENT… records the image of `docker run`. It is the first word behind the options.
__image() {
    local __flags='detach|init|interactive|no-healthcheck|oom-kill-disable|privileged'
    __flags+='|publish-all|quiet|read-only|replace|rm|tty'
    if [[ $1 == run ]]; then shift; else set --; fi
    while [[ $1 == -* ]]; do
        [[ $1 == @(*=*|-[diPqt]|-[!-]?*|--@($__flags)) ]] || shift
        shift
    done
    [[ $1 == @(|bash|sh|python*([0-9.])) ]] && set -- IMAGE
    __record container "$1"
}

# Runs the command of a container with the variables that it gets.
__container() {
    local __name __given=()
    while (($#)) && [[ ${1##*/} != @(bash|sh|python*|sglang) ]]; do
        case $1 in
        -e | --env) [[ $2 == *=* ]] && __given+=("$2") || __given+=("$2=${!2}") ;;
        --env-file) mapfile -t -O "${#__given[@]}" __given < <(grep '^[A-Za-z_].*=' "$2" || __record absent "$2") ;;
        --env=*) __given+=("${1#--env=}") ;;
        esac
        shift
    done
    for __name in $(compgen -e); do
        [[ $__name == @(__*|PATH|BASH_ENV) ]] || export -n "${__name?}"
    done
    (($#)) && __unwrap "${__given[@]}" "$@"
    return 0
}

command_not_found_handle() {
    local - __name __variables=()
    set +eux
    case ${1##*/} in
    nohup | setsid | stdbuf | sudo | env) __unwrap "${@:2}"; return ;;
    hostname | ip | ifconfig)
        __record address
        case "${*}" in
        *hostname*' -'[Ii]*) echo "$__address" ;;
        *hostname*) echo "$HOSTNAME" && __record name ;;
        *ifconfig*) printf 'eth0: flags=4163<UP>  mtu 1500\n        inet %s  netmask 255.255.255.0\n' "$__address" ;;
        *' r'*' get '*) echo "${*: -1} via 198.18.0.254 dev eth0 src $__address uid 0" ;;
        *' r'*) echo "default via 198.18.0.254 dev eth0 proto static src $__address" ;;
        *' -o'*) echo "2: eth0    inet $__address/24 scope global eth0" ;;
        *) printf '2: eth0: <UP> mtu 1500\n    inet %s/24 scope global eth0\n' "$__address" ;;
        esac
        return
        ;;
    docker | podman)
        if [[ " $* " == *' '@(run|exec|create)' '* ]]; then __image "${@:2}" && __container "$@"; return; fi
        ;;
    esac
    # A script may run the output of a missing program with eval.
    [[ $* == __import_output ]] && return
    # A script may have replaced PATH.
    if [[ $1 != */* && -x /usr/bin/$1 && ! -w /usr/bin/$1 ]]; then /usr/bin/"$1" "${@:2}"; return; fi
    for __name in $(compgen -e); do __variables+=("$__name=${!__name}"); done
    [[ $* == *sgl* || $* == *smg* ]] || __variables=()
    # No earlier engine runs on the node.
    [[ ${1##*/} == @(pgrep|pidof|lsof|fuser) || $* == 'kill -0 '* ]] && __record fails && return 1
    __record start "${#__variables[@]}" "${__variables[@]}" "$@"
    # An empty output would vanish in a path. This word stays visible, and it is 0 in arithmetic.
    if [[ $__files == present && -p /dev/stdout ]]; then trap '' PIPE && echo __import_output 2>/dev/null; fi
    return 0
}

sleep() { ((++__sleeps < 100)) || __stop; }
__sleeps=0
tail() { [[ " $* " == *' -'[fF]' '* ]] || /usr/bin/tail "$@"; }
timeout() { command_not_found_handle env "$@"; }

# A script that looks for a program finds it.
command() {
    if [[ ${1-} == -[vV] ]]; then __record present "$2" && echo "$2"; else builtin command "$@"; fi
}
which() { command -v "$@"; }

set -T
trap '__before "$LINENO" "$@"' DEBUG
