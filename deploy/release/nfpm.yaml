# The Debian package. dist.sh sets the variables and stages the files.
name: ballast
version: ${VERSION}
arch: ${ARCH}
section: admin
maintainer: Ballast
description: Load manager for Apache Pulsar
contents:
  - {src: "${FILES}/ballast", dst: /usr/bin/ballast, expand: true}
  - {src: "${FILES}/deploy/systemd/ballast.conf", dst: /etc/ballast/ballast.conf, type: config|noreplace, expand: true}
  - {src: "${FILES}/deploy", dst: /usr/share/doc/ballast/deploy, type: tree, expand: true}
  - {src: "${FILES}/docs", dst: /usr/share/doc/ballast/docs, type: tree, expand: true}
  - {src: "${FILES}/balance", dst: /usr/share/doc/ballast/balance, type: tree, expand: true}
  - {src: "${FILES}/integration", dst: /usr/share/doc/ballast/integration, type: tree, expand: true}
  - {src: "${FILES}/internal", dst: /usr/share/doc/ballast/internal, type: tree, expand: true}
  - {src: "${FILES}/CONTRIBUTING.md", dst: /usr/share/doc/ballast/CONTRIBUTING.md, expand: true}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/ballast/LICENSE, expand: true}
  - {src: "${FILES}/README.md", dst: /usr/share/doc/ballast/README.md, expand: true}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/ballast/copyright, expand: true}
  - {src: ballast.service, dst: /usr/lib/systemd/system/ballast.service}
scripts:
  postinstall: deb-postinst.sh
  preremove: deb-prerm.sh
