# shellcheck shell=bash
# Debian packages, installed only where one is missing. Sourced by Deploy/try, Deploy/package and Tests/run.

# What building and running glm-agent needs.
# shellcheck disable=SC2034  # for whoever sources this
build_packages=(
    libuv1-dev libcbor-dev libyaml-dev libmicrohttpd-dev libssl-dev libcurl4-openssl-dev pkg-config bubblewrap
)

# Debian's names of the architectures.
# shellcheck disable=SC2034  # for whoever sources this
declare -A debian_name=([x86_64]=amd64 [aarch64]=arm64)

# The description of glm-agent in its packages.
# shellcheck disable=SC2034  # for whoever sources this
summary="Makes Ascend nodes one SGLang serving cluster"

say() { printf '==> %s\n' "$*"; }

fail() {
    printf '%s: %s\n' "$0" "$*" >&2
    exit 1
}

# need_packages PACKAGE… installs those that are missing; root, or sudo, is needed for that alone.
need_packages() {
    local package missing=()
    for package in "$@"; do
        if ! dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'ok installed'; then
            missing+=("$package")
        fi
    done
    if [ ${#missing[@]} -eq 0 ]; then
        say "Debian packages: all there"
        return
    fi
    local as_root=()
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null ||
            fail "these Debian packages are missing: ${missing[*]}
  Install them as root: apt-get install ${missing[*]}
  Then run this again; nothing else needs root."
        as_root=(sudo)
    fi
    say "installing Debian packages: ${missing[*]}"
    "${as_root[@]}" apt-get update -qq
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# debian_mirror LABEL prints the address from which this machine's apt gets "Debian" or "Debian-Security".
# shellcheck disable=SC2016  # apt expands this
debian_mirror() { apt-get indextargets --format '$(REPO_URI)' "Label: $1" | sed -n 1p; }

# swift_build OPTION… is the build of Deploy/try and Tests/run, so each uses the work of the other.
# It is faster without debug information and index, and with the linker of the toolchain. The compiler is faster if
# malloc uses huge pages and keeps more free blocks. Where colours change with the terminal, everything is built again.
swift_build() {
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=4000:glibc.malloc.top_pad=67108864 \
        swift build --disable-index-store -debug-info-format none --no-color-diagnostics \
            -Xswiftc -use-ld=lld "$@" 2>&1 |
        show_progress
}

# Prints a line for each target that is compiled, and after 20 seconds without any output. Errors pass unchanged.
show_progress() {
    local line part code step='^\[[0-9]+/[0-9]+\] (Compiling ([^ ]+))?' started=$SECONDS seen=" "
    while true; do
        code=0
        IFS= read -r -t 20 part || code=$?
        line+=$part
        if [ "$code" -gt 128 ]; then
            printf '    %3d s  the compiler is still working\n' $((SECONDS - started))
            continue
        elif ! [[ $line =~ $step ]]; then
            [[ -z $line || $line == "remark: Incremental"* ]] || printf '%s\n' "$line"
        elif [[ -n ${BASH_REMATCH[2]} && $seen != *" ${BASH_REMATCH[2]} "* ]]; then
            seen+="${BASH_REMATCH[2]} "
            printf '    %3d s  compiled %s\n' $((SECONDS - started)) "${BASH_REMATCH[2]}"
        fi
        [ "$code" = 0 ] || return 0
        line=
    done
}

# need_swift checks that a Swift toolchain of 6.3 or newer is on the PATH.
need_swift() {
    local where="
  Get Swift 6.3 or newer for this system from https://www.swift.org/install/linux/
  (swiftly, or the tarball: unpack it and put its usr/bin on the PATH), then run this again."
    command -v swift >/dev/null || fail "there is no \`swift\` on the PATH.$where"
    local version major minor
    version=$(swift --version 2>/dev/null | sed -n 's/.*Swift version \([0-9]*\.[0-9]*\).*/\1/p')
    [ -n "$version" ] || fail "\`swift --version\` tells no version.$where"
    major=${version%%.*} minor=${version#*.}
    if [ "$major" -lt 6 ] || { [ "$major" -eq 6 ] && [ "$minor" -lt 3 ]; }; then
        fail "this is Swift $version, and 6.3 is needed.$where"
    fi
    say "Swift $version: $(command -v swift)"
}
