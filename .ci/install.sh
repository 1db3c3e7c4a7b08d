# Installs the servers and programs that the tests need. ./verify sources this file, and sets $plain, $module, say and die.

# Each row has a scope, a program to check for, and its package. `tests`: every level. `faults`: every level but plain ./verify.
packages='
tests   ps            procps
tests   postgres      postgresql
tests   redis-server  redis-server
tests   etcd          etcd-server
tests   etcdctl       etcd-client
tests   openssl       openssl
faults  mariadbd      mariadb-server
faults  setsid        util-linux
faults  script        bsdutils
faults  dash          dash
faults  bash          bash
faults  pgbouncer     pgbouncer
faults  dnsmasq       dnsmasq-base
faults  chromium      chromium
faults  faketime      faketime
faults  git           git
faults  curl          curl
faults  cc            gcc
faults  cc            libc6-dev
'

uses='tests|faults'
[ -z "$plain" ] || uses=tests

# --- System packages
# Debian keeps PostgreSQL's server programs in a versioned directory. Other servers are in /usr/sbin, which is only on
# root's PATH.
there() {
    command -v "$1" >/dev/null 2>&1 && return
    for each in /usr/lib/postgresql/*/bin/"$1" /usr/sbin/"$1"; do
        [ ! -x "$each" ] || return 0
    done
    return 1
}
missing() {
    printf '%s' "$packages" | grep -E "^($uses) " | while read -r _ program package; do
        there "$program" || echo "$package"
    done | sort -u | paste -sd ' ' -
}
debian_packages() {
    dpkg-query -W -f '${db:Status-Status} ${binary:Package}\n' | sed -E '/^(not-installed|config-files) /d; s/.* //'
}
# Debian enables each service that it installs. This disables those of the new packages, and no others.
after_install() {
    [ -z "$policy" ] || rm -f "$policy"
    debian_packages | grep -vxF "$before" | xargs -r dpkg -L | while read -r file; do
        case $file in
        /etc/init.d/?*) update-rc.d "${file##*/}" disable || : ;;
        */systemd/system/*/*) ;;
        */systemd/system/?*) find /etc/systemd/system -type l -lname "*/systemd/system/${file##*/}" -delete || : ;;
        esac
    done >>"$install_log" 2>&1
}
install_log=target/install.log
install=$(missing)
if [ -n "$install" ]; then
    apt_get='apt-get -y -q --no-install-recommends -o DPkg::Lock::Timeout=300'
    # The package would create and start a cluster, but the tests start their own servers.
    clusters=/etc/postgresql-common/createcluster.conf
    no_cluster='create_main_cluster = false'
    case " $install " in
    *' postgresql '*) [ -e "$clusters" ] && postgres='' || postgres=postgresql-common ;;
    *) postgres='' ;;
    esac
    if ! command -v apt-get >/dev/null 2>&1; then
        die "missing packages; install them with your system's package manager: $install"
    elif [ "$(id -u)" != 0 ]; then
        die "missing: $install. Run this line, then retry (the tests do not need the services that it may start):
    sudo apt-get update &&${postgres:+ sudo apt-get install -y --no-install-recommends $postgres && echo '$no_cluster' | sudo tee -a $clusters &&} sudo apt-get install -y --no-install-recommends $install"
    fi
    mkdir -p target
    say "installing $install; the log is $install_log"
    export DEBIAN_FRONTEND=noninteractive
    before=$(debian_packages)
    # With an empty list, every package would count as new.
    [ -n "$before" ] || die "dpkg-query lists no packages; install these yourself: $install"
    # policy-rc.d keeps Debian from starting the installed servers. An existing policy is left alone: a server on its
    # default port does not disturb the tests.
    policy=/usr/sbin/policy-rc.d
    [ ! -e "$policy" ] || policy=''
    trap 'after_install' EXIT
    trap 'exit 130' INT TERM HUP
    if [ -n "$policy" ]; then
        printf '#!/bin/sh\nexit 101\n' >"$policy"
        chmod 755 "$policy"
    fi
    # The package list may be missing on a new machine, or out of date.
    {
        $apt_get install --simulate $install >/dev/null 2>&1 || $apt_get update
        if [ -n "$postgres" ]; then
            $apt_get install $postgres || { $apt_get update && $apt_get install $postgres; }
            echo "$no_cluster" >>"$clusters"
        fi
        $apt_get install $install || { $apt_get update && $apt_get install $install; }
    } >"$install_log" 2>&1 || {
        tail -n 20 "$install_log" >&2
        die "apt-get could not install $install"
    }
    after_install
    trap - EXIT INT TERM HUP
    install=$(missing)
    [ -z "$install" ] || die "installed, but its programs are not on the PATH: $install"
fi

# --- MySQL and MongoDB, which Debian does not package
# Arguments: the variable that names the folder, the folder, the program and the package.
from_conda() {
    if [ ! -x "$2/bin/$3" ]; then
        command -v micromamba >/dev/null 2>&1 ||
            die "these tests need $3. Install micromamba, or set $1 to a folder that has bin/$3."
        [ ! -e "$2" ] || die "'$2' has no bin/$3. Remove it, or correct $1."
        say "installing $4 in $2"
        micromamba create -y -q -p "$2" -c conda-forge "$4" || die "micromamba could not install $4"
    fi
}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/mortise-test
case $plain:$module in
: | :lock-jdbc | :extras/lock-cli | :examples/programs | :extras/lock-spring-boot-starter | :extras/acceptance)
    from_conda MORTISE_TEST_MYSQL "${MORTISE_TEST_MYSQL:-$cache/mysql}" mysqld mysql-server=8
    ;;
esac
case $plain:$module in
: | :extras/lock-mongodb | :extras/lock-cli | :extras/acceptance)
    from_conda MORTISE_TEST_MONGODB "${MORTISE_TEST_MONGODB:-$cache/mongodb}" mongod mongodb=8
    ;;
esac
