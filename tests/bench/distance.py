"""A long distance on loopback: each port of 127.0.0.1 gets a delayed twin on FAR_HOST.

Relayed connections also come from FAR_HOST, so a server that dials its client back is delayed too.
"""

import asyncio
import contextlib
import functools
import multiprocessing
import selectors

FAR_HOST = "127.0.0.2"
READ_BYTES = 1 << 18


async def relay(reader, writer, delay_s):
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError):
        while data := await reader.read(READ_BYTES):
            loop.call_later(delay_s, writer.write, data)
            await writer.drain()
    loop.call_later(delay_s, writer.close)


async def connect(port, round_trip_s, reader, writer):
    await asyncio.sleep(round_trip_s)  # TCP's handshake
    try:
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port,
                                                               local_addr=(FAR_HOST, 0))
    except OSError:
        writer.close()
        return
    await asyncio.gather(relay(reader, far_writer, round_trip_s / 2),
                         relay(far_reader, writer, round_trip_s / 2))


async def serve(ports, round_trip_s, ready):
    for port in ports:
        await asyncio.start_server(functools.partial(connect, port, round_trip_s), FAR_HOST, port)
    ready.set()
    await asyncio.Event().wait()


@contextlib.contextmanager
def distance(ports, round_trip_s):
    ready = multiprocessing.Event()

    def run():
        # epoll would round each delay up to whole milliseconds.
        loop = asyncio.SelectorEventLoop(selectors.SelectSelector())
        loop.run_until_complete(serve(ports, round_trip_s, ready))

    process = multiprocessing.Process(target=run)
    process.start()
    try:
        assert ready.wait(10), "the relay did not start"
        yield
    finally:
        process.kill()
        process.join()
