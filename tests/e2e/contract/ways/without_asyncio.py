"""The program of README.md with sluice.sync."""

import contextvars
import ctypes
import functools
import queue
import sys
import threading

import in_python as shared
import sluice
from lines import parse, say


def in_thread(function, *arguments):
    thread = threading.Thread(target=contextvars.copy_context().run, args=(function, *arguments), daemon=True)
    thread.start()
    return thread


class Program:
    def __init__(self, agent):
        self.agent = agent
        self.threads = {}  # by the id of their order
        self.jobs = {}

    def orders_of(self, job):
        return self.jobs.setdefault(job, queue.SimpleQueue())

    def call(self, order):
        arguments, options = (order["to"], shared.payload_of(order)), shared.options_of_call(order)
        reply = None
        try:
            if order["kind"] == "stream":
                for part in self.agent.stream(*arguments, **options):
                    shared.say_message("part", order, part)
            else:
                reply = getattr(self.agent, order["kind"])(*arguments, **options)
        except sluice.Error as error:
            shared.say_error("failed", order, error)
            return error
        except KeyboardInterrupt:
            return shared.say_cancelled(order)
        return shared.say_message("done", order, reply)

    def in_parts(self, message):
        job = shared.job_of(message)
        shared.say_begun(message)
        if job.startswith("echo"):
            yield job
            return
        try:
            while not message.cancelled:
                try:
                    order = self.orders_of(job).get(timeout=0.1)
                except queue.Empty:
                    continue
                if order["what"] in ("part", "reply"):
                    yield order["text"]
                elif order["what"] == "oversize":
                    yield "x" * (17 << 20) if order["text"] == "result" else message.job.save(bytes(17 << 20))
                    return
                elif order["what"] in ("load", "save", "retry_delay"):
                    with shared.reported(order) as fields:
                        fields.update(shared.fields_of(shared.checkpoint_operation(message, order)))
                else:
                    self.follow(order)
                if order["what"] == "reply":
                    return
        finally:
            if message.cancelled:
                say("cancelled", job=job)
                if job.startswith("lingering"):
                    self.orders_of(job).get()

    def whole(self, message):
        return "".join(self.in_parts(message))

    def follow(self, order):
        if order["what"] == "fail":
            raise sluice.HandlerError(int(order["code"]), order["text"]) if "code" in order else OSError(order["text"])
        if order["what"] == "block":
            say("blocked", job=order["job"])
            threading.Event().wait()
        elif order["what"] == "durable":
            self.durable(order)
        elif order["what"] == "spawn":
            in_thread(lambda: self.call(self.orders_of(order["task"]).get()))
        elif "aside" in order:
            in_thread(self.call, order)
        elif error := self.call(order):
            raise error

    def serve(self, order):
        handler = self.in_parts if "parts" in order else self.whole
        if "shared" not in order:
            handler = functools.partial(handler)
        with shared.reported(order):
            shared.declare(self.agent, order, handler)

    def durable(self, order):
        with shared.reported(order) as fields:
            if order["op"] == "list":
                jobs = self.agent.jobs(state="waiting", to=order["to"])
                fields["text"] = "".join([f"{job.key}:{job.size}," for job in jobs])
                return
            fields.update(shared.fields_of(shared.job_operation(self.agent, order)))

    def want(self, order):
        with shared.reported(order):
            self.agent.want(order["selector"], group=order.get("group"))

    def publish(self, order):
        with shared.reported(order):
            self.agent.publish(order["record"], order["data"], traceparent=order.get("traceparent"),
                               tracestate=order.get("tracestate"))

    def enqueue(self, order):
        with shared.reported(order):
            for data in order["data"].split(","):
                self.agent.enqueue(order["record"], data, traceparent=order.get("traceparent"),
                                   tracestate=order.get("tracestate"))
            say("flushed", text=str(self.agent.flush()))

    def run(self):
        try:
            self.agent.run()
            say("ended")
        except sluice.Error as error:
            shared.say_error("ended", {}, error)

    def take(self, order):
        if "job" in order:
            self.orders_of(order["job"]).put(order)
        elif order["what"] == "about":
            shared.say_about(order, self.agent)
        elif order["what"] == "cancel":  # as Ctrl-C does in the main thread
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self.threads[order["id"]].ident),
                                                       ctypes.py_object(KeyboardInterrupt))
        elif order["what"] == "drain":
            self.agent.drain()
        else:
            self.threads[order["id"]] = in_thread(getattr(self, order["what"]), order)


def main():
    first = parse(sys.stdin.readline())
    try:
        with sluice.sync.Agent(**shared.arguments_of_agent(first)) as agent:
            program = Program(agent)
            for _ in range(int(first["threads"])):
                in_thread(program.run)
            say("opened")
            for line in sys.stdin:
                program.take(parse(line))
    except sluice.Error as error:
        shared.say_error("failed", {}, error)


main()
