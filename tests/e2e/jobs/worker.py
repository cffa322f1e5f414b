"""Serves jobs whose payload is an action and its argument. Usage: worker.py FILE CAPABILITY SLOTS"""
import asyncio
import os
import signal
import sys
import time

import sluice


async def handle(message):
    action, _, argument = message.text.partition(" ")
    if action == "unique":
        await asyncio.sleep(0.01)
        return f"{argument} {os.urandom(8).hex()}"
    print("ran", message.text[:100])
    if action == "sleep":
        await asyncio.sleep(float(argument))
    elif action == "block":
        time.sleep(float(argument))
    elif action == "crash":
        await asyncio.sleep(0.5)
        os._exit(1)
    elif action == "until":
        while not os.path.exists(argument):
            await asyncio.sleep(0.05)
    elif action == "resume":
        if checkpoint := await message.job.load():
            return checkpoint
        await message.job.save("half")
        print("saved")
        await asyncio.Event().wait()
    return argument


async def main():
    async with sluice.Agent(sys.argv[1]) as agent:
        agent.serve(sys.argv[2], parallel=int(sys.argv[3]))(handle)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: asyncio.ensure_future(agent.drain()))
        await agent.ready()
        print("serving")
        await agent.run()

asyncio.run(main())
