<?php
// Visitors of a site whose sessions phpredis keeps: php sessions.php <port>. They share one session
// and its lock. Says "middle" when half of the visits are over, and waits for a line.

const VISITS = 60;
const PATIENCE_S = 60;

foreach ([
    'session.save_handler' => 'redis',
    'session.save_path' => "tcp://127.0.0.1:$argv[1]?timeout=5",
    'session.gc_maxlifetime' => '600',
    'session.use_cookies' => '0',
    'redis.session.locking_enabled' => '1',
    'redis.session.lock_wait_time' => '20000',  // microseconds
    'redis.session.lock_retries' => '1000',
] as $name => $value) {
    ini_set($name, $value);
}

function fail(string $what): never {
    fwrite(STDERR, "$what\n");
    exit(1);
}

// One page. What was not done because the server was away is done again, whether the server has got
// it or not.
function visit(string $session, int $number): void {
    $end = microtime(true) + PATIENCE_S;
    $may_be_there = false;
    do {
        session_id($session);
        if (@session_start()) {
            $last = $_SESSION['last'] ?? 0;
            if ($last != $number - 1 && !($may_be_there && $last == $number)) {
                fail("visit $number comes after $last");
            }
            $_SESSION['last'] = $number;
            $_SESSION['cart'] = ['title' => "caf\u{e9}\0\r\n", 'price' => 2.5];
            if (@session_write_close()) return;
            $may_be_there = true;
        } else {
            @session_abort();
        }
        usleep(10000);
    } while (microtime(true) < $end);
    fail('no session within ' . PATIENCE_S . ' s: ' . (error_get_last()['message'] ?? ''));
}

ob_start();  // sessions begin before output
$session = session_create_id();
for ($number = 1; $number <= VISITS; ++$number) {
    if ($number == VISITS / 2) {
        fwrite(STDOUT, "middle\n");
        fgets(STDIN);
    }
    visit($session, $number);
}

session_id($session);
session_start();
if ($_SESSION['cart'] !== ['title' => "caf\u{e9}\0\r\n", 'price' => 2.5]) fail('another cart');
session_destroy();
visit($session, 1);
