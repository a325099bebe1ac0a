#!/usr/bin/env bash
# Builds echarts.min.js from npm, bundling the parts of Apache ECharts that echarts.js imports. Run it to upgrade
# ECharts, then check the page with sim/report/tests/page/run.sh.
#
# Requires node and npm. Works in target/echarts.
set -euo pipefail

echarts=6.1.0
esbuild=0.28.2

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../../../../.." && pwd)
work=$root/target/echarts

mkdir -p "$work"
npm install --prefix "$work" --no-audit --no-fund --no-save "echarts@$echarts" "esbuild@$esbuild"
# Every page embeds the library, so the bundle must include the licences.
banner="/*
Apache ECharts $echarts, licensed under the Apache License 2.0: https://www.apache.org/licenses/LICENSE-2.0
$(head -n 5 "$work/node_modules/echarts/NOTICE")

With zrender:
$(cat "$work/node_modules/zrender/LICENSE")
*/"
NODE_PATH=$work/node_modules "$work/node_modules/.bin/esbuild" "$here/echarts.js" --bundle --minify --format=iife \
    --global-name=echarts --target=es2020 --define:process.env.NODE_ENV='"production"' --legal-comments=none \
    --banner:js="$banner" --outfile="$here/echarts.min.js"
cp "$work/node_modules/echarts/LICENSE" "$here/LICENSE-echarts"
