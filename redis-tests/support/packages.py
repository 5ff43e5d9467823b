"""The Debian packages of this release and of the previous one."""

import functools
import os
import pathlib
import subprocess
import unittest

from support.bare_debian import run
from support.harness import QUORIS, ROOT, need_quoris
from support.releases import PREVIOUS_COMMIT, PREVIOUS_RELEASE, older_release

PACKAGING_S = 600  # compressing the debug symbols takes minutes on a busy machine
# The steps of that release's scripts/package that decide how its package runs and upgrades.
PACK_PREVIOUS = r"""
cd "$1/scripts/package.d"
tree=$1/quoris units=$1/quoris/lib/systemd/system
install -D --strip "$2" "$tree/usr/bin/quoris"
install -D -m 644 quoris.conf "$tree/etc/quoris/quoris.conf"
install -D -m 644 quoris.logrotate "$tree/etc/logrotate.d/quoris"
install -D -m 644 quoris.service "$units/quoris.service"
sed -f instance.sed quoris.service >"$units/quoris@.service"
sed -f backup.sed quoris.service >"$units/quoris-backup@.service"
install -D -t "$tree/DEBIAN" p*inst p*rm
find "$tree/etc" -type f -printf '/etc/%P\n' >"$tree/DEBIAN/conffiles"
install -D /dev/null debian/control
libraries=$(dpkg-shlibdeps -O -l"/usr/lib/$(dpkg-architecture -q DEB_HOST_MULTIARCH)" \
  "$tree/usr/bin/quoris" | sed -n 's/^shlibs:Depends=//p')
sed -e "s/@version@/$3/; s/@architecture@/$(dpkg --print-architecture)/; /@size@/d" \
  -e "s/@libraries@/$libraries/; s/@maintainer@/Tests/" control >"$tree/DEBIAN/control"
dpkg-deb --root-owner-group -Znone --build "$tree" "$4"
"""


@functools.cache
def products():
    """The paths of the files that scripts/package has made of the program that is tested."""
    need_quoris()
    build = os.path.dirname(QUORIS)
    if not os.path.exists(os.path.join(build, "cmake_install.cmake")):
        raise unittest.SkipTest(f"{build} is no build directory")
    output = run(os.path.join(ROOT, "scripts/package"), "--build", build, within_s=PACKAGING_S)
    paths = output.splitlines()[-4:]
    return dict(zip(("debug tarball", "tarball", "debug deb", "deb"), paths))


def package():
    return products()["deb"]


def previous_package(folder):
    """Packs the previous release's server with that release's settings, units and scripts."""
    archive = subprocess.check_output(
        ["git", "-C", ROOT, "archive", PREVIOUS_COMMIT, "scripts/package.d"])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    deb = str(pathlib.Path(folder, f"quoris_{PREVIOUS_RELEASE}.deb"))
    run("sh", "-ec", PACK_PREVIOUS, "sh", folder, older_release(), PREVIOUS_RELEASE, deb)
    return deb
