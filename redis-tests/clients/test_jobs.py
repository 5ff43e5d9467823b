"""Job queues with their own workers, and locks, on a node alone and on three of which one is
killed: rq, celery, kombu and sidekiq as Debian packages them, and the locks of redis-py.

Each is in the middle of a job when it loses its server. Node's: test_jobs_node.py."""

import datetime
import gc
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

import kombu
import redis
import rq
from redis.sentinel import Sentinel

from support.applications import PROGRAMS, job_celery, job_tasks
from support.applications.job_places import OneNode, ThreeNodes
from support.cluster import SHARDED
from support.fixtures.sentinel_port import ClusterWithSentinelPorts
from support.harness import quoris_is_oracle, wait_until

DEADLINE_S = 60
JOBS = 10  # that wait while one is done
STOCK = 1000
SELLERS, SALES = 6, 10


def url_of(ports):
    """For celery and kombu."""
    if len(ports) == 1:
        return f"redis://127.0.0.1:{ports[0]}/0"
    return ";".join(f"sentinel://127.0.0.1:{port}/0" for port in ports)


class Jobs:
    """Beside OneNode or ThreeNodes."""

    def setUp(self):
        super().setUp()
        self.folder = tempfile.mkdtemp(prefix="quoris-jobs-")
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.gate = os.path.join(self.folder, "gate")

    def start_worker(self, *command, **environment):
        """It sees job_tasks.py."""
        with open(os.path.join(self.folder, "worker"), "wb") as output:
            worker = subprocess.Popen(
                command, cwd=self.folder, stdin=subprocess.DEVNULL, stdout=output,
                stderr=subprocess.STDOUT, start_new_session=True,
                env={**os.environ, "LC_ALL": "C.UTF-8",
                     "PYTHONPATH": f"{os.environ['PYTHONPATH']}:{self.folder}",
                     **environment})
        self.addCleanup(worker.wait)
        # With the processes that it has begun.
        self.addCleanup(os.killpg, worker.pid, signal.SIGKILL)

    def describe(self):
        with open(os.path.join(self.folder, "worker"), errors="replace") as output:
            return "--- the worker:\n" + output.read()[-5000:]

    def strike_within_a_job(self):
        """The node is killed while the worker is busy, and the job ends after that."""
        self.wait_for(lambda: os.path.exists(self.gate + ".begun"), "a job has begun")
        self.strike()
        job_tasks.note(self.gate)

    def wait_for(self, holds, what):
        """Whoever asks while the server is away asks again."""
        def answered():
            try:
                return holds()
            except redis.RedisError:
                return None

        try:
            return wait_until(answered, what, DEADLINE_S)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.describe()}") from None

    def open_redis(self):
        if len(self.ports) == 1:
            client = redis.Redis(port=self.ports[0])
        else:
            client = Sentinel([("127.0.0.1", port) for port in self.ports]).master_for("mymaster")
        self.addCleanup(client.close)
        return client

    def test_rq(self):
        settings = (f"REDIS_URL = 'redis://127.0.0.1:{self.ports[0]}/0'" if len(self.ports) == 1
                    else "SENTINEL = {'MASTER_NAME': 'mymaster', 'INSTANCES': "
                         f"{[('127.0.0.1', port) for port in self.ports]}}}")
        with open(os.path.join(self.folder, "rq_settings.py"), "w", encoding="ascii") as file:
            file.write(settings)
        queue = rq.Queue("numbers", connection=self.open_redis())
        held = queue.enqueue(job_tasks.hold, self.gate)
        moody = queue.enqueue(job_tasks.fail_at_first, self.gate + ".tried", retry=rq.Retry(max=2))
        failing = queue.enqueue(job_tasks.fail, "as it should")
        jobs = [queue.enqueue(job_tasks.add, number, 1) for number in range(JOBS)]
        behind = queue.enqueue(job_tasks.add, 1, 1, depends_on=jobs)
        later = queue.enqueue_in(datetime.timedelta(seconds=3), job_tasks.add, 20, 22)
        self.start_worker(sys.executable, "-m", "rq.cli", "worker", "-c", "rq_settings",
                          "--with-scheduler", "numbers")
        self.strike_within_a_job()
        results = {held: "held", moody: "at last", behind: 2, later: 42,
                   **{job: number + 1 for number, job in enumerate(jobs)}}
        finished, failed = queue.finished_job_registry, queue.failed_job_registry
        self.wait_for(lambda: (len(finished), len(failed)) == (len(results), 1), "all is done")
        for job, result in results.items():
            self.assertEqual(job.result, result)
        self.assertEqual(failed.get_job_ids(), [failing.id])
        failing.refresh()
        self.assertIn("as it should", failing.exc_info)

    def test_celery(self):
        url = url_of(self.ports)
        self.start_worker(sys.executable, "-m", "celery", "-A", job_celery.__name__, "worker",
                          "--pool", "solo", "--loglevel", "INFO",
                          CELERY_BROKER_URL=url, CELERY_RESULT_BACKEND=url)
        app = job_celery.make_app(url)
        self.addCleanup(app.close)
        self.addCleanup(gc.collect)  # while the server is there: results tell it when they go
        later = app.send_task("add", (20, 22), countdown=3)
        held = app.send_task("hold", (self.gate,))
        moody = app.send_task("moody")
        failing = app.send_task("fail", ("as it should",))
        jobs = [app.send_task("add", (number, 1)) for number in range(JOBS)]
        self.strike_within_a_job()
        results = {held: "held", moody: "at last", later: 42,
                   **{job: number + 1 for number, job in enumerate(jobs)}}
        self.wait_for(lambda: all(job.ready() for job in [failing, *results]), "all is done")
        for job, result in results.items():
            self.assertEqual(job.get(), result)
        with self.assertRaisesRegex(ValueError, "as it should"):
            failing.get()
        client = self.open_redis()
        self.wait_for(lambda: not client.exists("unacked", "celery"), "all is confirmed")

    @unittest.skipIf(shutil.which("sidekiq") is None, "ruby-sidekiq is not installed")
    def test_sidekiq(self):
        ruby = os.path.join(PROGRAMS, "ruby")
        ports = " ".join(map(str, self.ports))
        self.start_worker("sidekiq", "-c", "1", "-r", os.path.join(ruby, "jobs.rb"), PORTS=ports)
        self.run_job(["ruby", os.path.join(ruby, "ask.rb"), self.gate],
                     {**os.environ, "PORTS": ports})

    def test_locks_of_redis_py(self):
        """Nothing but the lock keeps sellers apart; the node is killed while all want it."""
        first = self.open_redis()
        first.set("stock", STOCK)
        lock = first.lock("lock:stock", timeout=DEADLINE_S)
        lock.acquire()
        here = threading.Barrier(SELLERS + 1)
        sellers = [threading.Thread(target=self.sell, args=(self.open_redis(), here))
                   for _ in range(SELLERS)]
        for seller in sellers:
            seller.start()
        here.wait()
        self.strike()
        self.wait_for(lambda: first.get("stock"), "the server is there again")
        self.assertEqual(int(first.get("stock")), STOCK)
        self.assertTrue(lock.owned())
        lock.reacquire()
        lock.release()
        for seller in sellers:
            seller.join()
        self.assertEqual(int(first.get("stock")), STOCK - SELLERS * SALES)

    def sell(self, client, here):
        client.ping()
        here.wait()
        for _ in range(SALES):
            lock = client.lock("lock:stock", timeout=DEADLINE_S, sleep=0.005)
            self.wait_for(lock.acquire, "the lock")
            client.set("stock", int(client.get("stock")) - 1)
            lock.release()


