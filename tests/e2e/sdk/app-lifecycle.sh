#!/usr/bin/env bash
# The lifespan of an App in Python and TypeScript, and `sluice run --reload`, on a development router.
sdk=$("$(dirname "$0")/../../../scripts/npm-modules" --sdk) # The scenario has no network later.
# shellcheck source=tests/e2e/router.sh
. "$(dirname "$0")/../router.sh"
library=$(program libsluice-agent.so.0)
start dev "$sluice" dev --dir "$work/dev"
eval "$("$sluice" dev --dir "$work/dev" --env --timeout 60)"
export PYTHONPATH=$source_root/include/sdk/python SLUICE_AGENT_LIBRARY=$library PYTHONUNBUFFERED=1
export PYTHONPYCACHEPREFIX=$work/bytecode
unset PYTHONDONTWRITEBYTECODE
mkdir -p "$work/project/texts"
cd "$work/project"
ln -s "$sdk" node_modules
mkfifo release

echo 'WORD = "one"' >texts/words.py
cat >shop.py <<'END'
import contextlib, sluice
from texts.words import WORD

@contextlib.asynccontextmanager
async def lifespan(app):
    assert WORD, "no word"
    print("event: opened")
    yield
    print("event: closed")

app = sluice.App(lifespan=lifespan)
app.serve("word")(lambda: WORD)

@app.serve("held")
def held() -> str:
    print("event: called\n", end="")  # One write, because the main thread also prints.
    text = open("release").read()
    print("event: returned\n", end="")
    return text
END
# A call and a signal can both arrive before the router has confirmed all capabilities.
cat >starting.py <<'END'
import asyncio, sluice
from shop import app

sluice.Agent.ready = lambda agent: asyncio.Event().wait()
END
cat >shop.mjs <<'END'
import {readFile} from 'node:fs/promises';
import {App} from 'sluice-agent';
const app = new App({async *lifespan() {
  console.log('event: opened');
  yield;
  console.log('event: closed');
}});
app.serve('held', {}, () => {
  console.log('event: called');
  return readFile('release').finally(() => console.log('event: returned'));
});
await app.run(process.argv[2]);
END

events() { sed -n 's/^event: //p' "$work/$1.log" | xargs; }
call() { "$sluice" ask "$1" --data '' --wait 60 --timeout 60; }
hold() {
  call @held >"$work/$1-caller.log" 2>&1 &
  wait_for logged "$1" 'event: called'
}
check_lifespan() { # NAME COMMAND...
  start "$@"
  hold "$1"
  kill "${pid_of[$1]}"
  wait_for logged "$1" draining
  echo finished >release
  stop "$1" 0
  is "$1: the lifespan ends after the last call" "$exit_status $(events "$1")" '0 opened called returned closed'
  check "$1: the caller gets its reply" logged "$1-caller" finished
  check "$1: a missing credentials file is an error" not to_log "$1-failed" "${@:2}" --file=absent
  is "$1: the lifespan also ends after that error" "$(events "$1-failed")" 'opened closed'
}
# shellcheck disable=SC2317  # check calls it.
to_log() { "${@:2}" >"$work/$1.log" 2>&1; }
check_lifespan python /usr/bin/python3 -m sluice run shop:app
check_lifespan starting /usr/bin/python3 -m sluice run starting:app
check_lifespan typescript node shop.mjs

start reloading /usr/bin/python3 -m sluice run shop:app --reload
hold reloading
echo 'WORD = "two"' >edited
touch -d "@$(stat -c %Y texts/words.py)" edited # The cached bytecode still appears to be valid.
mv edited texts/words.py
wait_for logged reloading 'words.py has changed'
echo finished >release
check "a call in progress survives a reload" wait_for logged reloading-caller finished
check "the changed module is imported again" wait_for prints two call @word
is "each version has its own lifespan" "$(events reloading)" 'opened called returned closed opened'
echo 'WORD = (' >texts/words.py
check "a syntax error is shown" wait_for logged reloading SyntaxError
echo 'WORD = ""' >texts/words.py
check "a failed lifespan is shown" wait_for logged reloading 'AssertionError: no word'
echo 'WORD = "three"' >texts/words.py
check "the next edit starts the app again" wait_for prints three call @word
echo 'import threading; threading.Thread(target=threading.Event().wait).start(); WORD = "four"' >texts/words.py
wait_for prints four call @word
echo 'WORD = "five"' >texts/words.py
check "a thread that never ends does not prevent a reload" wait_for prints five call @word
stop reloading
is "SIGTERM ends the runner" "$exit_status" 0

cat >blocked.py <<'END'
import signal, sluice, time

async def lifespan(app):
    while True:
        print("handler:", repr(signal.getsignal(signal.SIGTERM)))
        time.sleep(0.2)
    yield

app = sluice.App(lifespan=lifespan)
app.serve("word")(lambda: "")
END
start blocked /usr/bin/python3 -m sluice run blocked:app
wait_for logged blocked handler:
kill "${pid_of[blocked]}"
wait_for logged blocked SIG_DFL
stop blocked
is "a second signal ends an app that blocks its event loop" "$exit_status" 143
stop dev
finish
