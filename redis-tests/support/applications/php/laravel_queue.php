<?php
// An application that queues jobs, and Laravel's worker that does them; arguments: laravel.php. Says
// "middle" within a job, and waits for a line.

use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

require 'laravel_queue_manager.php';

const JOBS = 50;
const RETRY_AFTER_S = 3;  // a job that nobody has ended by then is given to another worker

function keep(string $name, mixed $result): void {
    global $cache;
    ask(fn () => $cache->forever("result/$name", $result));
}

class Square {
    public function __construct(private int $number) {}

    public function handle(): void {
        keep($this->number, $this->number ** 2);
    }
}

class Moody {
    public function handle(): void {
        global $cache;
        if (ask(fn () => $cache->increment('tries')) == 1) throw new DomainException('not yet');
        keep('moody', 'at last');
    }
}

class Hopeless {
    public int $tries = 2;

    public function handle(): void {
        throw new DomainException('never');
    }

    public function failed(Throwable $error): void {
        keep('hopeless', 'given up');
    }
}

class Hold {
    public function handle(): void {
        middle();
        keep('hold', 'held');
    }
}

$queues->addConnection(
    ['driver' => 'redis', 'queue' => 'work', 'retry_after' => RETRY_AFTER_S, 'block_for' => 1]);
$queue = $queues->getConnection();

ask(fn () => $queue->push(new Square(1000)));
// Its worker dies at once.
check('a job that is reserved', 1, fn () => $queue->pop()->attempts());
foreach ([new Moody, new Hopeless, new Hold] as $job) ask(fn () => $queue->push($job));
ask(fn () => $queue->later(2, new Square(2000)));
ask(fn () => $queue->bulk(array_map(fn ($number) => new Square($number), range(1, JOBS))));
check('all jobs are there', 5 + JOBS, fn () => $queue->size());

$wanted = ['moody' => 'at last', 'hopeless' => 'given up', 'hold' => 'held'];
foreach ([1000, 2000, ...range(1, JOBS)] as $number) $wanted[$number] = $number ** 2;
$log = new Log;
$worker = new Worker($queues->getQueueManager(), $events, $log, fn () => false);
$options = new WorkerOptions(backoff: 1, sleep: 0, maxTries: 0);
$end = microtime(true) + PATIENCE_S;
while (ask(fn () => $queue->size()) > 0) {
    if (microtime(true) > $end) fail("jobs are left\n" . implode("\n", $log->lines));
    $worker->runNextJob('default', 'work', $options);
}
foreach ($wanted as $name => $result) {
    check("the result of $name", $result, fn () => $cache->get("result/$name"));
}
