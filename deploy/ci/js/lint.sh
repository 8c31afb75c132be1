#!/usr/bin/env bash
# Lints and type-checks the dashboard's scripts. Needs Node.js 26 and npm.
set -euo pipefail
cd "$(dirname "$0")/../../.."

# These scripts have no JSDoc types and are not checked. Never add to the list.
untyped=" app brokers bundles decisions gate heat lib map now plan rows "

work=.cache/lint-js
rm -rf "$work/static"
mkdir -p "$work/static"
cp deploy/ci/js/{package.json,eslint.config.js} "$work"
checked=()
for script in internal/ui/dashboard/static/*.js; do
  name=$(basename "$script" .js)
  if [[ $untyped == *" $name "* ]]; then
    { echo '// @ts-nocheck'; cat "$script"; } >"$work/static/$name.js"
  else
    cp "$script" "$work/static"
    checked+=("static/$name.js")
  fi
done

cd "$work"
npm install --engine-strict --loglevel=error --no-audit --no-fund --ignore-scripts
node_modules/.bin/eslint --max-warnings 0 "${checked[@]}"
node_modules/.bin/tsc --noEmit --allowJs --checkJs --strict --skipLibCheck --target esnext --module nodenext \
  "${checked[@]}"
