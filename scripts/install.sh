#!/usr/bin/env bash
# usage: scripts/install.sh BINARY [PREFIX]
# Installs the binary with its man pages and shell completions. Its symbol table stays, for backtraces and profiles.
# PREFIX defaults to /usr/local for root and to ~/.local for other users.
set -euo pipefail
binary=${1:?usage: install.sh BINARY [PREFIX]}
prefix=${2:-$([ "$(id -u)" = 0 ] && echo /usr/local || echo "$HOME/.local")}
umask 022

mkdir -p "$prefix/bin"
install -m 0755 "$binary" "$prefix/bin/waggle"
strip -S "$prefix/bin/waggle"
# The original Waggle may have installed programs of these names.
for name in waggle-mcp transcript-extractor; do
    link=$prefix/bin/$name
    if [ ! -e "$link" ] && [ ! -L "$link" ]; then
        ln -s waggle "$link"
    elif [ "$(readlink "$link")" != waggle ]; then
        echo "kept $link, which is another program; to replace it: ln -sf waggle '$link'" >&2
    fi
done
"$binary" man-pages "$prefix/share/man/man1"
for entry in bash:bash-completion/completions/waggle zsh:zsh/site-functions/_waggle fish:fish/vendor_completions.d/waggle.fish; do
    file=$prefix/share/${entry#*:}
    mkdir -p "$(dirname "$file")"
    "$binary" completions "${entry%%:*}" > "$file"
done

echo "installed $prefix/bin/waggle"
case ":$PATH:" in
    *":$prefix/bin:"*) ;;
    *) echo "add $prefix/bin to your PATH" ;;
esac