class OnOneNode(Jobs, OneNode):
    pass


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class WhileANodeIsKilled(Jobs, ThreeNodes):
    CLUSTER = ClusterWithSentinelPorts

    def setUp(self):
        super().setUp()
        sentinel_ports = {node.port: node.sentinel[1] for node in self.nodes.nodes}
        self.ports = [sentinel_ports[port] for port in self.ports]


class Sharded(WhileANodeIsKilled):
    SHAPE = SHARDED


class Kombu(OneNode):
    def setUp(self):
        super().setUp()
        self.connection = kombu.Connection(url_of(self.ports))
        self.addCleanup(self.connection.release)

    def test_messages_are_acknowledged(self):
        queue = self.connection.SimpleQueue("parcels")
        self.addCleanup(queue.close)
        for number in range(3):
            queue.put({"number": number})
        self.assertEqual(queue.qsize(), 3)
        message = queue.get(timeout=DEADLINE_S)
        self.assertEqual(message.payload, {"number": 0})
        self.assertEqual(self.client.call("HLEN", "unacked"), 1)
        self.assertEqual(self.client.call("ZCARD", "unacked_index"), 1)
        message.ack()
        self.assertEqual(self.client.call("EXISTS", "unacked", "unacked_index"), 0)
        queue.get(timeout=DEADLINE_S).requeue()
        numbers = [queue.get(timeout=DEADLINE_S).payload["number"] for _ in range(2)]
        self.assertEqual(sorted(numbers), [1, 2])

    def test_a_consumer_that_dies_leaves_its_messages(self):
        with kombu.Connection(url_of(self.ports)) as other:
            queue = other.SimpleQueue("parcels")
            queue.put("one")
            self.assertEqual(queue.get(timeout=DEADLINE_S).payload, "one")
        again = self.connection.SimpleQueue("parcels")
        self.addCleanup(again.close)
        self.assertEqual(again.get(timeout=DEADLINE_S).payload, "one")

    def test_topics_and_broadcasts(self):
        received = []

        def take(body, message):
            received.append((body, message.delivery_info["routing_key"]))
            message.ack()

        topics = kombu.Exchange("events", "topic")
        news = kombu.Exchange("news", "fanout")
        queues = [kombu.Queue("users", topics, "user.*"), kombu.Queue("all", topics, "#"),
                  kombu.Queue("readers", news)]
        with self.connection.Consumer(queues, callbacks=[take]):
            producer = self.connection.Producer()
            # A broadcast reaches those who are subscribed by then: when a consumer first drains.
            producer.publish("hello", exchange=topics, routing_key="user.new")
            self.drain_until(lambda: len(received) == 2)
            wait_until(lambda: self.client.call("PUBSUB", "NUMPAT"), "kombu has subscribed")
            producer.publish("extra", exchange=news, routing_key="")
            self.drain_until(lambda: len(received) == 3)
        self.assertEqual(sorted(received),
                         [("extra", ""), ("hello", "user.new"), ("hello", "user.new")])

    def drain_until(self, holds):
        while not holds():
            self.connection.drain_events(timeout=DEADLINE_S)


if __name__ == "__main__":
    unittest.main()
