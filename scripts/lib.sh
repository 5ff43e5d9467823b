# What the scripts share: the repository's root, Debian packages, configuring and building a preset.
#
# Sourced, never run. Changes no directory, so that a path in a user's arguments keeps its meaning.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
jobs=$(nproc 2>/dev/null || echo 2)
toolchain="$root/build/toolchain" # see scripts/toolchain
PATH="$toolchain/bin:$PATH"

is_debian_12() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }

# Debian 12's default Boost is too old for Beast's parser.
boost_package=libboost-dev
if is_debian_12; then boost_package=libboost1.81-dev; fi
# Debian 12 and 13 and Ubuntu 24.04 have all of these names. Their g++ is too old for Quoris, but
# supplies libbacktrace.
build_packages=(g++ ninja-build pkg-config libuv1-dev libxxhash-dev libspdlog-dev libfmt-dev
  libcxxopts-dev libjemalloc-dev libssl-dev liblua5.1-0-dev "$boost_package"
  nlohmann-json3-dev zlib1g-dev libzstd-dev libsimdjson-dev libre2-dev libjs-dygraphs
  libstemmer-dev libutf8proc-dev)
catch2_package=catch2
unit_packages=(ccache "$catch2_package" libhiredis-dev mold)
# The modules whose unit tests the smoke tier of scripts/test runs.
smoke_modules=(resp store persistence)

smoke_packages=(python3 debian-archive-keyring)
# iproute2, iptables: for networks of our own. debootstrap: a bare Debian for the package.
# e2fsprogs: file systems for power cuts.
# tzdata: for Celery. rclone: for remote backups.
test_packages=("${smoke_packages[@]}" git curl openssl tzdata iproute2 iptables debootstrap
  e2fsprogs rclone)
# Never installed: scripts/peers unpacks Debian 12's versions, with their interpreter.
pinned_python_packages=(python3-redis python3-rq python3-celery python3-yaml python3-pytest
  python3-pytest-xdist python3-pytest-subtests)

# The linters are pinned to Debian 12's versions; elsewhere tests/tidy skips them.
lint_packages=()
if is_debian_12; then
  lint_packages=(clang-format-22 clang-tidy-22 flake8 mypy shellcheck node-typescript
    libhnswlib-dev)
fi
fuzz_packages=(clang-22 libclang-rt-22-dev)
package_packages=(dpkg-dev patchelf)
ruby_packages=(ruby-sidekiq ruby-redis ruby-activesupport)
# Laravel's parts bring 30 small packages along, 2 MB.
php_packages=(php-cli php-redis php-predis php-illuminate-cache php-illuminate-events
  php-illuminate-queue php-illuminate-redis)
browser_packages=(chromium)

say() { printf '%s\n' "$*" >&2; }

die() {
  say "error: $*"
  exit 1
}

# missing_packages <name>...: those that dpkg does not know as installed, one per line.
missing_packages() {
  local installed name
  installed=$(dpkg-query -W -f='${Package} ${db:Status-Status}\n' "$@" 2>/dev/null || true)
  for name in "$@"; do
    grep -qxF "$name installed" <<<"$installed" || echo "$name"
  done
}

# One sync at the end instead of one per file: half a minute less on a bare machine.
apt_install() {
  DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 \
    -o Dpkg::Options::=--force-unsafe-io -qq -y --no-install-recommends install "$@" </dev/null &&
    sync
}

# ensure_packages <name>...: installs what is missing when run by root; another user is told what
# to ask for. Says nothing when everything is there. The package lists are fetched only after a
# first try without them. Without apt it only names the packages, and CMake reports what is missing.
ensure_packages() {
  if ! command -v apt-get >/dev/null; then
    say "This system has no apt, so nothing is installed. It needs its equivalents of: $*"
    return 0
  fi
  local -a missing
  mapfile -t missing < <(missing_packages "$@")
  [ "${#missing[@]}" -gt 0 ] || return 0
  if [ "$(id -u)" -ne 0 ]; then
    say "These Debian packages are missing; as root:"
    say "  apt-get install ${missing[*]}"
    return 1
  fi
  say "Installing ${missing[*]}"
  local log
  log=$(mktemp)
  if apt_install "${missing[@]}" >"$log" 2>&1; then
    rm -f "$log"
    return 0
  fi
  apt-get -o DPkg::Lock::Timeout=300 -qq update >>"$log" 2>&1 || true
  if apt_install "${missing[@]}" >>"$log" 2>&1; then
    rm -f "$log"
    return 0
  fi
  tail -n 20 "$log" >&2
  rm -f "$log"
  say "apt-get could not install: ${missing[*]}"
  return 1
}

# Installs the ESLint that tests/tidy pins, because Debian's can't parse today's JavaScript.
install_eslint() {
  mkdir -p "$root/build/eslint" &&
    cp "$root"/tests/tidy/package{,-lock}.json "$root/build/eslint" &&
    npm ci --prefix "$root/build/eslint" --no-audit --no-fund --ignore-scripts
}

# is_at_least <version> <command>...: judges the first version number that the command prints.
is_at_least() {
  [[ $("${@:2}" 2>/dev/null) =~ [0-9]+(\.[0-9]+)* ]] &&
    printf '%s\n' "$1" "${BASH_REMATCH[0]}" | sort --check=quiet --version-sort
}

# A compiler that CXX names is left to CMake's own check.
ensure_toolchain() {
  if is_at_least 4.4 cmake --version &&
    { [ -n "${CXX-}" ] || is_at_least 16 c++ -dumpversion; }; then
    return 0
  fi
  "$root/scripts/toolchain" && hash -r
}

# configure <preset>: runs CMake when the build directory is new, half made, made for another
# checkout, older than the presets, or in CI without -Werror. Ninja does the rest
# when a CMakeLists.txt changes.
configure() {
  local dir="$root/build/$1"
  ensure_toolchain || return 1
  if [ -f "$dir/CMakeCache.txt" ] &&
    ! grep -qxF "CMAKE_HOME_DIRECTORY:INTERNAL=$root" "$dir/CMakeCache.txt"; then
    rm -rf "$dir"
  fi
  if [ -n "${QUORIS_CI-}" ] &&
    ! grep -qsxF "QUORIS_WERROR:BOOL=$QUORIS_CI" "$dir/CMakeCache.txt"; then
    rm -f "$dir/build.ninja"
  fi
  if [ ! -f "$dir/build.ninja" ] || [ "$root/CMakePresets.json" -nt "$dir/build.ninja" ]; then
    if command -v ccache >/dev/null; then
      export CMAKE_CXX_COMPILER_LAUNCHER=ccache
    fi
    (cd "$root" && cmake --fresh --preset "$1") || return 1
    touch "$dir/build.ninja"
  fi
}

# build_preset <preset> <target>...: with ccache, checkouts share what they have compiled.
build_preset() {
  local preset=$1
  shift
  export CCACHE_BASEDIR=$root CCACHE_NOHASHDIR=yes
  # Huge pages for its heap make the compiler faster.
  configure "$preset" && GLIBC_TUNABLES=glibc.malloc.hugetlb=1 \
    cmake --build "$root/build/$preset" -j "$jobs" --target "$@"
}

# Adds the unit tests' targets to build/release. The server's objects stay up to date.
configure_release_tests() {
  configure release && cmake -DQUORIS_TEST_TARGETS=ON "$root/build/release"
}
