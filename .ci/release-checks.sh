# The sections that `.ci/run --all` adds. That script sources this file.

# from_conda NAME PACKAGE...: installs the packages into $work/NAME. Without micromamba, prints the reason and returns 1.
from_conda() {
  if ! command -v micromamba >/dev/null; then
    echo "SKIPPED: micromamba is not installed, so the tests with ${*:2} do not run."
    return 1
  fi
  micromamba create --quiet --yes --prefix "$work/$1" --override-channels -c conda-forge "${@:2}" >/dev/null || exit 1
}

section 'Debian policy'
check lintian --fail-on error release/*.deb 2>/dev/null

section 'systemd-resolved'
# Installing this package would replace the machine's /etc/resolv.conf, so the package is only unpacked.
if [ ! -x /lib/systemd/systemd-resolved ]; then
  download_resolved() { (cd "$work" && apt-get download -qq "systemd-resolved$1"); }
  # The program uses systemd's private library, so prefer the version of the installed systemd.
  download_resolved "=$(dpkg-query -W -f '${Version}' systemd)" || { as_root apt-get update -qq && download_resolved ''; }
  export SYSTEMD_RESOLVED_ROOT="$work/resolved"
  dpkg -x "$work"/systemd-resolved_*.deb "$SYSTEMD_RESOLVED_ROOT"
fi

section 'Consul and its clients'
# These programs stay off the PATH, where they would hide Debian's promtool.
if [ -z "${REEVE_CONSUL_TOOLS:-}" ] && from_conda consul traefik prometheus consul=1.7.3; then
  export REEVE_CONSUL_TOOLS="$work/consul/bin"
fi

section 'Slow tests with live clusters'
REEVE_REQUIRE_INTEROP=1 check_tests slow npm test -- --project=slow

for version in 11 13; do
  section "The README's cluster on Debian $version"
  REEVE_LAB_SYSTEM="Debian $version" check_tests "debian-$version" npm test -- test/e2e/install/readme-cluster.test.ts
done

section 'Options of the role on the current Ansible'
# Ansible 2.19 changed how templates are evaluated, and Debian 12 has 2.14.
if from_conda ansible 'ansible-core>=2.19'; then
  PATH="$work/ansible/bin:$PATH" check_tests ansible npx vitest run test/e2e/install/ansible-options.slow.test.ts
fi

section 'npm test as an ordinary user'
REEVE_TEST_REPORT="$work/user.json" check .ci/test-as-user --project={fast,mocking,heavy,smoke}
# A skipped run writes no report.
[ ! -e "$work/user.json" ] || reports+=("$work/user.json")

section 'Memory during ten busy minutes'
check npm run --silent bench -- soak

section 'Demo'
check npm run --silent demo
