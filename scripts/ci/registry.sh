#!/usr/bin/env bash
# usage: [RELEASE_TAG=v1.2.3] scripts/ci/registry.sh pypi|npm|helm|image PACKAGES
# Uploads one package of a release to its registry, if there is a tag and that registry's credential is set. docs/develop/compatibility.md
# names the variables.
set -euo pipefail
# shellcheck source=scripts/ci/common.sh
source "$(dirname "$0")/common.sh"
usage="usage: scripts/ci/registry.sh pypi|npm|helm|image PACKAGES"
[ $# = 2 ] || fail "$usage"
case $1 in
    pypi) credential=PYPI_TOKEN ;;
    npm)
        credential=NPM_TOKEN
        # As a trusted publisher, npm exchanges the workflow's identity for a token of its own.
        if [ "${NPM_TRUSTED_PUBLISHER:-}" = true ]; then
            credential=ACTIONS_ID_TOKEN_REQUEST_TOKEN
        fi
        ;;
    helm) credential=HELM_PASSWORD ;;
    image) credential=IMAGE_PASSWORD ;;
    *) fail "$usage" ;;
esac
for name in RELEASE_TAG "$credential"; do
    if [ -z "${!name:-}" ]; then
        echo "Nothing is uploaded for $1, because $name is not set."
        exit
    fi
done
version=$("$WAGGLE_ROOT/scripts/ci/version.sh")
# It holds the sign-ins, which must not stay on the machine.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

case $1 in
    pypi)
        wheel=$(find_one "$2" 'waggle_agent-*.whl')
        use_python_tools
        TWINE_USERNAME=__token__ TWINE_PASSWORD=$PYPI_TOKEN twine upload --non-interactive --disable-progress-bar \
            ${PYPI_URL:+--repository-url "$PYPI_URL"} "$wheel"
        ;;
    npm)
        package=$(find_one "$2" "waggle-agent-$version.tgz")
        registry=${NPM_URL:-$(npm config get registry)}
        registry=${registry%/}/
        if [ "$credential" = NPM_TOKEN ]; then
            npm=(npm)
            # npm expands the variable itself, so the token is in no file and no command line.
            # shellcheck disable=SC2016
            printf '%s:_authToken=${NPM_TOKEN}\n' "${registry#*:}" > "$work/npmrc"
        else
            # Trusted publishing needs npm 11.5.1 and Node 22.14, which are newer than a runner's own.
            PATH=$("$WAGGLE_ROOT/scripts/node22.sh"):$PATH
            npm=(npm exec --yes --package npm@11.19.1 -- npm)
            : > "$work/npmrc"
        fi
        # A release candidate must not become what `npm install` takes.
        channel=latest
        if [[ $version == *-* ]]; then
            channel=next
        fi
        "${npm[@]}" publish --userconfig "$work/npmrc" --registry "$registry" --tag "$channel" "$package"
        ;;
    helm)
        chart=$(find_one "$2" "waggle-$version.tgz")
        [[ ${HELM_URL:-} == oci://* ]] || fail "HELM_PASSWORD is set, so HELM_URL must name a registry, such as oci://ghcr.io/acme/charts"
        use_helm
        export HELM_REGISTRY_CONFIG=$work/helm.json
        host=${HELM_URL#oci://}
        helm registry login "${host%%/*}" --username "${HELM_USERNAME:?it is needed with HELM_PASSWORD}" --password-stdin <<< "$HELM_PASSWORD"
        helm push "$chart" "$HELM_URL"
        ;;
    image)
        image=$(image_name)
        log_in_for_image "${image:?set IMAGE}"
        docker buildx imagetools create --tag "$image:$version" "$image:v$version"-{amd64,arm64}
        ;;
esac
