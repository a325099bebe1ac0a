#!/bin/sh
# A container engine with Compose. Its state is in its own directory: `tags/HASH` has the ID of a name,
# and `images/ID` has an image. A build adds the files of the context to `/srv` of `base.tar`. Each build
# has another ID, as it does with an attestation.
set -eu
cd "$(dirname "$0")"
echo "$*" >>calls
entry() { echo "tags/$(echo "${1%:latest}" | sha256sum | cut -c-16)"; }
for last; do :; done

case "$1 ${2:-}" in
"version " | "compose version") ;;
"compose -f")
    cat >file.json
    { cat file.json; echo; env | grep ^SQUALL_BUILD_ || true; } >>builds
    field() { sed "s/.*\"$last\":{\"\(build\|image\)/\1/" file.json | grep -o "\"\?$1\":\"[^\"]*" | head -1 | sed 's/.*":"//'; }
    id=$(wc -l <calls | sha256sum | cut -c-64)
    mkdir -p tags "images/$id"
    tar -xf base.tar -C "images/$id"
    tar -rf "images/$id/layer.tar" -C "$(field context)" --sort=name --mtime=@0 --mode=755 --transform='s,^\.,srv,' .
    layer=$(sha256sum <"images/$id/layer.tar" | cut -c-64)
    sed -i "s/sha256:[0-9a-f]*/sha256:$layer/" "images/$id/config.json"
    echo "{\"Id\": \"$id\", \"Os\": \"linux\", \"Architecture\": \"ARCH\", \"RootFS\": {\"Layers\": [\"sha256:$layer\"]}, \"RepoTags\": []}" >"images/$id/inspect"
    echo "$id" >"$(entry "$(field image)")"
    echo "$id" >"$(entry "sha256:$id")"
    ;;
"image inspect")
    test -e "$(entry "$last")" || { echo "No such image" >&2; exit 1; }
    id=$(cat "$(entry "$last")")
    if [ "$(grep -lx "$id" tags/* | wc -l)" -gt 1 ]; then sed 's/\[\]/["tag"]/' "images/$id/inspect"; else cat "images/$id/inspect"; fi
    ;;
"image ls") cat listed 2>/dev/null || true ;;
"image rm") ;;
"tag "*) cp "$(entry "$2")" "$(entry "$3")" ;;
"save "*) tar -cC "images/$(cat "$(entry "$last")")" manifest.json config.json layer.tar ;;
*) exit 1 ;;
esac
