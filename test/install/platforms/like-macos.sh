#!/bin/bash
# Runs a command on Linux with the code paths of macOS: priv/ringnode is ringnode_portable, and
# /proc is empty. It needs root for these mounts, which are private to the command.
#
#   like-macos.sh BUILD_FOLDER COMMAND...
set -euo pipefail
cd "$(dirname "$0")/../../.."
[ -n "${HAS_OWN_MOUNTS:-}" ] ||
  HAS_OWN_MOUNTS=1 exec unshare --mount test/install/platforms/like-macos.sh "$@"
build=$(realpath "$1")
own=$build/like-macos
shift

# Two tools get /proc back: ps, and the unshare that starts the tests' PostgreSQL. The ps of macOS
# gives the state of any thread that runs, hence -L.
mkdir -p "$own/proc" "$own/bin"
for tool in ps unshare; do
  cat >"$own/bin/$tool" <<END
#!/bin/sh
[ "\$2" != state= ] || set -- -L "\$@"
exec $(command -v unshare) --mount sh -c 'mount --rbind "$own/proc" /proc && exec "\$0" "\$@"' \
  $(command -v "$tool") "\$@"
END
  chmod +x "$own/bin/$tool"
done

mount --bind "$build/cnode/program/cli/ringnode_portable" priv/ringnode
mount --rbind /proc "$own/proc"
mount -t tmpfs none /proc
PATH=$own/bin:$PATH SUPERVISORRING_NO_BUILD=1 exec "$@"
