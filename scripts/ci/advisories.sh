#!/usr/bin/env bash
# usage: scripts/ci/advisories.sh cargo|npm|pip
# Fails if a dependency has a security advisory, or if the advisories cannot be fetched. Checks every lock and requirements file first.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
cd "$WAGGLE_ROOT"
failed=()
case ${1:-} in
    cargo)
        use_toolchain
        scripts/cargo-deny.sh check advisories || failed+=(Cargo.lock)
        ;;
    npm)
        for lock in $(git ls-files '*package-lock.json'); do
            echo "== $lock"
            npm audit --package-lock-only --prefix "$(dirname "$lock")" || failed+=("$lock")
        done
        ;;
    pip)
        use_python_tools
        # Without --strict, a package that cannot be looked up would pass.
        echo "== python/pyproject.toml"
        pip-audit --strict --progress-spinner off python || failed+=(python/pyproject.toml)
        for requirements in $(git ls-files '*requirements*.txt'); do
            echo "== $requirements"
            pip-audit --strict --progress-spinner off --requirement "$requirements" || failed+=("$requirements")
        done
        ;;
    *) fail "usage: scripts/ci/advisories.sh cargo|npm|pip" ;;
esac
[ ${#failed[@]} = 0 ] || fail "these have an advisory, or could not be checked: ${failed[*]}"
