#!/bin/sh
# The parts of the dashboard that need no browser, by Node's own test runner: dashboard/test/.
cd "$(dirname "$0")/../.." || exit 1
[ -d dashboard/node_modules/esbuild ] || { echo "ok parts # SKIP the dashboard was built without npm"; exit 0; }
out=build/dashboard/test.mjs
globals="const nothing = { getItem: () => null, setItem() {}, removeItem() {} };
globalThis.sessionStorage = globalThis.localStorage = nothing; globalThis.location = { hash: '', origin: '' };
globalThis.addEventListener = globalThis.removeEventListener = () => {}; globalThis.document = { documentElement: { dataset: {} } };
if (!globalThis.navigator) globalThis.navigator = { language: 'en' };"
node dashboard/node_modules/esbuild/bin/esbuild dashboard/test/parts.test.ts --bundle --platform=node --format=esm --jsx=automatic \
    --jsx-import-source=preact --loader:.css=empty --external:@novnc/novnc --log-level=warning --banner:js="$globals" --outfile="$out" || exit 1
LANG=C exec node --test-reporter=tap "$out"
