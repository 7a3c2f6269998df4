#!/usr/bin/env bash
# usage: typescript/test.sh BINARY
# Builds and lints the package, and runs its tests and those of the last release against a server of their own.
# scripts/test-studio.sh installs the linters.
set -euo pipefail
binary=$(realpath "${1:?usage: test.sh BINARY}")
cd "$(dirname "$0")"
PATH=$(../scripts/node22.sh):$PATH
if ! cmp -s package-lock.json node_modules/.installed; then
    npm ci --no-audit --no-fund --loglevel error
    cp package-lock.json node_modules/.installed
fi
npm run --silent build
studio=../gateway/studio
"$studio/node_modules/.bin/eslint" --config "$studio/eslint.config.js" --ignore-pattern src/openapi.ts src tests
"$studio/node_modules/.bin/prettier" --check --print-width 120 '{src,tests}/*.ts' '!src/openapi.ts' ../docs/examples/*.mts
run_tests() { ../scripts/with-dev.sh "$binary" -- node --test --test-concurrency=1 --test-reporter=spec "$1"/tests/*.test.ts; }
run_tests .

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R package.json dist "$work"
ln -s "$PWD/node_modules" "$work"
awk '/^```/ { inside = /ts/; next } inside' ../docs/guide/typescript.md > "$work/guide.ts"
node_modules/.bin/tsc --strict --noEmit --skipLibCheck --module nodenext --target es2023 "$work/guide.ts"
echo "the tests of the last release"
../tests/compatibility/packages/unpack.sh "$work/released"
cp -R package.json tsconfig.json src dist "$work/released/typescript"
ln -s "$PWD/node_modules" "$work/released/typescript"
run_tests "$work/released/typescript"
