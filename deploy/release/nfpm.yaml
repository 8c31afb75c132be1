# The Debian package. dist.sh sets the variables and stages the files.
name: ballast
version: ${VERSION}
arch: ${ARCH}
section: admin
maintainer: Ballast
description: Load manager for Apache Pulsar
depends: [passwd]
contents:
  - {src: "${FILES}/ballast", dst: /usr/bin/ballast, expand: true}
  - {src: "${FILES}/deploy/systemd/ballast.conf", dst: /etc/ballast/ballast.conf, type: config|noreplace, expand: true}
  - {src: "${FILES}-doc", dst: /usr/share/doc/ballast, type: tree, expand: true}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/ballast/copyright, expand: true}
  - {src: ballast.service, dst: /usr/lib/systemd/system/ballast.service}
  - {src: ballast-watchdog.service, dst: /usr/lib/systemd/system/ballast-watchdog.service}
  - {src: ballast-watchdog.timer, dst: /usr/lib/systemd/system/ballast-watchdog.timer}
scripts:
  postinstall: deb-postinst.sh
  preremove: deb-prerm.sh
