#!/usr/bin/env bash
# Installs what the tests need, if it is missing: from Debian a Docker engine, a browser, shellcheck and Prometheus;
# from conda-forge a Kubernetes control plane, Helm 3 and Helm 4. Go, the JDK, Maven and Node.js must be there already,
# because Debian's are too old.
set -euo pipefail

tools=/opt/ballast-kubernetes # integration/controlplane looks here before the PATH

have() { command -v "$1" >/dev/null; }
need() { have "$1" || packages+=("${@:2}"); }
apt_install() { apt-get install -y -qq --no-install-recommends "$@" >/dev/null; }

# require PROGRAM VERSION: exits unless the PATH has the program in that version or a newer one.
require() {
  local found
  found=$("$1" --version 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) || true
  printf '%s\n' "$2" "${found:-0}" | sort -CV && return
  echo "$1 is ${found:-missing}: put version $2 or newer on the PATH" >&2
  exit 1
}

# Installing the package would start a Prometheus, so it is only unpacked. Before Debian 13 it has promtool too.
install_prometheus() (
  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  chown _apt "$scratch"
  cd "$scratch"
  apt-get download -qq prometheus
  dpkg-deb -x prometheus_*.deb .
  have prometheus || install usr/bin/prometheus /usr/local/bin/
  have promtool || apt_install promtool 2>/dev/null || install usr/bin/promtool /usr/local/bin/
)

install_debian_packages() {
  packages=()
  need dockerd docker.io
  need iptables iptables
  need tc iproute2 # to limit the links of brokers
  need make make
  need curl curl # for the preStop hook
  need shellcheck shellcheck
  need gcc gcc libc6-dev # for the race detector
  need chromium chromium fonts-dejavu-core # for the dashboard tests
  local missing=("${packages[@]}")
  have prometheus || missing+=(prometheus)
  have promtool || missing+=(promtool)
  [ ${#missing[@]} -gt 0 ] || return 0
  if [ "$(id -u)" != 0 ] || ! have apt-get; then
    echo "missing: ${missing[*]}; install them, or run this as root on Debian" >&2
    exit 1
  fi
  echo "installing ${missing[*]}" >&2
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  apt_install "${packages[@]}"
  have docker || apt_install docker-cli # a separate package since Debian 13
  if ! have prometheus || ! have promtool; then install_prometheus; fi
}

# conda_install PREFIX PACKAGE...: replaces PREFIX with an environment of these packages.
conda_install() {
  if [ "$(id -u)" != 0 ] || ! have micromamba; then
    echo "missing: ${*:2}; put the programs on the PATH (Helm as helm3 and helm4)," \
      "or install micromamba and run this as root" >&2
    exit 1
  fi
  echo "installing ${*:2} in $1" >&2
  micromamba create -y -q -p "$1" --override-channels -c conda-forge "${@:2}" >/dev/null
}

install_control_plane() {
  local program
  for program in etcd kube-apiserver kube-controller-manager kubectl helm; do
    [ -x "$tools/bin/$program" ] || have "$program" ||
      conda_install "$tools" kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm etcd
  done
}

# Helm 3 and 4 merge changes differently, and the Kubernetes guide must hold for both.
install_helm() {
  local major
  for major in 3 4; do
    if [ -x "$tools/bin/helm$major" ] || have "helm$major"; then continue; fi
    conda_install "$tools-helm$major" "kubernetes-helm=$major"
    mkdir -p "$tools/bin"
    ln -sf "$tools-helm$major/bin/helm" "$tools/bin/helm$major"
  done
}

require javac 25
require mvn 3.10
require node 26 # for the accessibility test and make lint-js
install_debian_packages
install_control_plane
install_helm
