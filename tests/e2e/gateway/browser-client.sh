#!/usr/bin/env bash
# A page in Chromium, with the modules of the package as they are, asks and serves an agent in C through a gateway.
# shellcheck source=tests/e2e/gateway/clients.sh
. "$(dirname "$0")/clients.sh"
# shellcheck source=tests/e2e/console/browser.sh
. "$source_root/tests/e2e/console/browser.sh"

place_of[r]=desk
start_dev 8443 tls 'origins: ["http://127.0.0.1:8000"]'
start_peer

mkdir "$work/site"
cp "$clients/clients_page.js" "$work/site"
ln -s "$sdk" "$work/site/node_modules"
echo '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">
<script type="module" src="clients_page.js"></script>' >"$work/site/index.html"
start_in desk site /usr/bin/python3 -u -m http.server --bind 127.0.0.1 --directory "$work/site" 8000
wait_for logged site Serving

key=$(openssl pkey -in "$work/gateway.key" -pubout -outform der | openssl dgst -sha256 -binary | base64)
start_browser "--ignore-certificate-errors-spki-list=$key"
settings="${url_of[g]},$(make_pass page --offer 'page/*')"
visit "http://127.0.0.1:8000/?30000#$settings"
check "the page gets a reply" shows '#reply' grüße
check "and a stream" shows '#words' a+b+c
check "it sends a Blob in parts" shows '#count' 3000000
check "it offers a capability" shows '#state' serving
is "and answers" "$(printf hello | peer_asks @page/upper)" HELLO
check "the browser has no complaint" prints '' browser_errors

visit "http://localhost:8000/?500#$settings"
check "a page of another origin cannot connect" shows '#state' unreachable
stop_browser
finish
