<?php
// Laravel's queue with the settings of a new application, for job_applications.py. The arguments are
// those of laravel.php, and then produce or work.

use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

require 'laravel_queue_manager.php';

const IDLE_S = 0.02;  // by default a worker sleeps for 3 s, and would miss most faults

class RecordRun {
    public function __construct(private int $number) {}

    public function handle(): void {
        global $cache;
        $cache->increment('runs');
        file_put_contents(getenv('RUNS'), "$this->number\n", FILE_APPEND);
    }
}

class FatalLog extends Log {
    public function report(Throwable $error) {
        fail($error);
    }
}

$queues->addConnection(['driver' => 'redis', 'queue' => 'default', 'retry_after' => 90]);

if ($argv[3] == 'work') {
    $worker = new Worker($queues->getQueueManager(), $events, new FatalLog, fn () => false);
    exit($worker->setCache($cache)->daemon('default', 'default', new WorkerOptions(sleep: IDLE_S)));
}

$queue = $queues->getConnection();
for ($count = 0; ($line = fgets(STDIN)) !== false; ++$count) {
    $queue->push(new RecordRun((int) $line));
    echo $line;
}
while ($queue->size() > 0) usleep(20000);
if ($cache->get('runs') != $count) fail("the cache has counted {$cache->get('runs')} of $count runs");
